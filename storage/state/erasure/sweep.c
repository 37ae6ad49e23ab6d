/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds and removes unused subjects. Only a sweep renumbers rows, and it moves the last row into
 * a place that it has passed, so the numbers of a scan stay valid through its commands.
 */
#include "storage/state/erasure/sweep.h"

#include "base/alloc.h"
#include "base/check.h"
#include "storage/encryption/archive_key.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/backup/backups.h"
#include "storage/state/erasure/erasure_state.h"
#include "storage/state/policy/policy_state.h"

/* The work of one view, and the rows that are examined for one command. */
#define SCAN_WORK 4096
#define STEP_ROWS (4 * SR_SUBJECT_BATCH_ROWS_MAX)

/* ---- What backups need ---- */

struct needs {
    const Strongroom__ErasureState *state;
    const Strongroom__BackupCatalog *catalog;
    int64_t recent;   /* any state from this revision on may be in a backup, now or later */
    int64_t unlisted; /* likewise up to this revision; -1: none */
};

static int64_t smaller(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static int64_t larger(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

static int64_t recent_at(const Strongroom__BackupCatalog *catalog, const char *target)
{
    const Strongroom__BackupEntry *newest = sr_backup_newest(catalog, target, false);
    const Strongroom__BackupChain *chain = sr_backup_chain(catalog, target, SR_ARCHIVE_INCREMENTAL);
    return smaller(newest != NULL ? newest->revision : 0,
                   chain != NULL ? chain->pruned_revision : INT64_MAX);
}

/* Once the keys of a superseded cluster are deleted, its backups need those of this one. */
static bool may_have_superseded_backups(const Strongroom__BackupCatalog *catalog)
{
    bool may_have = false;
    for (size_t i = 0; i < catalog->n_chain; i++) {
        may_have |= catalog->chain[i]->kind == SR_ARCHIVE_FULL && !catalog->chain[i]->is_surveyed &&
                    catalog->n_inherited > 0;
    }
    for (size_t i = 0; i < catalog->n_superseded; i++) {
        may_have |= catalog->superseded[i]->backups > 0;
    }
    return may_have;
}

static struct needs needs_of(const Strongroom__ErasureState *state,
                             const Strongroom__BackupCatalog *catalog,
                             const struct sr_config_backup *backup)
{
    struct needs needs = {state, catalog, INT64_MAX, -1};
    for (unsigned i = 0; backup != NULL && i < backup->targets_count; i++) {
        needs.recent = smaller(needs.recent, recent_at(catalog, backup->targets[i].name));
    }
    for (size_t i = 0; i < catalog->n_chain; i++) {
        needs.recent = smaller(needs.recent, recent_at(catalog, catalog->chain[i]->target));
        if (catalog->chain[i]->unlisted_revision > 0) {
            needs.unlisted = larger(needs.unlisted, catalog->chain[i]->unlisted_revision);
        }
    }
    /* A former location may be used again, and the catalog does not list its backups. */
    for (size_t i = 0; i < state->n_copies; i++) {
        if (state->copies[i]->kind == STRONGROOM__KEY_COPY__KIND__LOCATION) {
            needs.recent = smaller(needs.recent, recent_at(catalog, state->copies[i]->target));
        }
    }
    if (may_have_superseded_backups(catalog)) {
        needs.unlisted = larger(needs.unlisted, state->inherited_revision);
    }
    return needs;
}

/* Whether the row of @info stays as it is, although the state has no version of its subject. */
static bool is_needed(const struct needs *needs, const struct sr_subject_info *info)
{
    if (info->is_hidden || info->unused <= 0) {
        return info->is_hidden;
    }
    if (info->unused >= needs->recent || info->created <= needs->unlisted ||
        sr_erasure_is_pending(needs->state, info->erased)) {
        return true;
    }
    for (size_t i = 0; i < needs->catalog->n_entry; i++) {
        int64_t revision = needs->catalog->entry[i]->revision;
        if (revision >= info->created && revision <= info->unused) {
            return true;
        }
    }
    return false;
}

/* ---- Scanning ---- */

static void move_after(struct sr_sweep *sweep, struct sr_bytes key, bool is_subject)
{
    sr_buf_clear(&sweep->position);
    sr_buf_append(&sweep->position, key.data, key.size - is_subject);
    sr_buf_append_u8(&sweep->position, is_subject ? '/' + 1 : 0);
}

/* Passes the next subject. Errors as for sr_scan_step. */
static int pass_subject(struct sr_sweep *sweep, struct sr_view *view,
                        const struct sr_subject_patterns *patterns, struct sr_work *work,
                        struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf begin = {0};
    sr_buf_append(&begin, sweep->position.data, sweep->position.size);
    struct sr_interval rest = {sr_buf_bytes(&begin), {(const uint8_t *)"", 1}};
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    struct sr_bytes prefix = {0};
    SR_TRY(sr_scan_open(view, &rest, INT64_MAX, NULL, &scan, err));
    sr_scan_include_deleted(scan);
    while (prefix.size == 0) {
        struct sr_bytes key;
        struct sr_version version;
        SR_TRY(sr_scan_step(scan, work, &key, &version, err));
        prefix = (struct sr_bytes){key.data, sr_subject_patterns_match(patterns, key, UINT32_MAX)};
        move_after(sweep, prefix.size > 0 ? prefix : key, prefix.size > 0);
    }
    uint32_t row = sr_subject_info_of(view->store->subjects, prefix).row;
    if (row < sweep->rows) {
        sweep->seen[row / 8] |= (uint8_t)(1u << row % 8);
    }
    return SR_OK;
}

static void begin(struct sr_sweep *sweep, struct sr_store *store)
{
    struct sr_subjects_point point;
    uint64_t index;
    SR_SHARED const Strongroom__ErasureState *state = sr_store_erasure_at(store, &point, &index);
    sweep->seen = sr_zalloc(point.rows / 8 + 1);
    sweep->rows = point.rows;
    sweep->sweeps = state->sweeps;
    sr_buf_append_u8(&sweep->position, 0);
}

int sr_sweep_scan(struct sr_sweep *sweep, struct sr_store *store, struct sr_err *err)
{
    if (sweep->seen == NULL) {
        begin(sweep, store);
    }
    struct sr_subject_patterns patterns = {0};
    struct sr_system_record *record = sr_system_record_published(store, SR_SYSTEM_ERASURE);
    sr_subject_patterns_update(&patterns, record);
    sr_system_record_unref(record);

    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    struct sr_work work = {.left = SCAN_WORK};
    SR_TRY(sr_view_open(store, &view, err));
    view->shows_hidden = true;
    int status = SR_OK;
    do {
        status = pass_subject(sweep, view, &patterns, &work, err);
    } while (status == SR_OK);
    view->shows_hidden = false;
    sweep->is_scanned = status == SR_NOT_FOUND;
    return sweep->is_scanned ? SR_OK : status;
}

void sr_sweep_next(struct sr_sweep *sweep, struct sr_store *store,
                   const struct sr_config_backup *backup, Strongroom__ErasureSweep *ret)
{
    SR_SHARED const Strongroom__ErasureState *state = sr_store_erasure(store);
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(store);
    struct needs needs = needs_of(state, catalog, backup);
    uint32_t end = sweep->rows > STEP_ROWS ? sweep->rows - STEP_ROWS : 0;
    sr_check(sweep->is_scanned);
    ret->n_rows = 0;
    while (sweep->rows > end && ret->n_rows < SR_SUBJECT_BATCH_ROWS_MAX) {
        uint32_t row = --sweep->rows;
        struct sr_subject_info info = sr_subjects_row_info(store->subjects, row);
        if ((sweep->seen[row / 8] >> row % 8 & 1) == 0 && !is_needed(&needs, &info)) {
            ret->rows[ret->n_rows++] = row;
        }
    }
    ret->sweeps = sweep->sweeps;
    sweep->sweeps += ret->n_rows > 0;
}

void sr_sweep_close(struct sr_sweep *sweep)
{
    sr_free(sweep->seen);
    sr_buf_wipe(&sweep->position);
    *sweep = (struct sr_sweep){0};
}

/* ---- Applying ---- */

static bool is_valid(const Strongroom__ErasureSweep *command, uint32_t rows)
{
    for (size_t i = 0; i < command->n_rows; i++) {
        if (command->rows[i] >= (i == 0 ? rows : command->rows[i - 1])) {
            return false;
        }
    }
    return command->n_rows <= SR_SUBJECT_BATCH_ROWS_MAX;
}

enum sr_api_error sr_sweep_apply(struct sr_store *store, Strongroom__ErasureState *state,
                                 const Strongroom__ErasureSweep *command)
{
    if (command->sweeps != state->sweeps || !is_valid(command, store->apply.subjects.rows) ||
        sr_erasure_is_inherited(store, state)) {
        return SR_API_ERASURE_INVALID;
    }
    SR_SHARED const Strongroom__BackupCatalog *catalog =
        sr_system_record_current(store, SR_SYSTEM_CATALOG);
    const struct sr_policy *policy = sr_policy_current(store);
    struct needs needs = needs_of(state, catalog, policy != NULL ? policy->backup : NULL);
    for (size_t i = 0; i < command->n_rows; i++) {
        struct sr_subject_info info = sr_subjects_row_info(store->subjects, command->rows[i]);
        if (is_needed(&needs, &info)) {
            continue;
        }
        if (info.unused > 0) {
            bool is_legacy = info.erased != 0 && info.created == 0;
            state->forgotten_revision =
                larger(state->forgotten_revision, is_legacy ? info.unused : 0);
            sr_subjects_remove(store->subjects, info.row);
        } else {
            info.unused =
                info.unused == SR_SUBJECT_IN_USE ? SR_SUBJECT_MARKED : store->apply.revision;
            sr_subjects_set_span(store->subjects, &info);
        }
    }
    state->sweeps++;
    return SR_API_NONE;
}
