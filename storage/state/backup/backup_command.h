/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes the next backup catalogue from the current one and a change. The result depends on these
 * two only, so it is the same on every node. Only for use inside storage/.
 */
#ifndef SR_STORAGE_STATE_BACKUP_BACKUP_COMMAND_H
#define SR_STORAGE_STATE_BACKUP_BACKUP_COMMAND_H

#include "base/buf.h"
#include "proto/api_error.h"
#include "proto/backup.pb-c.h"
#include "storage/encryption/archive_key.h"
#include "storage/encryption/curves.h"

/* Whether @catalog is valid. A record in a file or a snapshot that is not valid is damaged. */
bool sr_backup_catalog_is_valid(const Strongroom__BackupCatalog *catalog);

/* Apply @command, which is no Init, to @catalog. Appends the packed new record to @ret_packed,
 * which must be empty. It stays empty when nothing changes or when the result is an error. */
enum sr_api_error sr_backup_execute(const Strongroom__BackupCatalog *catalog,
                                    const Strongroom__BackupChange *command,
                                    struct sr_buf *ret_packed);

/* Replace the archive secret of @catalog by @secret, whose digest is @digest, for the reason
 * that @rotation gives. @signature is the old key's, over the new public key.
 * @ret_packed as above. */
enum sr_api_error sr_backup_rotate_secret(const Strongroom__BackupCatalog *catalog,
                                          const struct sr_backup_secret *secret,
                                          const uint8_t digest[SR_SHA256_BYTES],
                                          const uint8_t signature[SR_SIGNATURE_BYTES],
                                          const Strongroom__BackupRotateSecret *rotation,
                                          struct sr_buf *ret_packed);
/* Note since when the secret is there, unless that is known. @ret_packed as above. */
enum sr_api_error sr_backup_set_secret_time(const Strongroom__BackupCatalog *catalog,
                                            uint64_t secret_ms, struct sr_buf *ret_packed);

#endif
