/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates the fields of manifests and restore test results, for both the signer and the reader.
 * Private to storage/.
 */
#ifndef SR_STORAGE_BACKUP_MANIFEST_RULES_H
#define SR_STORAGE_BACKUP_MANIFEST_RULES_H

#include "storage/backup/manifest.h"

/* SR_FORMAT: a newer version made it. SR_INVALID, with what is wrong. */
int sr_manifest_validate(const Strongroom__Manifest *manifest, struct sr_err *err);
int sr_test_result_validate(const Strongroom__RestoreTestResult *result, struct sr_err *err);

#endif
