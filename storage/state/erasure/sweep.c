/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds and removes unused subjects (decision 0168). The subject table has a row for each person,
 * with the key of their records or the mark of their erasure, and would eventually fill up. But a
 * restore needs the row of each subject in its backup. So a row is removed only when neither the
 * state nor any backup has a version of its subject.
 *
 * Members compact at different times, so apply cannot determine the first condition. The leader
 * scans for it, and reports rows by their numbers. The first report only marks a row, because the
 * scan may have missed a concurrent put, and any put clears the mark. A mark that survives a second
 * scan thus proves that the row is unused, and that report records the current revision in
 * `unused`. A later one removes the row, once no backup is from its span: the revisions from
 * `created` to `unused`.
 *
 * Only a sweep renumbers rows: the last row takes the place of a removed one. Rows are reported in
 * descending order, so that place has been passed, and the numbers of a scan stay valid through its
 * commands.
 */
#include "storage/state/erasure/sweep.h"

#include "base/alloc.h"
#include "base/check.h"
#include "storage/encryption/archive_key.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/backup/backups.h"
#include "storage/state/backup/series.h"
#include "storage/state/policy/policy_state.h"
#include "storage/state/subject/erasure_state.h"

/* These bound one call, so that a sweep neither occupies its thread nor keeps a view open for long:
 * the keys that are scanned in one view, and the rows that are examined for one command. */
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

/* Returns the revision from which on any state may be in a backup at @target. Incremental backups
 * have all versions since they were last pruned, and a backup in progress is newer than the newest
 * full one. If the catalog has no full backup there, the result is 0, which keeps all rows. */
static int64_t recent_at(const Strongroom__BackupCatalog *catalog, const char *target)
{
    const Strongroom__BackupEntry *newest = sr_backup_newest(catalog, target, false);
    return smaller(newest != NULL ? newest->revision : 0,
                   sr_backup_pruned_revision(catalog, target));
}

/* Once the keys of a superseded cluster are deleted, its backups need those of this one. After a
 * takeover, a target that no member has listed yet may have such backups. */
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
    /* Neither list has all targets: a new one has no chain yet, and one that the policy has dropped
     * keeps its chains and its backups. */
    for (unsigned i = 0; backup != NULL && i < backup->targets_count; i++) {
        needs.recent = smaller(needs.recent, recent_at(catalog, backup->targets[i].name));
    }
    for (size_t i = 0; i < catalog->n_chain; i++) {
        needs.recent = smaller(needs.recent, recent_at(catalog, catalog->chain[i]->target));
        /* The target may have full backups up to this revision that the catalog lacks, and that
         * is_needed therefore cannot check one by one. */
        if (catalog->chain[i]->unlisted_revision > 0) {
            needs.unlisted = larger(needs.unlisted, catalog->chain[i]->unlisted_revision);
        }
    }
    /* A former location may be used again, and the catalog does not list its backups. Its entry has
     * no target, so it keeps all rows until its wipe is recorded. An entry of the kind OTHERS
     * stands for several merged ones, which may include a location. */
    for (size_t i = 0; i < state->n_copies; i++) {
        if (state->copies[i]->kind == STRONGROOM__KEY_COPY__KIND__LOCATION ||
            state->copies[i]->kind == STRONGROOM__KEY_COPY__KIND__OTHERS) {
            needs.recent = smaller(needs.recent, recent_at(catalog, state->copies[i]->target));
        }
    }
    /* The catalog does not list those backups one by one, so all rows that existed at the takeover
     * stay. */
    if (may_have_superseded_backups(catalog)) {
        needs.unlisted = larger(needs.unlisted, state->inherited_revision);
    }
    return needs;
}

/* Whether the row of @info stays as it is, although the state has no version of its subject. */
static bool is_needed(const struct needs *needs, const struct sr_subject_info *info)
{
    /* A hidden subject's row has the request for its erasure. Otherwise, a row that has no `unused`
     * revision yet may always advance, because that step does not remove it. */
    if (info->is_hidden || info->unused <= 0) {
        return info->is_hidden;
    }
    /* The row of an incomplete erasure stays too, because a query for its subject finds the erasure
     * by that row. */
    if (info->unused >= needs->recent || info->created <= needs->unlisted ||
        sr_erasure_is_pending(needs->state, info->erased)) {
        return true;
    }
    /* An older full backup has a single state, and needs the row only if that is within its
     * span. */
    for (size_t i = 0; i < needs->catalog->n_entry; i++) {
        int64_t revision = needs->catalog->entry[i]->revision;
        if (revision >= info->created && revision <= info->unused) {
            return true;
        }
    }
    return false;
}

/* ---- Scanning ---- */

/* Continues the scan after @key, by appending a zero byte, or after all keys of that subject, by
 * raising its final slash. */
static void move_after(struct sr_sweep *sweep, struct sr_bytes key, bool is_subject)
{
    sr_buf_clear(&sweep->position);
    sr_buf_append(&sweep->position, key.data, key.size - is_subject);
    sr_buf_append_u8(&sweep->position, is_subject ? '/' + 1 : 0);
}

/* Passes the next subject, and notes that its row is in use. One key proves that, so each call
 * opens a new scan, which skips the previous subject's other keys with one seek. SR_NOT_FOUND: no
 * key is left. SR_AGAIN: @work is used up. The position is then current, because the scan returns
 * every key that it charges for. */
static int pass_subject(struct sr_sweep *sweep, struct sr_view *view,
                        const struct sr_subject_patterns *patterns, struct sr_work *work,
                        struct sr_err *err)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf begin = {0};
    /* The start is copied, because the position changes while the scan is open. Keys name people,
     * so the copy is wiped. An end of one zero byte means "no end". */
    sr_buf_append(&begin, sweep->position.data, sweep->position.size);
    struct sr_interval rest = {sr_buf_bytes(&begin), {(const uint8_t *)"", 1}};
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    struct sr_bytes prefix = {0};
    SR_TRY(sr_scan_open(view, &rest, INT64_MAX, NULL, &scan, err));
    /* The history of a deleted record still needs the subject's key. */
    sr_scan_include_deleted(scan);
    while (prefix.size == 0) {
        struct sr_bytes key;
        struct sr_version version;
        SR_TRY(sr_scan_step(scan, work, &key, &version, err));
        /* UINT32_MAX selects all patterns, whenever they were added. */
        prefix = (struct sr_bytes){key.data, sr_subject_patterns_match(patterns, key, UINT32_MAX)};
        move_after(sweep, prefix.size > 0 ? prefix : key, prefix.size > 0);
    }
    uint32_t row = sr_subject_info_of(view->store->subjects, prefix).row;
    /* A subject may have no row, or one that was added after the sweep began, and has no bit. */
    if (row < sweep->rows) {
        sweep->seen[row / 8] |= (uint8_t)(1u << row % 8);
    }
    return SR_OK;
}

/* The number of rows and the count of sweeps must be from the same log entry, because apply uses
 * the count to verify that the row numbers are still valid. */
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
    /* The patterns come from the published erasure state, because apply's cache of them belongs to
     * its thread. */
    struct sr_subject_patterns patterns = {0};
    struct sr_system_record *record = sr_system_record_published(store, SR_SYSTEM_ERASURE);
    sr_subject_patterns_update(&patterns, record);
    sr_system_record_unref(record);

    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    struct sr_work work = {.left = SCAN_WORK};
    SR_TRY(sr_view_open(store, &view, err));
    /* A hidden subject, whose erasure can still be canceled, must count as used. */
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
    /* Apply counts each command, and one without rows is not proposed. */
    sweep->sweeps += ret->n_rows > 0;
}

void sr_sweep_close(struct sr_sweep *sweep)
{
    sr_free(sweep->seen);
    sr_buf_wipe(&sweep->position);
    *sweep = (struct sr_sweep){0};
}

/* ---- Applying ---- */

/* The rows must exist, and strictly descend. Otherwise a removal could move a subject that is in
 * use to a number that follows, or one scan could advance a row twice. */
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
    /* After another sweep's command, the numbers may refer to other rows. A state that is still the
     * previous cluster's lacks inherited_revision, which protects the rows for that cluster's
     * backups. */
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
        /* The catalog or the row may have changed since the leader checked them. */
        if (is_needed(&needs, &info)) {
            continue;
        }
        if (info.unused > 0) {
            /* An erasure sets `created` to 0 if old backups may have values of its subject that no
             * subject key encrypts. Only the row lets a restore omit those, and a copy of a backup
             * can outlive the catalog's entry. So the state records up to which revision a restore
             * must treat such values as possibly erased. */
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
