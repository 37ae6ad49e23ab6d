/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes the next backup catalog from the current one and a command. The result depends on
 * nothing else, so it is the same on every node. For use inside storage/ only.
 */
#ifndef SR_STORAGE_STATE_BACKUP_BACKUP_COMMAND_H
#define SR_STORAGE_STATE_BACKUP_BACKUP_COMMAND_H

#include "base/buf.h"
#include "proto/api_error.h"
#include "proto/backup.pb-c.h"
#include "storage/encryption/archive_key.h"
#include "storage/encryption/curves.h"

#define SR_BACKUP_CHAINS_MAX ((size_t)2 * SR_BACKUP_TARGETS_MAX) /* one for each kind */

/* Orders claims and chains by target, then by kind. */
int sr_backup_compare(const char *target, uint32_t kind, const char *other, uint32_t other_kind);

/* Whether @catalog is valid. An invalid catalog in a file or snapshot indicates corruption. */
bool sr_backup_catalog_is_valid(const Strongroom__BackupCatalog *catalog);

/* Applies @command, which is not an Init, to @catalog. Appends the packed new catalog to
 * @ret_packed, which must be empty and stays empty on an error or if nothing changes. */
enum sr_api_error sr_backup_execute(const Strongroom__BackupCatalog *catalog,
                                    const Strongroom__BackupChange *command,
                                    struct sr_buf *ret_packed);

/* Replaces the backup secret of @catalog with @secret, whose digest is @digest, for the reason in
 * @rotation. @signature is the old key's, over the new public key. @ret_packed as above. */
enum sr_api_error sr_backup_rotate_secret(const Strongroom__BackupCatalog *catalog,
                                          const struct sr_backup_secret *secret,
                                          const uint8_t digest[SR_SHA256_BYTES],
                                          const uint8_t signature[SR_SIGNATURE_BYTES],
                                          const Strongroom__BackupRotateSecret *rotation,
                                          struct sr_buf *ret_packed);
/* Records when the secret was created, unless that is already known. @ret_packed as above. */
enum sr_api_error sr_backup_set_secret_time(const Strongroom__BackupCatalog *catalog,
                                            uint64_t secret_ms, struct sr_buf *ret_packed);

#endif
