/* SPDX-License-Identifier: Apache-2.0
 *
 * Which values a manifest and a proof may have. Both signer and reader check them. Inside storage/
 * only.
 */
#ifndef SR_STORAGE_BACKUP_MANIFEST_RULES_H
#define SR_STORAGE_BACKUP_MANIFEST_RULES_H

#include "storage/backup/manifest.h"

/* SR_FORMAT: a newer version made it. SR_INVALID, with what is wrong. */
int sr_manifest_validate(const Strongroom__Manifest *manifest, struct sr_err *err);
int sr_test_result_validate(const Strongroom__RestoreTestResult *result, struct sr_err *err);

#endif
