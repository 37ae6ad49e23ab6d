/* SPDX-License-Identifier: Apache-2.0
 *
 * Creates checkpoints and prune records from this node's audit log, signed with the backup signing
 * key.
 */
#include <string.h>

#include "base/duration.h"
#include "storage/audit/checkpoint.h"
#include "storage/mvcc/audit/audit_table.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/audit/audit.h"
#include "storage/state/backup/backups.h"

/* ---- Checkpoints ---- */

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
    uint64_t step = (cursor.span.head.number - last) / SR_AUDIT_LINKS_MAX + 1;
    builder->checkpoint.links = builder->link_list;
    for (uint64_t i = 1; i <= SR_AUDIT_LINKS_MAX; i++) {
        SR_TRY(sr_audit_seek(&cursor, cursor.span.base.number + i * step, err));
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

static int build_checkpoint(struct sr_store *store, uint64_t now_ms, struct sr_buf *out,
                            struct sr_err *err)
{
    struct builder builder = {.checkpoint = STRONGROOM__V1__AUDIT_CHECKPOINT__INIT};
    SR_SHARED const Strongroom__V1__AuditState *record = sr_store_audit(store);
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_TRY(sr_view_open(store, &view, err));
    if (record->epoch != sr_store_audit_epoch(store)) {
        return sr_err_set(err, SR_NOT_FOUND, "the audit state changed concurrently");
    }
    SR_TRY(add_links(&builder, view, err));
    if (builder.checkpoint.n_links > 0) {
        builder.checkpoint.cluster_id = store->options.cluster_id;
        builder.checkpoint.member_id = store->options.member_id;
        builder.checkpoint.time_ms = now_ms;
        builder.checkpoint.policy = record->policy;
        builder.checkpoint.prune_record = record->prune_record;
        builder.checkpoint.expiry_record = record->expiry_record;
        builder.checkpoint.index_hash = record->index_hash;
        SR_TRY(sign_checkpoint(store, &builder, out, err));
    }
    return SR_OK;
}

int sr_audit_sign_checkpoint(struct sr_store *store, uint64_t now_ms, struct sr_buf *out,
                             struct sr_err *err)
{
    int status = build_checkpoint(store, now_ms, out, err);
    return sr_store_fail_if_corrupt(store, status, err);
}

/* ---- Prune records ---- */

static void keep_newest(void *arg, const struct sr_audit_entry *entry)
{
    uint64_t *newest_ms = arg;
    *newest_ms = entry->time_ms > *newest_ms ? entry->time_ms : *newest_ms;
}

/* Pruning adds an entry itself, so it waits until the first block is overdue by @slack_ms. */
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
        if (newest_ms > now_ms) {
            continue; /* a clock was wrong: it expires with the blocks after it */
        }
        if (block.end.number > until_max ||
            newest_ms >= before_ms - (ret->number == 0 ? slack_ms : 0)) {
            break;
        }
        *ret = block.end;
    }
    return SR_OK;
}

/* The same for entries that were moved. */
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

/* Moved entries expire first, unless a wrong clock has dated all of them in the future. */
static bool waits_for_moved(const Strongroom__V1__AuditState *record, uint64_t now_ms)
{
    bool waits = false;
    for (size_t i = 0; i < record->n_moved; i++) {
        waits |= record->moved[i]->newest_ms <= now_ms;
    }
    return waits;
}

static int sign_expired(struct sr_store *store, uint64_t now_ms, uint64_t retention_ms,
                        uint64_t until_max, struct sr_buf *out, uint64_t slack_ms,
                        struct sr_err *err)
{
    SR_AUTO_PTR(sr_backup_secret_free) struct sr_backup_secret *secret = NULL;
    struct sr_audit_link base = {0};
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_TRY(sr_view_open(store, &view, err));
    SR_SHARED const Strongroom__V1__AuditState *record =
        sr_store_audit(store); /* not older than the view */
    if (waits_for_moved(record, now_ms)) {
        find_expired_moved(record, now_ms, now_ms - retention_ms, until_max, &base);
    } else {
        SR_TRY(find_expired(view, now_ms, now_ms - retention_ms, slack_ms, until_max, &base, err));
    }
    if (base.number > 0) {
        SR_TRY(sr_store_backup_secret(store, &secret, err));
        SR_TRY(sr_audit_prune_record_sign(&base, secret->signing_seed, out, err));
    }
    return SR_OK;
}

int sr_audit_sign_prune_record(struct sr_store *store, uint64_t now_ms, uint64_t retention_ms,
                               uint64_t until_max, struct sr_buf *out, struct sr_err *err)
{
    uint64_t slack_ms = retention_ms / 16 < SR_DAY_MS ? retention_ms / 16 : SR_DAY_MS;
    if (now_ms <= retention_ms || now_ms - retention_ms <= slack_ms) {
        return SR_OK;
    }
    int status = sign_expired(store, now_ms, retention_ms, until_max, out, slack_ms, err);
    return sr_store_fail_if_corrupt(store, status, err);
}
