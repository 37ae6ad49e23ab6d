/* SPDX-License-Identifier: Apache-2.0
 *
 * Signs statements about this node's copy of the audit log, with the key that also signs backups.
 * The log is a hash chain, which an attacker could otherwise recompute or shorten unnoticed.
 *
 * A checkpoint states the head of the chain and some earlier links, each of which is an entry
 * number with its hash. A prune record states the link up to which entries have expired, so a
 * verifier can distinguish their removal from tampering. Entries are only removed from the start of
 * the chain, and in whole blocks.
 *
 * Nothing here changes the state. The caller proposes a prune record, and audit_state.c applies it.
 */
#include <string.h>

#include "base/duration.h"
#include "proto/lineage.h"
#include "storage/audit/checkpoint.h"
#include "storage/mvcc/audit/audit_table.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/audit/audit.h"
#include "storage/state/backup/backups.h"
#include "storage/state/cluster/cluster.h"

/* ---- Checkpoints ---- */

/* A checkpoint with the memory to which its lists point. */
struct builder {
    Strongroom__V1__AuditCheckpoint checkpoint;
    struct sr_audit_link found[SR_AUDIT_LINKS_MAX];
    Strongroom__V1__AuditLink links[SR_AUDIT_LINKS_MAX];
    Strongroom__V1__AuditLink *link_list[SR_AUDIT_LINKS_MAX];
    Strongroom__RetiredKey previous[SR_BACKUP_RETIRED_KEYS_MAX];
    Strongroom__RetiredKey *previous_list[SR_BACKUP_RETIRED_KEYS_MAX];
};

/* The head alone reveals that a chain was rewritten. Evenly spaced links show from where. */
static int add_links(struct builder *builder, struct sr_view *view, struct sr_err *err)
{
    SR_AUTO(sr_audit_cursor_close) struct sr_audit_cursor cursor = sr_audit_cursor_of(view, NULL);
    uint64_t last = cursor.span.base.number;
    /* Rounding up makes the last seek reach the head. A seek beyond the head stops there. */
    uint64_t step = (cursor.span.head.number - last) / SR_AUDIT_LINKS_MAX + 1;
    builder->checkpoint.links = builder->link_list;
    for (uint64_t i = 1; i <= SR_AUDIT_LINKS_MAX; i++) {
        SR_TRY(sr_audit_seek(&cursor, cursor.span.base.number + i * step, err));
        /* Only the end of a block has a hash, so several seeks can arrive at the same link. */
        if (cursor.at.number > last) {
            size_t at = builder->checkpoint.n_links++;
            last = cursor.at.number;
            builder->found[at] = cursor.at;
            strongroom__v1__audit_link__init(&builder->links[at]);
            builder->links[at].number = last;
            builder->links[at].hash =
                (ProtobufCBinaryData){SR_AUDIT_HASH_BYTES, builder->found[at].hash};
            builder->link_list[at] = &builder->links[at];
        }
    }
    return SR_OK;
}

static int sign_checkpoint(struct sr_store *store, struct builder *builder, struct sr_buf *out,
                           struct sr_err *err)
{
    SR_AUTO_PTR(sr_backup_secret_free) struct sr_backup_secret *secret = NULL;
    SR_TRY(sr_store_backup_secret(store, &secret, err));
    SR_SHARED const Strongroom__BackupCatalog *record = sr_store_catalog(store);
    /* The retired keys lead a verifier that trusts an earlier signing key to this one. The key may
     * have been rotated since the secret was read, so the list stops before the key that signs. The
     * arrays suffice, because a catalog with more keys is rejected as malformed. */
    builder->checkpoint.retired_keys = builder->previous_list;
    for (size_t i = 0;
         i < record->n_retired_keys && memcmp(record->retired_keys[i]->public_key.data,
                                              secret->public_key, SR_SIGNING_BYTES) != 0;
         i++) {
        strongroom__retired_key__init(&builder->previous[i]);
        builder->previous[i].public_key = record->retired_keys[i]->public_key;
        builder->previous[i].signature = record->retired_keys[i]->signature;
        builder->previous_list[builder->checkpoint.n_retired_keys++] = &builder->previous[i];
    }
    return sr_audit_checkpoint_sign(&builder->checkpoint, secret->signing_seed, out, err);
}

/* A promoted cluster continues its parent's keys, so the signer does not distinguish a rehearsal
 * from production. Nor does the ID for which the store was opened, which a promotion leaves. Call
 * this after opening the view, so that no entry of a rehearsal is signed as its parent's. */
static void name_cluster(Strongroom__V1__AuditCheckpoint *checkpoint, struct sr_store *store)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(store);
    const Strongroom__Promotion *last = sr_lineage_last(membership->lineage);
    checkpoint->cluster_id = last != NULL ? last->cluster_id : store->options.cluster_id;
    checkpoint->rehearsal = membership->rehearsal != NULL;
}

static int build_checkpoint(struct sr_store *store, uint64_t now_ms, struct sr_buf *out,
                            struct sr_err *err)
{
    struct builder builder = {.checkpoint = STRONGROOM__V1__AUDIT_CHECKPOINT__INIT};
    SR_SHARED const Strongroom__V1__AuditState *record = sr_store_audit(store);
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_TRY(sr_view_open(store, &view, err));
    /* The state and the view are read separately. After a prune in between, the checkpoint would
     * combine a prune record with a chain that starts elsewhere. */
    if (record->epoch != sr_store_audit_epoch(store)) {
        return sr_err_set(err, SR_NOT_FOUND, "the audit state changed concurrently");
    }
    SR_TRY(add_links(&builder, view, err));
    /* Without a link, the database has no entries, and there is no head to state. */
    if (builder.checkpoint.n_links > 0) {
        name_cluster(&builder.checkpoint, store);
        builder.checkpoint.member_id = store->options.member_id;
        builder.checkpoint.time_ms = now_ms;
        /* With the settings, a search of an export can report which reads were not audited. */
        builder.checkpoint.policy = record->policy;
        /* The first record marks what has left the database, and the second what has expired. The
         * entries between them must be at the backup targets, so a lost one cannot pass for an
         * expired one. */
        builder.checkpoint.prune_record = record->prune_record;
        builder.checkpoint.expiry_record = record->expiry_record;
        /* A search of the entries that were moved to the backup targets verifies their indexes with
         * this hash (decision 0171). */
        builder.checkpoint.index_hash = record->index_hash;
        SR_TRY(sign_checkpoint(store, &builder, out, err));
    }
    return SR_OK;
}

int sr_audit_sign_checkpoint(struct sr_store *store, uint64_t now_ms, struct sr_buf *out,
                             struct sr_err *err)
{
    /* Corruption or an I/O error concerns the whole database, and fails the store. Other errors,
     * such as a concurrent prune, concern only this attempt. */
    int status = build_checkpoint(store, now_ms, out, err);
    return sr_store_fail_if_corrupt(store, status, err);
}

/* ---- Prune records ---- */

/* Entries get their times from the clocks of different nodes, so the last entry of a block need not
 * be its newest. */
static void keep_newest(void *arg, const struct sr_audit_entry *entry)
{
    uint64_t *newest_ms = arg;
    *newest_ms = entry->time_ms > *newest_ms ? entry->time_ms : *newest_ms;
}

/* Sets the zeroed @ret to the end of the leading blocks whose entries all precede @before_ms, up to
 * entry @until_max. Pruning adds an entry itself, so it waits until the first block is overdue by
 * @slack_ms, and then removes many blocks at once. The number of blocks is limited, because one
 * flush deletes them all. With @until_max, the caller protects entries that are not backed up
 * yet. */
static int find_expired(struct sr_view *view, uint64_t now_ms, uint64_t before_ms,
                        uint64_t slack_ms, uint64_t until_max, struct sr_audit_link *ret,
                        struct sr_err *err)
{
    SR_AUTO(sr_audit_cursor_close) struct sr_audit_cursor cursor = sr_audit_cursor_of(view, NULL);
    struct sr_audit_block block;
    for (size_t i = 0; i < SR_AUDIT_PRUNE_BLOCKS_MAX && cursor.at.number < cursor.span.head.number;
         i++) {
        uint64_t newest_ms = 0;
        SR_TRY(sr_audit_next(&cursor, &block, err));
        SR_TRY(sr_audit_block_each(&block, keep_newest, &newest_ms, err));
        /* A date in the future comes from a wrong clock, and stopping there would block all pruning
         * until that date. The block is removed only when a later one expires, which is safe
         * because it was written before that one. */
        if (newest_ms > now_ms) {
            continue;
        }
        if (block.end.number > until_max ||
            newest_ms >= before_ms - (ret->number == 0 ? slack_ms : 0)) {
            break;
        }
        *ret = block.end;
    }
    return SR_OK;
}

/* The same for entries that were moved to the backup targets. The state has only the last link and
 * the newest time of each group of them, so a group expires as a whole. That already removes many
 * entries at once, so there is no slack. */
static void find_expired_moved(const Strongroom__V1__AuditState *record, uint64_t now_ms,
                               uint64_t before_ms, uint64_t until_max, struct sr_audit_link *ret)
{
    for (size_t i = 0; i < record->n_moved; i++) {
        const Strongroom__V1__AuditMoved *group = record->moved[i];
        if (group->newest_ms > now_ms) {
            continue; /* a clock was wrong: it expires with the groups after it */
        }
        if (group->number > until_max || group->newest_ms >= before_ms ||
            group->hash.len != sizeof(ret->hash)) {
            return;
        }
        ret->number = group->number;
        memcpy(ret->hash, group->hash.data, sizeof(ret->hash));
    }
}

/* Moved entries precede those in the database, so pruning the database would expire them too. They
 * must therefore expire first, unless a wrong clock has dated all of them in the future. */
static bool waits_for_moved(const Strongroom__V1__AuditState *record, uint64_t now_ms)
{
    bool waits = false;
    for (size_t i = 0; i < record->n_moved; i++) {
        waits |= record->moved[i]->newest_ms <= now_ms;
    }
    return waits;
}

static int find_in_either(struct sr_store *store, uint64_t now_ms, uint64_t retention_ms,
                          uint64_t until_max, uint64_t slack_ms, struct sr_audit_link *ret,
                          struct sr_err *err)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_TRY(sr_view_open(store, &view, err));
    /* The state is read after the view, so that it includes each move that the view has. Otherwise,
     * unexpired moved entries could be overlooked, and expire with the blocks after them. Unlike a
     * checkpoint, this needs no check of the epoch, because apply ignores an outdated prune
     * record. */
    SR_SHARED const Strongroom__V1__AuditState *record = sr_store_audit(store);
    if (waits_for_moved(record, now_ms)) {
        find_expired_moved(record, now_ms, now_ms - retention_ms, until_max, ret);
        return SR_OK;
    }
    return find_expired(view, now_ms, now_ms - retention_ms, slack_ms, until_max, ret, err);
}

int sr_audit_find_expired(struct sr_store *store, uint64_t now_ms, uint64_t retention_ms,
                          uint64_t until_max, struct sr_audit_link *ret, struct sr_err *err)
{
    /* The slack is a small part of the retention, so entries are not kept much longer than that. */
    uint64_t slack_ms = retention_ms / 16 < SR_DAY_MS ? retention_ms / 16 : SR_DAY_MS;
    *ret = (struct sr_audit_link){0};
    /* Nothing can be overdue yet. The unsigned cutoff would wrap around, and expire everything. */
    if (now_ms <= retention_ms || now_ms - retention_ms <= slack_ms) {
        return SR_OK;
    }
    int status = find_in_either(store, now_ms, retention_ms, until_max, slack_ms, ret, err);
    return sr_store_fail_if_corrupt(store, status, err);
}

int sr_audit_sign_prune_record(struct sr_store *store, const struct sr_audit_link *base,
                               struct sr_buf *out, struct sr_err *err)
{
    SR_AUTO_PTR(sr_backup_secret_free) struct sr_backup_secret *secret = NULL;
    SR_TRY(sr_store_backup_secret(store, &secret, err));
    return sr_audit_prune_record_sign(base, secret->signing_seed, out, err);
}
