/* SPDX-License-Identifier: Apache-2.0
 *
 * Compares the bounds of a range with a subject's prefix, and with the subject patterns.
 *
 * A read of a range within one subject is an access to that person. A range across subjects shows
 * only who may have been read, and treating it as an access to each would flood every person's
 * history. The results depend on the bounds alone, and not on which keys exist.
 */
#include "storage/audit/scope.h"

#include "proto/access_change.h"
#include "proto/subject.h"

struct sr_bytes sr_audit_subject_of(struct sr_audit_patterns patterns, struct sr_bytes key)
{
    size_t size = 0;
    for (size_t i = 0; size == 0 && i < patterns.count; i++) {
        size = sr_subject_size(patterns.texts[i], key);
    }
    return (struct sr_bytes){key.data, size};
}

bool sr_audit_key_is_within(const struct sr_audit_key *key, struct sr_bytes prefix)
{
    if (key->begin.size < prefix.size ||
        !sr_bytes_equal((struct sr_bytes){key->begin.data, prefix.size}, prefix)) {
        return false;
    }
    if (key->end.size == 0 || prefix.size == 0) {
        return true;
    }
    SR_AUTO(sr_buf_wipe) struct sr_buf end = {0};
    sr_append_prefix_end(prefix, &end);
    /* As in etcd, a single zero byte means that the range has no end, although it sorts first. */
    bool is_unbounded = key->end.size == 1 && key->end.data[0] == 0;
    return !is_unbounded && sr_bytes_compare(key->end, sr_buf_bytes(&end)) <= 0;
}

/* Whether a subject's key can begin with what both bounds of @range have in common. */
static bool may_cover_subjects(struct sr_audit_patterns patterns, const struct sr_audit_key *range)
{
    struct sr_bytes common = {range->begin.data, 0};
    while (common.size < range->begin.size && common.size < range->end.size &&
           range->end.data[0] != 0 && common.data[common.size] == range->end.data[common.size]) {
        common.size++;
    }
    for (size_t i = 0; i < patterns.count; i++) {
        if (sr_key_patterns_overlap(sr_bytes_of(patterns.texts[i]), common)) {
            return true;
        }
    }
    return false;
}

bool sr_audit_key_spans_subjects(struct sr_audit_patterns patterns, const struct sr_audit_key *key)
{
    if (key->end.size == 0) {
        return false;
    }
    struct sr_bytes subject = sr_audit_subject_of(patterns, key->begin);
    return subject.size > 0 ? !sr_audit_key_is_within(key, subject)
                            : may_cover_subjects(patterns, key);
}
