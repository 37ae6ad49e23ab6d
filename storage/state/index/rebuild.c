/* SPDX-License-Identifier: Apache-2.0
 *
 * Rebuilds all indexes with sequential reads and writes, so that its speed does not depend on how
 * much of the database fits into memory. Keys, values, and entries are stored in three unrelated
 * orders, so there is a sorter between each two steps:
 *
 *    1. Select the live records that an index covers, from the table `idx`, in the order of keys.
 *    2. Derive their rows from the values in the table `log`, in the order of revisions (derive.h).
 *    3. Append the rows to the table `entries`, in the order of names (mvcc/index/loader.h).
 *
 * With a read-back, step 2 takes its values from that, instead of reading them itself.
 *
 * A restore can combine records with a later definition that they violate. Steps 2 and 3 find all
 * such indexes. Those must have no entries, but the records' lists already name some. So the steps
 * are repeated without them, and the new cluster's leader later lists their conflicts.
 */
#include "storage/state/index/rebuild.h"

#include <sched.h>

#include "proto/budgets.h"
#include "storage/mvcc/index/loader.h"
#include "storage/state/audit/audit_offline.h"
#include "storage/state/index/build.h"
#include "storage/state/index/update.h"
#include "storage/state/policy/policy_state.h"

/* The memory for sorting is this fraction of the node's, within these bounds. */
#define MEMORY_DIVISOR   32
#define MEMORY_BYTES_MIN (SR_MEMORY_BYTES_MIN / MEMORY_DIVISOR)
#define MEMORY_BYTES_MAX ((uint64_t)32 << 20)
/* Both sorters exist during step 2. That of the records has less data, and gets this fraction. */
#define RECORDS_DIVISOR 4
/* A batch of records, with its values, is as large as this fraction of that memory. */
#define BATCH_DIVISOR 128
/* Step 1 reports after this many keys, each of which has about this size in `idx`. */
#define SCAN_KEYS     8192
#define IDX_ROW_BYTES 128

enum step { SELECT, DERIVE, APPEND, END };
/* The progress at the start of each step. It reflects their times with records of 800 bytes. */
static const uint64_t progress_at[] = {
    [SELECT] = 0, [DERIVE] = 1000, [APPEND] = 6000, [END] = 10000};
/* The first two steps count as part of a read-back. */
static const uint64_t progress_after_read_back[] = {[APPEND] = 0, [END] = 10000};

struct rebuild {
    struct sr_store *store;
    const struct sr_indexes_rebuild_options *options;
    const Strongroom__V1__PolicyState *state;
    const struct sr_read_back *read_back; /* NULL once the steps are repeated */
    size_t memory_bytes;
    size_t threads;
    uint64_t progress;
    uint64_t selected_count;
    uint64_t selected_bytes; /* of their keys and values */
    uint64_t conflicting;    /* the sr_index_bit of each index that the records violate */
};

/* Reports that @step has handled @done of @total items, and @bytes since the last call. SR_CLOSED:
 * the caller cancels. */
static int report(struct rebuild *rebuild, enum step step, uint64_t done, uint64_t total,
                  size_t bytes, struct sr_err *err)
{
    const struct sr_indexes_rebuild_options *options = rebuild->options;
    /* No step reaches its end here, because a conflict may require all of them again. */
    const uint64_t *start = rebuild->read_back != NULL ? progress_after_read_back : progress_at;
    uint64_t span = start[step + 1] - start[step];
    uint64_t progress = start[step] + span * (done < total ? done : total) / (total + 1);
    rebuild->progress = progress > rebuild->progress ? progress : rebuild->progress;
    if (options->progress != NULL && span > 0) {
        options->progress(options->arg, rebuild->progress, progress_at[END]);
    }
    if (options->proceed != NULL && !options->proceed(options->arg, bytes)) {
        return sr_err_set(err, SR_CLOSED, "canceled");
    }
    return SR_OK;
}

static size_t default_memory_bytes(void)
{
    uint64_t bytes = sr_budgets_memory() / MEMORY_DIVISOR;
    if (bytes == 0 || bytes > MEMORY_BYTES_MAX) {
        return MEMORY_BYTES_MAX;
    }
    return bytes > MEMORY_BYTES_MIN ? bytes : MEMORY_BYTES_MIN;
}

static struct sr_sorter *new_sorter(const struct rebuild *rebuild, size_t memory_bytes,
                                    size_t inputs)
{
    return sr_sorter_new(&(struct sr_sorter_options){
        .dir = rebuild->store->dir,
        .disk_reserve_bytes = rebuild->store->options.disk_reserve_bytes,
        .memory_bytes = memory_bytes,
        .inputs = inputs,
        .proceed = rebuild->options->proceed,
        .arg = rebuild->options->arg,
    });
}

/* ---- Step 1 ---- */

/* SR_AGAIN: @work is spent. SR_NOT_FOUND: these were the last keys. */
static int select_some(struct rebuild *rebuild, struct sr_scan *scan, struct sr_work *work,
                       struct sr_sorter *records, struct sr_err *err)
{
    for (;;) {
        struct sr_bytes key;
        struct sr_version version;
        SR_TRY(sr_scan_step(scan, work, &key, &version, err));
        if (sr_indexes_cover(rebuild->state, key)) {
            SR_TRY(sr_derive_add_record(records, key, &version, err));
            rebuild->selected_count++;
            rebuild->selected_bytes += key.size + sr_version_plain_size(&version);
        }
    }
}

static int select_records(struct rebuild *rebuild, struct sr_sorter *records, struct sr_err *err)
{
    const struct sr_interval all = {SR_SMALLEST_KEY, SR_NO_END};
    /* The number of keys is unknown, but cannot exceed that of their versions. */
    uint64_t versions = (uint64_t)sr_gauge_read(&sr_store_metrics(rebuild->store)->keys);
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    SR_TRY(sr_view_open(rebuild->store, &view, err));
    SR_TRY(sr_scan_open(view, &all, INT64_MAX, NULL, &scan, err));
    /* Records that wait for an erasure are hidden. That can be canceled, so they need entries. */
    sr_scan_include_hidden(scan);
    uint64_t examined = 0;
    for (int status = SR_AGAIN; status == SR_AGAIN;) {
        struct sr_work work = {.left = SCAN_KEYS};
        status = select_some(rebuild, scan, &work, records, err);
        SR_TRY(status == SR_AGAIN || status == SR_NOT_FOUND ? SR_OK : status);
        size_t keys = SCAN_KEYS - work.left;
        examined += keys;
        SR_TRY(report(rebuild, SELECT, examined, versions, keys * IDX_ROW_BYTES, err));
    }
    return SR_OK;
}

/* ---- Step 2 ---- */

/* Each further thread needs a core, and a batch to work on. */
static size_t count_threads(const struct rebuild *rebuild, size_t batch_bytes)
{
    cpu_set_t cores;
    if (!rebuild->options->uses_all_cores || sched_getaffinity(0, sizeof(cores), &cores) != 0) {
        return 1;
    }
    size_t count = (size_t)CPU_COUNT(&cores);
    bool inspects_all = rebuild->read_back != NULL && rebuild->read_back->source.inspect != NULL;
    uint64_t bytes = inspects_all
                         ? (uint64_t)sr_gauge_read(&sr_store_metrics(rebuild->store)->in_use_bytes)
                         : rebuild->selected_bytes;
    uint64_t batches = 1 + bytes / batch_bytes;
    count = count < batches ? count : batches;
    return count < SR_DERIVE_THREADS_MAX ? count : SR_DERIVE_THREADS_MAX;
}

static int report_derived(void *arg, uint64_t records, size_t bytes, struct sr_err *err)
{
    struct rebuild *rebuild = arg;
    return report(rebuild, DERIVE, records, rebuild->selected_count, bytes, err);
}

/* Runs steps 1 and 2. The caller frees *@rows, also after an error. */
static int sort_rows(struct rebuild *rebuild, struct sr_sorter **rows, struct sr_err *err)
{
    size_t records_bytes = rebuild->memory_bytes / RECORDS_DIVISOR;
    size_t batch_bytes = 1 + rebuild->memory_bytes / BATCH_DIVISOR;
    SR_AUTO_PTR(sr_sorter_free) struct sr_sorter *records = new_sorter(rebuild, records_bytes, 1);
    const struct sr_read_back *read_back = rebuild->read_back;
    rebuild->selected_count = rebuild->selected_bytes = 0;
    SR_TRY(rebuild->state->n_indexes > 0 ? select_records(rebuild, records, err) : SR_OK);
    SR_TRY(sr_sorter_finish(records, err));
    rebuild->threads = count_threads(rebuild, batch_bytes);
    *rows = new_sorter(rebuild, rebuild->memory_bytes - records_bytes, rebuild->threads);
    const struct sr_derive_options options = {.store = rebuild->store,
                                              .state = rebuild->state,
                                              .source =
                                                  read_back != NULL ? &read_back->source : NULL,
                                              .records = records,
                                              .rows = *rows,
                                              .threads = rebuild->threads,
                                              .batch_bytes = batch_bytes,
                                              .report = read_back != NULL ? NULL : report_derived,
                                              .arg = rebuild};
    SR_TRY(sr_derive_rows(&options, &rebuild->conflicting, err));
    return SR_OK;
}

/* ---- Step 3 ---- */

static int append_rows(struct rebuild *rebuild, struct sr_sorter *rows, struct sr_err *err)
{
    SR_AUTO(sr_entry_loader_close)
    struct sr_entry_loader loader = {.store = rebuild->store,
                                     .rows = rows,
                                     .uses_thread = rebuild->threads > 1,
                                     .conflicting = rebuild->conflicting};
    const struct sr_indexes_rebuild_options *options = rebuild->options;
    uint64_t count = sr_sorter_count(rows);
    SR_TRY(sr_sorter_finish(rows, err));
    SR_TRY(report(rebuild, APPEND, 0, count, 0, err));
    while (loader.items_done < count) {
        SR_TRY(sr_entry_loader_step(&loader, err));
        SR_TRY(options->on_written != NULL ? options->on_written(options->arg, err) : SR_OK);
        SR_TRY(report(rebuild, APPEND, loader.items_done, count, loader.current.bytes, err));
    }
    rebuild->conflicting = loader.conflicting;
    return SR_OK;
}

/* ---- All steps ---- */

static int clear_entries(struct sr_store *store, struct sr_err *err)
{
    /* A flush that ran out of space has left a frozen memtable. The second call would write only
     * that one. */
    SR_TRY(sr_store_flush_part(store, true, 0, err));
    SR_TRY(sr_store_flush_offline(store, err));
    return sr_entries_clear(store, err);
}

/* Rebuilds the indexes of the current policy. The result is valid only if rebuild->conflicting is
 * then 0. SR_OK with @ret_outdated: the read-back has changed the store, and nothing was stored. */
static int run_steps(struct rebuild *rebuild, bool *ret_outdated, struct sr_err *err)
{
    struct sr_store *store = rebuild->store;
    const struct sr_read_back *read_back = rebuild->read_back;
    SR_SHARED const Strongroom__V1__PolicyState *state =
        sr_system_record_current(store, SR_SYSTEM_POLICY);
    SR_AUTO_PTR(sr_sorter_free) struct sr_sorter *rows = NULL;
    rebuild->state = state;
    SR_TRY(state->n_indexes > 0 ? clear_entries(store, err) : SR_OK);
    const int64_t revision = sr_store_revision(store);
    SR_TRY(read_back != NULL ? read_back->begin(read_back->source.arg, err) : SR_OK);
    SR_TRY(sort_rows(rebuild, &rows, err));
    SR_TRY(read_back != NULL ? read_back->end(read_back->source.arg, err) : SR_OK);
    /* Storing the rows and then correcting them would leave the indexed values of an erased person
     * in the pages. And a deleted record may be the only cause of a conflict. */
    SR_SHARED const Strongroom__V1__PolicyState *current =
        sr_system_record_current(store, SR_SYSTEM_POLICY);
    *ret_outdated = sr_store_revision(store) != revision || current != state;
    if (*ret_outdated || state->n_indexes == 0) {
        return SR_OK;
    }
    SR_TRY_PREFIX(append_rows(rebuild, rows, err), err, "build indexes");
    return SR_OK;
}

static bool has_indexes(struct sr_store *store)
{
    SR_SHARED const Strongroom__V1__PolicyState *state =
        sr_system_record_current(store, SR_SYSTEM_POLICY);
    return state->n_indexes > 0;
}

static int fail_indexes(struct sr_store *store, uint64_t conflicting, struct sr_err *err)
{
    SR_SHARED const Strongroom__V1__PolicyState *old =
        sr_system_record_current(store, SR_SYSTEM_POLICY);
    Strongroom__V1__PolicyState next = *old;
    SR_AUTO_PTR(sr_index_editor_free)
    struct sr_index_editor *editor = sr_index_editor_new(store, &next);
    for (size_t i = 0; i < next.n_indexes; i++) {
        if ((conflicting & sr_index_bit(next.indexes[i]->id)) != 0) {
            sr_index_start_listing(editor, next.indexes[i]->id);
        }
    }
    return sr_policy_state_install(store, next, err);
}

int sr_indexes_rebuild(struct sr_store *store, const struct sr_indexes_rebuild_options *options,
                       struct sr_err *err)
{
    struct rebuild rebuild = {.store = store, .options = options, .read_back = options->read_back};
    rebuild.memory_bytes =
        options->memory_bytes > 0 ? options->memory_bytes : default_memory_bytes();
    /* This ends, because the read-back runs only once, and a failed index covers no record. */
    while (rebuild.read_back != NULL || has_indexes(store)) {
        bool is_outdated = false;
        SR_TRY(run_steps(&rebuild, &is_outdated, err));
        rebuild.read_back = NULL;
        if (is_outdated) {
            continue;
        }
        if (rebuild.conflicting == 0) {
            break;
        }
        if (!options->is_restore) {
            return sr_err_set(err, SR_CORRUPT, "the records violate an index");
        }
        SR_TRY(fail_indexes(store, rebuild.conflicting, err));
    }
    if (options->progress != NULL && has_indexes(store)) {
        options->progress(options->arg, progress_at[END], progress_at[END]);
    }
    return SR_OK;
}
