/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the state that a majority of the voters reported. A member that reported any other state
 * has diverged.
 */
#include "node/cluster/consistency_compare.h"

#include <string.h>

#include "base/check.h"
#include "proto/member.h"

const struct sr_hash_report *sr_consistency_report_of(const struct sr_hash_report *reports,
                                                      size_t count, uint64_t index, uint64_t member)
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
    size_t expected; /* the members that have ever started */
};

enum selection {
    ALL_MEMBERS,
    VOTERS,
    /* An unverified copy is no independent evidence: with it, a diverged leader could outvote the
     * correct member. */
    VERIFIED_VOTERS
};

static struct reported collect(const struct sr_hash_report *reports, size_t count, uint64_t index,
                               const Strongroom__Membership *membership, enum selection selection)
{
    struct reported reported = {0};
    for (size_t i = 0; i < membership->n_members; i++) {
        const Strongroom__MemberInfo *member = membership->members[i];
        if (member->feature_level == 0 || (selection != ALL_MEMBERS && !member->voter) ||
            (selection == VERIFIED_VOTERS && sr_member_is_under_repair(member))) {
            continue;
        }
        const struct sr_hash_report *one =
            sr_consistency_report_of(reports, count, index, member->id);
        reported.expected++;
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
                       const Strongroom__Membership *membership, bool complete,
                       uint64_t ret_diverged[SR_MEMBERS_MAX], size_t *ret_diverged_count)
{
    sr_check(membership->n_members <= SR_MEMBERS_MAX);
    struct reported voters = collect(reports, count, index, membership, VOTERS);
    struct reported verified = collect(reports, count, index, membership, VERIFIED_VOTERS);
    struct reported reported = collect(reports, count, index, membership, ALL_MEMBERS);
    const struct sr_hash_report *majority = NULL;
    size_t diverged = 0;
    complete = complete || reported.count == reported.expected;
    for (size_t i = 0; i < reported.count; i++) {
        /* A promotion or a removal can leave too few verified voters for a majority. Unanimity then
         * ends their repairs. */
        if (count_matching(&verified, reported.list[i]) > voters.expected / 2 ||
            (voters.expected > 0 && count_matching(&voters, reported.list[i]) == voters.expected)) {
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
