/* SPDX-License-Identifier: Apache-2.0
 *
 * Carries the backup catalog across a promotion, and lists the signing keys from which a promoted
 * cluster may descend (decision 0200).
 *
 * A promotion makes the standbys in another region a new cluster, the successor. It starts with the
 * old cluster's catalog and signing key, as of the last entry that its standbys have received. That
 * key may have been retired since, so the old cluster must accept more than its current key, but
 * never one that is on the disk of a removed member.
 */
#ifndef SR_STORAGE_STATE_BACKUP_SUCCESSOR_H
#define SR_STORAGE_STATE_BACKUP_SUCCESSOR_H

#include "proto/api_error.h"
#include "proto/cluster.pb-c.h"
#include "proto/limits.h"
#include "storage/state/backup/backups.h"

/* Lists the public keys that only current members of the cluster have, and of which a standby may
 * have no newer one, newest first. They point into @catalog. Returns their number, which is 0 while
 * the rotation after a removal or a promotion is outstanding, because a former member then has even
 * the current key. @membership shows the last removal. Pure.
 *
 * The old cluster stops for good when it finds a successor's announcement at a target, so it first
 * checks that the signing key descends from one of these. The disk of a removed member may be
 * stolen, and must not suffice for that. @ret has space for the current key and all retired
 * ones. */
size_t sr_backup_successor_keys(const Strongroom__BackupCatalog *catalog,
                                const Strongroom__Membership *membership,
                                const uint8_t *ret[1 + SR_BACKUP_RETIRED_KEYS_MAX]);
/* Any thread. Whether @store has applied the promotion, if any, that created the cluster
 * @cluster_id. Until then its catalog describes the objects of the predecessor. A node can already
 * run under the new ID during that time, and must make no backups or announcements. */
bool sr_backup_is_current(struct sr_store *store, uint64_t cluster_id);

/* Records that every standby has the public @key, so that retired keys no longer count. Returns
 * SR_API_BACKUP_KEY_CHANGED if it is not the current key. Otherwise appends the packed next catalog
 * to @ret_packed. Pure. The comparison detects a rotation since the leader's check, whose key the
 * standbys may lack. */
enum sr_api_error sr_backup_confirm_key(const Strongroom__BackupCatalog *catalog,
                                        ProtobufCBinaryData key, struct sr_buf *ret_packed);
/* Appends the packed first catalog of the successor to @ret_packed. It has no claims or backups,
 * because the existing objects belong to the predecessor, which may still be running. The last
 * recorded backups become inherited, because the log has their contents, and they would otherwise
 * block erasures as unread. Each target keeps empty chains, so that erasures and the audit log
 * still wait for it. The catalog awaits a rotation, because the predecessor has the backup secret
 * too. @takeover_revision is the first revision of the successor, and @level its feature level,
 * which determines whether it may continue those backups (predecessor.h). Pure. */
void sr_backup_execute_promotion(const Strongroom__BackupCatalog *catalog,
                                 const Strongroom__Promotion *promotion, int64_t takeover_revision,
                                 unsigned level, struct sr_buf *ret_packed);

#endif
