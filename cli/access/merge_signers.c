/* SPDX-License-Identifier: Apache-2.0
 *
 * Collects the keys by which `strongroom takeover merge` recognizes the backups of a superseded
 * cluster as genuine. Any writer of a backup target can store backups that the recovery keys
 * decrypt, so only their signer shows that. The caller tries each key, and also accepts its
 * successors by key rotation.
 *
 * A restored or recovered cluster starts with a new key, which the operator has signed in its
 * announcement at the target. A promoted cluster continues the keys of its predecessor, so those
 * are in the running cluster's catalog of backups.
 *
 * A missing key is safe: the backups are then shown as unverified, and need the operator's consent.
 * So an announcement that cannot be read is skipped.
 */
#include "cli/access/merge_signers.h"

#include "storage/backup/takeover/trust.h"

/* The output has entries of a fixed size, and a cluster without backups has an empty key. */
static void add_key(ProtobufCBinaryData key, struct sr_buf *out)
{
    if (key.len == SR_SIGNING_BYTES) {
        sr_buf_append(out, key.data, key.len);
    }
}

static bool has_trusted(const Strongroom__BackupCatalog *catalog, uint64_t cluster_id)
{
    for (size_t i = 0; i < catalog->n_inherited; i++) {
        if (catalog->inherited[i]->cluster_id == cluster_id && catalog->inherited[i]->is_trusted) {
            return true;
        }
    }
    return false;
}

/* Any writer can store an announcement, so its key counts only if a takeover key of the running
 * cluster has signed it. The operator's recovery key does not suffice, because it may be retired.
 */
static void add_announced_key(const struct merge_trust *trust,
                              const Strongroom__Generation *generation, struct sr_buf *out)
{
    SR_AUTO(sr_announcement_close) struct sr_announcement announcement = {0};
    struct sr_err ignored = {0};
    if (sr_announcement_read(trust->target, generation, &announcement, &ignored) != SR_OK) {
        return;
    }
    const struct sr_trust none = {0};
    const uint8_t *signer = sr_trust_announced_signer(&none, trust->policy, &announcement);
    if (signer != NULL) {
        sr_buf_append(out, signer, SR_SIGNING_BYTES);
    }
}

int merge_list_signers(const struct merge_trust *trust, uint64_t cluster_id, struct sr_buf *out,
                       struct sr_err *err)
{
    const Strongroom__BackupCatalog *catalog = trust->status->catalog;
    struct sr_announced announced = {0};
    if (trust->status->generation != NULL) {
        SR_TRY(sr_announcements_list(trust->target, trust->status->generation->store_id, &announced,
                                     err));
    }
    /* Names can be forged, so every announcement with this cluster ID is tried. */
    for (size_t i = 0; i < announced.count; i++) {
        if (announced.list[i].cluster_id == cluster_id) {
            add_announced_key(trust, &announced.list[i], out);
        }
    }
    add_key(catalog->public_key, out);
    /* Removed members still have the retired keys, and could invent a cluster with them. So those
     * count only for a cluster whose backups a takeover has trusted. One that was only merged or
     * discarded may be such an invention. */
    if (has_trusted(catalog, cluster_id)) {
        for (size_t i = catalog->n_retired_keys; i-- > 0;) {
            add_key(catalog->retired_keys[i]->public_key, out);
        }
    }
    return SR_OK;
}
