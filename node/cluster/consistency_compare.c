/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the state that a majority of all members reported. A member that reported any other state
 * has diverged.
 */
#include "node/cluster/consistency_compare.h"

#include "base/check.h"
#include <string.h>

static const struct sr_hash_report *report_of(const struct sr_hash_report *reports, size_t count,
                                              uint64_t index, uint64_t member)
{
    for (size_t i = 0; i < count; i++) {
        if (reports[i].member == member && reports[i].index == index) {
            return &reports[i];
        }
    }
    return NULL;
}

static bool reports_equal(const struct sr_hash_report *a, const struct sr_hash_report *b)
{
    return a->revision == b->revision && memcmp(a->hash, b->hash, sizeof(a->hash)) == 0;
}

/* The reports for one index, at most one per member. */
struct reported {
    const struct sr_hash_report *list[SR_MEMBERS_MAX];
    size_t count;
};

static struct reported collect(const struct sr_hash_report *reports, size_t count, uint64_t index,
                               const uint64_t *members, size_t member_count)
{
    struct reported reported = {0};
    for (size_t i = 0; i < member_count && i < SR_MEMBERS_MAX; i++) {
        const struct sr_hash_report *one = report_of(reports, count, index, members[i]);
        if (one != NULL) {
            reported.list[reported.count++] = one;
        }
    }
    return reported;
}

static size_t count_matching(const struct reported *reported, const struct sr_hash_report *report)
{
    size_t matching = 0;
    for (size_t i = 0; i < reported->count; i++) {
        matching += reports_equal(reported->list[i], report);
    }
    return matching;
}

enum sr_consistency_result
sr_consistency_compare(const struct sr_hash_report *reports, size_t count, uint64_t index,
                       const uint64_t *members, size_t member_count, bool complete,
                       uint64_t ret_diverged[SR_MEMBERS_MAX], size_t *ret_diverged_count)
{
    sr_check(member_count <= SR_MEMBERS_MAX);
    struct reported reported = collect(reports, count, index, members, member_count);
    const struct sr_hash_report *majority = NULL;
    size_t diverged = 0;
    complete = complete || reported.count == member_count;
    for (size_t i = 0; i < reported.count; i++) {
        if (count_matching(&reported, reported.list[i]) > member_count / 2) {
            majority = reported.list[i];
        }
    }
    if (majority == NULL) {
        bool differ =
            reported.count > 0 && count_matching(&reported, reported.list[0]) < reported.count;
        return complete && differ ? SR_CONSISTENCY_INCONCLUSIVE : SR_CONSISTENCY_PENDING;
    }
    for (size_t i = 0; i < reported.count; i++) {
        if (!reports_equal(reported.list[i], majority)) {
            ret_diverged[diverged++] = reported.list[i]->member;
        }
    }
    *ret_diverged_count = diverged;
    if (diverged > 0) {
        return SR_CONSISTENCY_DIVERGED;
    }
    return complete ? SR_CONSISTENCY_EQUAL : SR_CONSISTENCY_PENDING;
}
