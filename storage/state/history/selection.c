/* SPDX-License-Identifier: Apache-2.0
 *
 * Matches keys, subjects, and retention rules against an interval with a key pattern.
 */
#include "storage/state/history/selection.h"

#include "proto/access_change.h"
#include "proto/subject.h"
#include "storage/mvcc/history/retention.h"

bool sr_selection_contains(const struct sr_interval *interval, const char *pattern,
                           struct sr_bytes key)
{
    return sr_interval_contains(interval, key) &&
           (*pattern == 0 || sr_subject_size(pattern, key) > 0);
}

bool sr_selection_overlaps(const struct sr_interval *interval, const char *pattern,
                           struct sr_bytes subject)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf end = {0};
    sr_append_prefix_end(subject, &end);
    struct sr_interval keys = {subject, sr_buf_bytes(&end)};
    return sr_interval_narrow(&keys, interval) &&
           sr_key_patterns_overlap(sr_bytes_of(pattern), subject);
}

bool sr_selection_lacks_revision(const struct sr_view *view, const struct sr_interval *interval,
                                 const char *pattern, int64_t revision)
{
    /* A retention of "person/" and a star covers such a pattern, but not the range "person/". */
    struct sr_interval matches = {.begin = sr_bytes_of(pattern)};
    return sr_view_lacks_history(view, interval, revision) &&
           (*pattern == 0 || sr_view_lacks_history(view, &matches, revision));
}

bool sr_selection_is_retained(const struct sr_view *view, const struct sr_interval *interval,
                              const char *pattern)
{
    struct sr_interval matches = {.begin = sr_bytes_of(pattern)};
    return sr_view_retained_from(view, interval) != SR_NOT_RETAINED ||
           (*pattern != 0 && sr_view_retained_from(view, &matches) != SR_NOT_RETAINED);
}
