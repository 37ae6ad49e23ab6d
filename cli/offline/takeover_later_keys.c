/* SPDX-License-Identifier: Apache-2.0
 *
 * Gives a recovery the erasures that only the subject keys at the targets show (decision 0521).
 * Keys are stored more often than backups, so they can be later than both the disk and the backups.
 * That applies to the disk's own cluster as well as to its successors.
 *
 * A restore compares those keys with its state during the build. A recovery already has its state,
 * so it derives the control rows before the operator's consent, and merges them with the others.
 */
#include "base/alloc.h"
#include "cli/offline/takeover.h"
#include "proto/level.h"
#include "storage/backup/restore/subject_keys_fetch.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/subject/erasure.h"
#include "storage/state/takeover/later_keys.h"

struct merge {
    struct takeover *takeover;
    const struct takeover_parent *parent;
    struct sr_subject_source source;
    struct sr_subject_keys_name folder;
    struct sr_buf disk_rows;
    uint64_t undecided;
};

/* The disk's backup secret decrypts the keys of its own and of a promoted cluster, unless it was
 * rotated. Any others need a recovery key, as their backups do. */
static int fetch_keys(const struct merge *merge, const struct sr_later_signer *signer,
                      struct sr_later_keys *ret, struct sr_err *err)
{
    const struct sr_recovery_keys *keys = &merge->source.keys;
    if (keys->count > 0) {
        struct sr_archive_keyring keyring = {.recovery_private = keys->list[0]};
        SR_TRY(sr_subject_keys_of_later(&merge->folder, &merge->source, keyring, signer, ret, err));
    }
    for (size_t i = 0; ret->keys.size == 0 && i < merge->parent->keyring_count; i++) {
        SR_TRY(sr_subject_keys_of_later(&merge->folder, &merge->source, merge->parent->keyrings[i],
                                        signer, ret, err));
    }
    return SR_OK;
}

/* Adds the rows that follow from @later to those of the reader. */
static int merge_keys(struct merge *merge, const struct sr_later_keys *later, struct sr_err *err)
{
    struct sr_buf *rows = &merge->takeover->reader.rows;
    SR_AUTO(sr_buf_wipe) struct sr_buf newer_list = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf merged_list = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf derived = {0};
    sr_control_newer(sr_buf_bytes(&merge->disk_rows), sr_buf_bytes(rows), &newer_list);
    /* Growing between the two appends would leave password hashes in freed memory. */
    sr_buf_reserve(&merged_list, merge->disk_rows.size + newer_list.size);
    sr_buf_append(&merged_list, merge->disk_rows.data, merge->disk_rows.size);
    sr_buf_append(&merged_list, newer_list.data, newer_list.size);
    sr_control_merge(&merged_list);
    SR_AUTO(sr_control_index_close)
    struct sr_control_index newer = sr_control_index_of(sr_buf_bytes(&newer_list));
    SR_AUTO(sr_control_index_close)
    struct sr_control_index merged = sr_control_index_of(sr_buf_bytes(&merged_list));
    struct sr_known_rows known = {.merged = &merged, .newer = &newer};
    SR_TRY(
        sr_later_keys_select(merge->parent->store, known, later, &derived, &merge->undecided, err));
    sr_buf_reserve_wiping(rows, derived.size);
    sr_buf_append(rows, derived.data, derived.size);
    sr_control_merge(rows);
    return SR_OK;
}

static int merge_signer(struct merge *merge, const struct sr_later_signer *signer,
                        struct sr_err *err)
{
    SR_AUTO(sr_later_keys_close) struct sr_later_keys later = {0};
    SR_TRY(fetch_keys(merge, signer, &later, err));
    later.has_ambiguous_erasures =
        sr_store_feature_level(merge->parent->store) < SR_LEVEL_FINAL_ERASURES ||
        merge->takeover->reader.trust.distrusted_count > 0;
    return later.keys.size > 0 ? merge_keys(merge, &later, err) : SR_OK;
}

static int merge_all(struct merge *merge, struct sr_err *err)
{
    const struct sr_takeover_reader *reader = &merge->takeover->reader;
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_TRY(sr_view_open(merge->parent->store, &view, err));
    SR_TRY(sr_control_read(view, 0, &merge->disk_rows, err));
    struct sr_later_signer own;
    if (sr_takeover_reader_parent_signer(reader, &own)) {
        SR_TRY(merge_signer(merge, &own, err));
    }
    struct sr_later_signers signers =
        sr_takeover_reader_list_signers(reader, &(struct sr_announcement){0});
    int status = SR_OK;
    for (size_t i = 0; status == SR_OK && i < signers.count; i++) {
        status = merge_signer(merge, &signers.list[i], err);
    }
    sr_free(signers.list);
    return status;
}

int takeover_merge_later_keys(struct takeover *takeover, const struct takeover_parent *parent,
                              uint64_t *ret_undecided, struct sr_err *err)
{
    SR_SHARED const Strongroom__ErasureState *state = sr_store_erasure(parent->store);
    const struct sr_trust *trust = &takeover->reader.trust;
    struct takeover_locations locations;
    takeover_list_locations(takeover, &locations);
    struct merge merge = {.takeover = takeover,
                          .parent = parent,
                          .source = {.fallbacks = {locations.keys, locations.keys_count},
                                     .keys = {trust->keys, trust->key_count}},
                          .folder = {.folder_id = state->lineage, .point.epoch = state->key_epoch}};
    int status = merge_all(&merge, err);
    sr_buf_wipe(&merge.disk_rows);
    *ret_undecided = merge.undecided;
    return status;
}
