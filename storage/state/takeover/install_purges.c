/* SPDX-License-Identifier: Apache-2.0
 *
 * Repeats the purges that other sources have carried out (decision 0209). A purge removes one
 * record's history, but a takeover that starts from an older backup or disk has those versions
 * again. So each purge leaves a permanent control row, with a scope that selects the versions. The
 * row does not have the key, which can name a person.
 *
 *   1. A row has only a hash of its key, so all keys are scanned for it. In a promotion, the source
 *      has done that.
 *   2. Each purge of a key that was found removes the versions in its scope.
 *
 * A legal hold prevents step 2, even one that was placed after the purge: versions that were kept
 * can still be purged, but purged ones cannot be kept. The skipped purge is counted and audited.
 * Releasing the hold does not repeat it.
 */
#include <stdlib.h>
#include <string.h>

#include "proto/internal_key.h"
#include "proto/pending_action.h"
#include "storage/audit/key_list.h"
#include "storage/state/history/purge.h"
#include "storage/state/index/build.h"
#include "storage/state/kv/revision.h"
#include "storage/state/takeover/install_internal.h"

struct purge {
    uint8_t key_id[SR_CONTROL_KEY_ID_BYTES];
    const struct sr_control_row *row;
};

/* Purges, sorted by the IDs of their keys. The scan looks up every key of the store, so
 * it needs a binary search. */
struct purges {
    struct purge *list;
    size_t count;
};

static void purges_close(struct purges *purges)
{
    sr_free(purges->list);
}

/* The order is total, because all members must repeat the purges of one key in the same order. */
static int compare_purges(const void *a, const void *b)
{
    const struct purge *first = a;
    const struct purge *second = b;
    int order = memcmp(first->key_id, second->key_id, sizeof(first->key_id));
    return order != 0 ? order : memcmp(first->row->id, second->row->id, SR_CONTROL_ID_BYTES);
}

/* Lists the purges in @index. The caller closes @ret, also after an
 * error. */
static int list_purges(struct sr_control_install *install, const struct sr_control_index *index,
                       struct purges *ret, struct sr_err *err)
{
    struct sr_control_rows rows =
        sr_control_rows_of(index, SR_CONTROL_KIND(PURGE), SR_CONTROL_KIND(PURGE));
    ret->list = sr_calloc(rows.count + 1, sizeof(*ret->list));
    for (size_t i = 0; i < rows.count; i++) {
        Strongroom__ControlValue *value = NULL;
        if (rows.list[i].value.size > 0) {
            sr_arena_reset(&install->arena);
            SR_TRY(sr_control_value_unpack(&rows.list[i], &install->arena, &value, err));
            struct purge *purge = &ret->list[ret->count++];
            /* Unpacking has checked the size of the ID. It is copied because the arena is reset for
             * each row, which keeps many rows from filling it. */
            memcpy(purge->key_id, value->purge->key_id.data, sizeof(purge->key_id));
            purge->row = &rows.list[i];
        }
    }
    qsort(ret->list, ret->count, sizeof(*ret->list), compare_purges);
    return SR_OK;
}

/* Returns the purges of @key, which borrow from @all. A key can have several, so the search finds
 * the first. */
static struct purges purges_of(const struct purges *all, struct sr_bytes key)
{
    uint8_t id[SR_CONTROL_KEY_ID_BYTES];
    sr_control_key_id(key, id);
    size_t first = 0;
    for (size_t end = all->count; first < end;) {
        size_t middle = first + (end - first) / 2;
        if (memcmp(all->list[middle].key_id, id, sizeof(id)) < 0) {
            first = middle + 1;
        } else {
            end = middle;
        }
    }
    struct purges found = {all->list + first, 0};
    while (first + found.count < all->count &&
           memcmp(found.list[found.count].key_id, id, sizeof(id)) == 0) {
        found.count++;
    }
    return found;
}

/* ---- Finding the keys ---- */

/* Appends each key that has one of @purges to @out, after its size u32. A deleted record and a
 * hidden one, whose erasure is requested, can have versions too. Retention can keep those even
 * before the compact revision. Members remove compacted versions at their own pace, so the result
 * can differ between them, and only one node may compute it. */
static int find_keys(struct sr_store *store, const struct purges *purges, struct sr_buf *out,
                     struct sr_err *err)
{
    if (purges->count == 0) {
        return SR_OK;
    }
    struct sr_view *view = sr_writer_view(store);
    const struct sr_interval all = {SR_SMALLEST_KEY, SR_NO_END};
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    struct sr_bytes key;
    struct sr_version version;
    SR_TRY(sr_scan_open(view, &all, INT64_MAX, NULL, &scan, err));
    sr_scan_include_compacted(scan);
    view->shows_hidden = true;
    int status = SR_OK;
    while ((status = sr_scan_next(scan, &key, &version, err)) == SR_OK) {
        if (purges_of(purges, key).count > 0) {
            sr_buf_append_u32(out, (uint32_t)key.size);
            sr_buf_append(out, key.data, key.size);
        }
    }
    view->shows_hidden = false;
    return status == SR_NOT_FOUND ? SR_OK : status;
}

/* The source of a promotion, the standby whose log is continued, runs step 1 alone, and puts the
 * keys into its command. */
int sr_control_find_purged(struct sr_control_install *install, struct sr_buf *out,
                           struct sr_err *err)
{
    SR_AUTO(purges_close) struct purges purges = {0};
    SR_TRY(list_purges(install, &install->newer, &purges, err));
    return find_keys(install->store, &purges, out, err);
}

/* ---- Removing the versions ---- */

/* The audit log has the merged row, and must also show that it has had no effect. */
static int keep_held(struct sr_control_install *install, struct sr_bytes key, struct sr_err *err)
{
    SR_AUTO(sr_audit_description_close) struct sr_audit_description description = {0};
    install->held_purges++;
    sr_audit_detail(&description, "not_purged", "held");
    sr_audit_keys_add(&description.keys, SR_AUDIT_ABOUT, key, (struct sr_bytes){0});
    return sr_audit_record_merge(install->store, install->origin, &description.detail,
                                 sr_buf_bytes(&description.keys), err);
}

static int repeat(struct sr_control_install *install, const struct sr_control_row *row,
                  struct sr_bytes key, struct sr_err *err)
{
    struct sr_store *store = install->store;
    struct sr_change change = sr_change_begin(store, store->apply_context->hash);
    Strongroom__ControlValue *value = NULL;
    struct sr_purge_plan plan;
    sr_arena_reset(&install->arena);
    SR_TRY(sr_control_value_unpack(row, &install->arena, &value, err));
    SR_TRY(sr_purge_plan(change.view, key, value->purge->scope, &plan, err));
    /* This precedes the check for a hold, so that a purge with nothing to remove is not reported as
     * held. */
    if (!plan.has_versions) {
        return SR_OK;
    }
    if (sr_hold_of(sr_control_current_holds(install), key) != NULL) {
        return keep_held(install, key, err);
    }
    SR_TRY(sr_purge_run(&change, key, plan, err));
    SR_AUTO(sr_buf_wipe) struct sr_buf keys = {0};
    sr_audit_keys_add(&keys, SR_AUDIT_DELETE, key, (struct sr_bytes){0});
    return sr_audit_record_deletion(store, install->origin, "purged", sr_buf_bytes(&keys), err);
}

static bool may_be_purged(void *arg, struct sr_bytes listed)
{
    const struct purges *purges = arg;
    bool may_be_truncated = listed.size == SR_INDEX_CONFLICT_KEY_BYTES_MAX;
    return (may_be_truncated ? purges->count : purges_of(purges, listed).count) > 0;
}

/* The conflicts of a failed index can be older than any purge that a restore has, and can name a
 * record that has no version left. So this uses all rows, and not the keys that the scan finds. */
static int forget_conflicts(struct sr_control_install *install, struct sr_err *err)
{
    SR_AUTO(purges_close) struct purges purges = {0};
    SR_TRY(list_purges(install, &install->merged, &purges, err));
    return sr_indexes_forget(install->store, (struct sr_conflict_filter){may_be_purged, &purges},
                             err);
}

/* In a promotion, the limit on the size of the rows also bounds this work. */
int sr_control_install_purges(struct sr_control_install *install, struct sr_err *err)
{
    SR_AUTO(purges_close) struct purges purges = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf found = {0};
    SR_TRY(list_purges(install, &install->newer, &purges, err));
    /* install->command is set in a promotion, which runs in apply, where a scan of all keys would
     * take too long. Its command has the keys instead. */
    SR_TRY(install->command == NULL ? find_keys(install->store, &purges, &found, err) : SR_OK);
    struct sr_bytes keys = install->command == NULL ? sr_buf_bytes(&found)
                                                    : sr_bytes_from(install->command->purged_keys);
    struct sr_reader reader = sr_reader_of(keys.data, keys.size);
    while (!reader.failed && sr_reader_left(&reader) > 0) {
        struct sr_bytes key = sr_read_bytes(&reader, sr_read_u32(&reader));
        /* No purge can have such a key, so only a forged command lists one. A lookup might not
         * accept it. */
        if (key.size == 0 || key.size > SR_HOLD_NAME_BYTES_MAX || sr_key_is_internal(key)) {
            continue;
        }
        struct purges of_key = purges_of(&purges, key);
        for (size_t i = 0; i < of_key.count; i++) {
            SR_TRY(repeat(install, of_key.list[i].row, key, err));
            /* A restore has no flush thread, so the changes would otherwise accumulate in
             * memory. */
            SR_TRY(sr_control_install_flush_if_full(install, err));
        }
    }
    return forget_conflicts(install, err);
}

/* ---- Decided purges ---- */

static int delete_if_covered(struct sr_control_install *install,
                             const Strongroom__V1__PendingPurge *purge, struct sr_err *err)
{
    struct sr_store *store = install->store;
    struct sr_change change = sr_change_begin(store, store->apply_context->hash);
    struct sr_bytes key = sr_bytes_from(purge->key);
    struct sr_purge_plan plan;
    SR_TRY(sr_purge_plan(change.view, key, purge->scope, &plan, err));
    /* plan.deletes means that the scope covers the current value. Older versions stay until the
     * leader finishes the purge, and a hold stops the purge altogether. Unlike a repeated purge,
     * this one is still a pending action, so skipping the deletion needs no report here. */
    if (!plan.deletes || sr_hold_of(sr_control_current_holds(install), key) != NULL) {
        return SR_OK;
    }
    SR_TRY(sr_change_delete_keys(&change, &key, 1, err));
    SR_TRY(sr_change_end(&change, err));
    SR_AUTO(sr_buf_wipe) struct sr_buf keys = {0};
    sr_audit_keys_add(&keys, SR_AUDIT_DELETE, key, (struct sr_bytes){0});
    return sr_audit_record_deletion(store, install->origin, "purged", sr_buf_bytes(&keys), err);
}

/* A decided purge is confirmed or due, and only waits until all backup targets and standby regions
 * have that decision. In an older state, its scope can cover the current value. That is deleted
 * now, because clients would otherwise read it, and could copy it to a version outside the scope.
 */
int sr_control_delete_decided(struct sr_control_install *install, struct sr_err *err)
{
    SR_SHARED const Strongroom__V1__PolicyState *state =
        sr_system_record_current(install->store, SR_SYSTEM_POLICY);
    for (size_t i = 0; i < state->n_pending; i++) {
        if (sr_action_is_decided(state->pending[i])) {
            SR_TRY(delete_if_covered(install, state->pending[i]->purge, err));
        }
    }
    return SR_OK;
}
