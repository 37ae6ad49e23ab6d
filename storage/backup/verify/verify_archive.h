/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks one archive directly at the target. Private to storage/backup.
 */
#ifndef SR_STORAGE_BACKUP_VERIFY_VERIFY_ARCHIVE_H
#define SR_STORAGE_BACKUP_VERIFY_VERIFY_ARCHIVE_H

#include <stdatomic.h>

#include "storage/backup/manifest.h"
#include "storage/target/target.h"

/* Compare the archive of @manifest with its digests, one group at a time in memory. With @key,
 * which must decrypt it, also check each record; NULL: none.
 * SR_CORRUPT: truncated or edited. SR_REJECTED: swapped. SR_NOT_FOUND: it is missing. SR_CLOSED:
 * @stopping is set. Any other status comes from the target. */
int sr_verify_archive(struct sr_target *target, const struct sr_manifest *manifest,
                      const struct sr_recovery_private *key, const atomic_bool *stopping,
                      struct sr_err *err);

#endif
