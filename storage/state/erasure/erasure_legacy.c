/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds legacy values: those that were written before their pattern, so that no subject's key
 * encrypts them (decision 0080). Nodes remove compacted versions at different times, so the results
 * depend only on versions that can still be read.
 */
#include <string.h>

#include "proto/subject.h"
#include "storage/state/erasure/erasure_builder.h"

/* Whether @interval has a legacy value at @revision, or a key that was deleted between the last
 * compaction and then. */
static int has_legacy(const struct sr_change *change, const struct sr_interval *interval,
                      int64_t revision, bool *ret, struct sr_err *err)
{
    struct sr_scan *scan = NULL;
    int status = sr_scan_open(change->view, interval, revision, NULL, &scan, err);
    *ret = false;
    while (status == SR_OK && !*ret) {
        struct sr_work one_name = {.left = 1, .compacted = change->compact_revision};
        struct sr_bytes key;
        struct sr_version version;
        status = sr_scan_step(scan, &one_name, &key, &version, err);
        *ret = status == SR_AGAIN || (status == SR_OK && !version.encrypted);
    }
    sr_scan_close(scan);
    return status == SR_NOT_FOUND || status == SR_AGAIN ? SR_OK : status;
}

int erasure_pattern_is_late(const struct sr_change *change, const char *text, bool *ret,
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

int erasure_find_legacy(const struct sr_change *change, const Strongroom__ErasureState *state,
                        const struct sr_interval *interval, Strongroom__ErasureEntry *entry,
                        struct sr_err *err)
{
    const Strongroom__SubjectPattern *pattern = NULL;
    for (size_t i = 0; i < state->n_patterns; i++) {
        if (sr_subject_size(state->patterns[i]->text, interval->begin) > 0) {
            pattern = state->patterns[i];
        }
    }
    if (pattern == NULL || !pattern->is_late) {
        return SR_OK;
    }
    /* A later legacy value is a copy of one that was live then: a put with ignore_value. */
    int64_t compacted = change->compact_revision;
    int64_t revision = pattern->revision > compacted ? pattern->revision : compacted;
    bool is_found = false;
    int status = has_legacy(change, interval, revision, &is_found, err);
    entry->compacted = is_found;
    entry->has_copies = is_found || compacted > 0; /* what compaction removed is not known */
    return status;
}
