/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the subjects that merged rows are about. The row of an erasure or of a retain-until date
 * has only a hash of its subject, so that it does not name the person. Only a scan of the records
 * yields the prefix. A promotion runs that on one node, because it would take too long in apply.
 */
#include <string.h>

#include "base/secret.h"
#include "proto/subject.h"
#include "storage/mvcc/erasure/subject_value.h"
#include "storage/state/subject/erasure_state.h"
#include "storage/state/takeover/subjects_internal.h"

bool sr_install_needs_erasure(const struct sr_control_install *install,
                              const struct sr_control_row *row, struct sr_keys_point keys)
{
    if (row == NULL || row->value.size == 0) {
        return false;
    }
    struct sr_subject_info info = sr_install_subject_info(install, row);
    if (info.has_key) {
        return sr_control_is_final_erasure(row) ||
               (!sr_install_is_in_keys(row, keys) && !sr_legacy_has_returned(install, row, keys));
    }
    /* A subject without a key can still have records that are older than its pattern. */
    return info.erased == 0 && !sr_install_is_in_keys(row, keys);
}

/* The patterns of the subjects to look for. They are borrowed from the arena or from a policy. */
struct wanted_patterns {
    const char *list[SR_SUBJECT_PATTERNS_MAX];
    size_t count;
};

/* They come from the rows, because the source of a promotion may not have the pattern yet. */
static int list_patterns(struct sr_control_install *install, struct sr_keys_point keys,
                         struct wanted_patterns *ret, struct sr_err *err)
{
    struct sr_control_rows rows =
        sr_control_rows_of(&install->newer, SR_CONTROL_KIND(ERASURE), SR_CONTROL_KIND(ERASURE));
    sr_arena_reset(&install->arena);
    for (size_t i = 0; i < rows.count && ret->count < SR_SUBJECT_PATTERNS_MAX; i++) {
        Strongroom__ControlValue *value = NULL;
        if (!sr_install_needs_erasure(install, &rows.list[i], keys)) {
            continue;
        }
        SR_TRY(sr_control_value_unpack(&rows.list[i], &install->arena, &value, err));
        /* The row comes from another source, and sr_subject_size requires a valid pattern. */
        bool is_new = sr_subject_pattern_is_valid(value->erasure->pattern);
        for (size_t k = 0; is_new && k < ret->count; k++) {
            is_new = strcmp(ret->list[k], value->erasure->pattern) != 0;
        }
        if (is_new) {
            ret->list[ret->count++] = value->erasure->pattern;
        }
    }
    return SR_OK;
}

/* Returns the subject of @key by the store's patterns, or else by @wanted; empty if it has none.
 * The store's patterns come first, because a wanted one that overlaps them will not be added.
 * UINT32_MAX selects the patterns of all key epochs. */
static struct sr_bytes subject_of(const struct sr_subject_patterns *own,
                                  const struct wanted_patterns *wanted, struct sr_bytes key)
{
    size_t size = sr_subject_patterns_match(own, key, UINT32_MAX);
    for (size_t i = 0; size == 0 && i < wanted->count; i++) {
        size = sr_subject_size(wanted->list[i], key);
    }
    return (struct sr_bytes){key.data, size};
}

/* Whether a scan lists the subject @prefix. */
typedef bool selects_fn(const struct sr_control_install *install, struct sr_keys_point keys,
                        struct sr_bytes prefix);

/* Scans the records, and appends the prefix of each selected subject to @out, after its size u16.
 */
static int list_subjects(struct sr_control_install *install, struct sr_keys_point keys,
                         const struct wanted_patterns *wanted, selects_fn *selects,
                         struct sr_buf *out, struct sr_err *err)
{
    struct sr_store *store = install->store;
    struct sr_subject_patterns *patterns = store->apply_context->patterns;
    struct sr_view *view = sr_writer_view(store);
    const struct sr_interval all = {SR_SMALLEST_KEY, SR_NO_END};
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    SR_AUTO(sr_buf_wipe) struct sr_buf last = {0};
    struct sr_bytes key;
    struct sr_version version;
    sr_subject_patterns_update(patterns, store->system_records[SR_SYSTEM_ERASURE]);
    SR_TRY(sr_scan_open(view, &all, INT64_MAX, NULL, &scan, err));
    /* Deleted and hidden records must be found too, because their versions are still stored. */
    sr_scan_include_compacted(scan);
    view->shows_hidden = true;
    int status = SR_OK;
    while ((status = sr_scan_next(scan, &key, &version, err)) == SR_OK) {
        struct sr_bytes prefix = subject_of(patterns, wanted, key);
        /* The keys of a subject are consecutive, so each is hashed and listed only once. */
        if (prefix.size == 0 || sr_bytes_equal(prefix, sr_buf_bytes(&last))) {
            continue;
        }
        sr_buf_clear(&last);
        sr_buf_append(&last, prefix.data, prefix.size);
        if (selects(install, keys, prefix)) {
            sr_buf_append_u16(out, (uint16_t)prefix.size);
            sr_buf_append(out, prefix.data, prefix.size);
        }
    }
    view->shows_hidden = false;
    return status == SR_NOT_FOUND ? SR_OK : status;
}

static bool has_newer_erasure(const struct sr_control_install *install, struct sr_keys_point keys,
                              struct sr_bytes prefix)
{
    return sr_install_needs_erasure(
        install, sr_control_find_newer(install, SR_CONTROL_KIND(ERASURE), prefix), keys);
}

/* The scan is needed even for a subject without a key, which can have records that are older than
 * its pattern. */
int sr_control_find_erased(struct sr_control_install *install, struct sr_keys_point keys,
                           struct sr_buf *out, struct sr_err *err)
{
    struct wanted_patterns wanted = {0};
    SR_TRY(list_patterns(install, keys, &wanted, err));
    return wanted.count > 0 ? list_subjects(install, keys, &wanted, has_newer_erasure, out, err)
                            : SR_OK;
}

static bool has_own_request_row(const struct sr_control_install *install, struct sr_keys_point keys,
                                struct sr_bytes prefix)
{
    (void)keys;
    uint8_t id[SR_CONTROL_ID_BYTES];
    sr_control_id(SR_CONTROL_KIND(HIDDEN), prefix, id);
    return sr_control_index_find(&install->own, id) != NULL;
}

int sr_control_find_requested(struct sr_control_install *install, struct sr_buf *out,
                              struct sr_err *err)
{
    return list_subjects(install, (struct sr_keys_point){0}, &(struct wanted_patterns){0},
                         has_own_request_row, out, err);
}

static bool has_newer_date(const struct sr_control_install *install, struct sr_keys_point keys,
                           struct sr_bytes prefix)
{
    (void)keys; /* they have no dates */
    return sr_control_find_newer(install, SR_CONTROL_KIND(RETAIN_UNTIL), prefix) != NULL;
}

int sr_control_find_dated(struct sr_control_install *install, struct sr_buf *out,
                          struct sr_err *err)
{
    if (sr_control_newer_dates(install).count == 0) {
        return SR_OK;
    }
    /* The store may not have the pattern of a date yet. Only the merged policy names that, and a
     * subject that the scan missed would lose its date without a warning. */
    SR_AUTO(sr_policy_close) struct sr_policy policy = {0};
    struct wanted_patterns wanted = {0};
    bool is_valid = sr_control_later_policy(sr_buf_bytes(&install->merged_list),
                                            &(struct sr_control_stamp){0}, &policy);
    for (size_t i = 0; is_valid && i < policy.erasure.subjects_count; i++) {
        wanted.list[wanted.count++] = policy.erasure.subjects[i];
    }
    return list_subjects(install, (struct sr_keys_point){0}, &wanted, has_newer_date, out, err);
}
