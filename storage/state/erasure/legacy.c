/* SPDX-License-Identifier: Apache-2.0
 *
 * Searches the history for legacy values. Nodes remove compacted versions at different times, so
 * the results depend only on versions that can still be read.
 */
#include "storage/state/erasure/legacy.h"

#include <string.h>

#include "proto/subject.h"
#include "storage/state/erasure/erasure_state.h"

/* Whether @key has a legacy value at @revision, or was deleted between its compaction and then. A
 * later legacy value is a copy of one that was live then: a put with ignore_value. */
static int is_legacy(const struct sr_change *change, struct sr_bytes key, int64_t revision,
                     bool *ret, struct sr_err *err)
{
    SR_AUTO(sr_retention_close) struct sr_retention retention = sr_view_retention(change->view);
    int64_t compacted = change->compact_revision;
    struct sr_version version;
    SR_TRY(sr_key_compact_revision(change->view, retention, key, &compacted, err));
    int status = sr_view_get_any(change->view, key, revision > compacted ? revision : compacted,
                                 &version, err);
    if (status == SR_NOT_FOUND && compacted < change->compact_revision) {
        /* A purge may have left only a copy, and this member may have removed its marker. */
        status = sr_view_get_oldest(change->view, key, revision + 1, &(struct sr_work){0}, &version,
                                    err);
    }
    *ret = status == SR_OK && version.mod_revision != 0 &&
           (version.tombstone ? version.mod_revision > compacted : !version.encrypted);
    return status == SR_NOT_FOUND ? SR_OK : status;
}

/* The same for any key of @interval. */
static int has_legacy(const struct sr_change *change, const struct sr_interval *interval,
                      int64_t revision, bool *ret, struct sr_err *err)
{
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    SR_TRY(sr_scan_open(change->view, interval, INT64_MAX, NULL, &scan, err));
    *ret = false;
    sr_scan_include_compacted(scan);
    int status = SR_OK;
    while (status == SR_OK && !*ret) {
        struct sr_bytes key;
        struct sr_version version;
        status = sr_scan_next(scan, &key, &version, err);
        if (status == SR_OK) {
            SR_TRY(is_legacy(change, key, revision, ret, err));
        }
    }
    return status == SR_NOT_FOUND ? SR_OK : status;
}

int sr_legacy_pattern_is_late(const struct sr_change *change, const char *text, bool *ret,
                              struct sr_err *err)
{
    /* All keys that begin with what precedes the first star. That is empty or ends with a slash. */
    uint8_t end[SR_SUBJECT_PATTERN_BYTES_MAX] = {0};
    size_t size = strcspn(text, "*");
    struct sr_interval interval = {{(const uint8_t *)text, size}, {end, size > 0 ? size : 1}};
    if (size > 0) {
        memcpy(end, text, size);
        end[size - 1]++;
    }
    *ret = change->compact_revision > 0;
    return *ret ? SR_OK : has_legacy(change, &interval, INT64_MAX, ret, err);
}

int sr_legacy_describe_erasure(const struct sr_change *change,
                               const Strongroom__ErasureState *state,
                               const struct sr_interval *interval, Strongroom__ErasureEntry *entry,
                               struct sr_err *err)
{
    const Strongroom__SubjectPattern *pattern = sr_erasure_pattern_of(state, interval->begin);
    if (pattern == NULL || !pattern->is_late) {
        return SR_OK;
    }
    int64_t compacted = change->compact_revision;
    bool is_found = false;
    int status = has_legacy(change, interval, pattern->revision, &is_found, err);
    entry->compacted = is_found;
    entry->has_copies = is_found || compacted > 0; /* what compaction removed is not known */
    return status;
}
