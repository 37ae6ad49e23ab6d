/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the policy and the control rows of an archive, which precede its records. A takeover needs
 * them from backups that it does not restore, and those can be very large. So only the first
 * groups are downloaded, each of which the signed manifest authenticates on its own.
 *
 * The functions block. They try each of the @count @keyrings. SR_KEY: none decrypts the archive.
 * SR_CORRUPT, SR_REJECTED, SR_FORMAT: as for a restore. Other errors are the target's.
 */
#ifndef SR_STORAGE_BACKUP_RESTORE_ARCHIVE_START_H
#define SR_STORAGE_BACKUP_RESTORE_ARCHIVE_START_H

#include "storage/backup/manifest.h"
#include "storage/target/target.h"

/* Appends the packed PolicyState of the archive of @manifest, which may be empty, to @out. */
int sr_archive_read_policy(const struct sr_manifest *manifest, struct sr_target *target,
                           const struct sr_archive_keyring *keyrings, size_t count,
                           struct sr_buf *out, struct sr_err *err);
/* Appends its control rows to the list @out (storage/mvcc/control/rows.h). After a failure, @out
 * may have some of them, all authentic. */
int sr_archive_read_control_rows(const struct sr_manifest *manifest, struct sr_target *target,
                                 const struct sr_archive_keyring *keyrings, size_t count,
                                 struct sr_buf *out, struct sr_err *err);

#endif
