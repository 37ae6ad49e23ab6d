/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes the next backup catalog from the current one and a command. The catalog is the
 * replicated record of the backups at each target, and of the members that are uploading them. The
 * result depends on nothing else, so it is the same on every node.
 *
 * These functions do not touch the store, and so cannot fail. They return the API error with which
 * catalog.c rejects the command (backups.h lists them), or SR_API_NONE. For use inside storage/
 * only.
 */
#ifndef SR_STORAGE_STATE_BACKUP_BACKUP_COMMAND_H
#define SR_STORAGE_STATE_BACKUP_BACKUP_COMMAND_H

#include "base/buf.h"
#include "proto/api_error.h"
#include "proto/backup.pb-c.h"
#include "storage/encryption/archive_key.h"
#include "storage/encryption/curves.h"

/* A chain records the progress of the full or the incremental backups at one target. Each has at
 * most one claim, which is a member's right to upload, so this also bounds the claims. */
#define SR_BACKUP_CHAINS_MAX ((size_t)3 * SR_BACKUP_TARGETS_MAX) /* one for each kind */

/* Orders claims and chains by target, then by kind. The code that inserts them and the validation
 * share it, because a catalog in another order is invalid. */
int sr_backup_compare(const char *target, uint32_t kind, const char *other, uint32_t other_kind);

/* Whether the claims, chains, and entries of @catalog are sorted, its lists are within their
 * limits, and its keys have the right sizes. The functions below rely on that, because they edit it
 * in arrays of a fixed size. An invalid catalog in a file or snapshot indicates corruption. */
bool sr_backup_catalog_is_valid(const Strongroom__BackupCatalog *catalog);

/* Computes the result of @command without modifying @catalog, which other threads share. Aborts if
 * @catalog is invalid, as the empty one of a cluster without a catalog is. It handles the commands
 * about claims, backups, and targets, but not surveys or those about the secret. Appends the packed
 * new catalog to @ret_packed, which must be empty and stays empty on an error or if nothing
 * changes. The result is packed because the store hashes and persists it in that form. */
enum sr_api_error sr_backup_execute(const Strongroom__BackupCatalog *catalog,
                                    const Strongroom__BackupChange *command,
                                    struct sr_buf *ret_packed);

/* Replaces the backup secret of @catalog with @secret, whose digest is @digest, for the reason in
 * @rotation. The catalog stores only the digest and the public parts, because clients can read it.
 * @signature is the old key's, over the new public key, and lets a restore find the latest key. The
 * caller computes both, because that can fail, and the signature needs the old secret.
 *
 * Successive leaders may each propose the same rotation, so one that has already happened succeeds
 * without a change. A secret whose key the catalog already lists is rejected, because a removed
 * member may have it. @ret_packed is as above. */
enum sr_api_error sr_backup_rotate_secret(const Strongroom__BackupCatalog *catalog,
                                          const struct sr_backup_secret *secret,
                                          const uint8_t digest[SR_SHA256_BYTES],
                                          const uint8_t signature[SR_SIGNATURE_BYTES],
                                          const Strongroom__BackupRotateSecret *rotation,
                                          struct sr_buf *ret_packed);
/* Records when the secret was created, unless that is already known. The commands that create and
 * rotate it carry no time, and apply cannot read a clock, because the members would disagree.
 * @ret_packed is as above. The age of the secret determines when its rotation is due, so a repeated
 * command must not reset it. */
enum sr_api_error sr_backup_set_secret_time(const Strongroom__BackupCatalog *catalog,
                                            uint64_t secret_ms, struct sr_buf *ret_packed);

#endif
