/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies a promotion, which makes the standbys of one region a new cluster after the voters'
 * region is lost (decision 0119). The new cluster continues the old log, so the promotion is a log
 * entry, and every member derives the same state from it. Its command has the lineage, the list of
 * promotions that have led to this cluster, of which this is the last.
 *
 * The new membership is built and validated first, so a rejection changes nothing. Then the
 * revision jumps ahead, the membership is installed, and the backup catalog starts new chains,
 * because the old cluster may still be extending the existing ones. An error in these steps leaves
 * them half done, and must fail the store.
 */
#include "storage/state/takeover/promotion.h"

#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "proto/limits.h"
#include "proto/lineage.h"
#include "proto/member.h"
#include "proto/message.h"
#include "proto/rejection.h"
#include "proto/rpc.pb-c.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/backup/catalog.h"
#include "storage/state/cluster/cluster_command.h"
#include "storage/state/cluster/membership.h"
#include "storage/state/policy/policy_state.h"

/* The next membership. It points into the current one and the command. */
struct builder {
    Strongroom__Membership membership;
    Strongroom__MemberInfo members[SR_MEMBERS_MAX];
    Strongroom__MemberInfo *member_pointers[SR_MEMBERS_MAX];
    Strongroom__AlarmInfo *alarms[SR_ALARMS_MAX];
    /* It has space for all members in addition, and is cut to the newest IDs afterward. */
    uint64_t removed[SR_REMOVED_MAX + SR_MEMBERS_MAX];
    Strongroom__Lineage lineage;
    Strongroom__Promotion *promotions[SR_PROMOTIONS_MAX];
    Strongroom__Promotion promotion;
    Strongroom__Rehearsal rehearsal;
    uint64_t others[SR_MEMBERS_MAX];
};

/* The new cluster keeps the members of the promoted region, and the standbys of all others. Voters
 * elsewhere are lost, or may still be running as the old cluster. A member that has failed a
 * consistency check is removed, because it would count toward the quorum, but not serve. The
 * promotion's own voters are kept despite an alarm, because they form the new cluster's first Raft
 * configuration. */
static bool is_kept(const Strongroom__Membership *before, const Strongroom__MemberInfo *member,
                    const Strongroom__Promotion *promotion)
{
    return (member->standby || strcmp(member->region, promotion->region) == 0) &&
           (sr_promotion_has_voter(promotion, member->id) ||
            !sr_cluster_has_alarm(before, member->id, ETCDSERVERPB__ALARM_TYPE__CORRUPT));
}

/* The revision and its time mark where the two clusters diverge, which identifies the lost writes.
 * `others` are the kept members that took no part in the promotion, and may follow the new cluster
 * later. */
void sr_promotion_complete(Strongroom__Promotion *promotion, const Strongroom__Membership *before,
                           int64_t revision, uint64_t commit_ms, uint64_t others[SR_MEMBERS_MAX])
{
    promotion->revision = revision;
    promotion->revision_time_ms = commit_ms;
    promotion->others = others;
    promotion->n_others = 0;
    for (size_t i = 0; i < before->n_members; i++) {
        const Strongroom__MemberInfo *member = before->members[i];
        if (is_kept(before, member, promotion) && !sr_promotion_has_voter(promotion, member->id)) {
            others[promotion->n_others++] = member->id;
        }
    }
}

/* Borrows @lineage, but copies its last promotion, which sr_promotion_complete then edits. */
static void build_lineage(struct builder *builder, const Strongroom__Lineage *lineage)
{
    builder->lineage = *lineage;
    builder->lineage.promotions = builder->promotions;
    memcpy(builder->promotions, lineage->promotions,
           lineage->n_promotions * sizeof(builder->promotions[0]));
    builder->promotion = *sr_lineage_last(lineage);
    builder->promotions[lineage->n_promotions - 1] = &builder->promotion;
    builder->membership.lineage = &builder->lineage;
}

/* Makes the standbys of the region voters, and removes the members that are not kept. Their IDs are
 * listed as removed, so that they cannot be used again. */
static void build_members(struct builder *builder, const Strongroom__Membership *before)
{
    Strongroom__Membership *next = &builder->membership;
    size_t removed = 0;
    for (; removed < before->n_removed; removed++) {
        builder->removed[removed] = before->removed[removed];
    }
    next->members = builder->member_pointers;
    for (size_t i = 0; i < before->n_members; i++) {
        Strongroom__MemberInfo *member = &builder->members[i];
        *member = *before->members[i];
        if (member->standby && strcmp(member->region, builder->promotion.region) == 0) {
            member->voter = true;
            member->standby = false;
        }
        if (is_kept(before, member, &builder->promotion)) {
            builder->member_pointers[next->n_members++] = member;
        } else {
            builder->removed[removed++] = member->id;
        }
    }
    next->n_removed = removed < SR_REMOVED_MAX ? removed : SR_REMOVED_MAX;
    next->removed = builder->removed + (removed - next->n_removed);
}

/* Marks the cluster if it is a rehearsal, an exercise that must neither write to the real targets
 * nor stop production. A descendant of a rehearsal is one too, even if this log lacks that
 * promotion. */
static void build_rehearsal(struct builder *builder, const Strongroom__Membership *before)
{
    const Strongroom__Promotion *promotion = &builder->promotion;
    Strongroom__Rehearsal *rehearsal = &builder->rehearsal;
    bool is_rehearsal = before->rehearsal != NULL;
    for (size_t i = 0; i < builder->lineage.n_promotions; i++) {
        is_rehearsal = is_rehearsal || builder->promotions[i]->rehearsal;
    }
    strongroom__rehearsal__init(rehearsal);
    /* These fields are the exercise's measurements: how recent its data is, and when the operator
     * started it. If the promotion was not itself requested as a rehearsal, its own time counts as
     * the start. */
    rehearsal->is_promotion = true;
    rehearsal->from_cluster_id = promotion->from_cluster_id;
    rehearsal->revision = promotion->revision;
    rehearsal->revision_time_ms = promotion->revision_time_ms;
    rehearsal->started_ms = promotion->rehearsal ? promotion->started_ms : promotion->time_ms;
    builder->membership.rehearsal = is_rehearsal ? rehearsal : NULL;
}

static void build(struct builder *builder, const struct sr_state *state,
                  const Strongroom__Membership *before, const Strongroom__Lineage *lineage)
{
    Strongroom__Membership *next = &builder->membership;
    /* Whatever is not copied below ends with the old cluster: its restart lock, its reserved slots,
     * its leaving members, and the result of an earlier merge. */
    strongroom__membership__init(next);
    next->epoch = before->epoch + 1;
    /* These two describe an earlier restore or recovery, and stay true. The clusters that it has
     * superseded still have subject keys, and `restored` is its signed generation. */
    next->abandoned_clusters = before->abandoned_clusters;
    next->n_abandoned_clusters = before->n_abandoned_clusters;
    next->restored = before->restored;
    build_lineage(builder, lineage);
    sr_promotion_complete(&builder->promotion, before, state->revision, state->timeline.commit_ms,
                          builder->others);
    build_members(builder, before);
    build_rehearsal(builder, before);
    /* A valid membership has alarms only for its members, and with ID 0 for the entire cluster. */
    next->alarms = builder->alarms;
    for (size_t i = 0; i < before->n_alarms; i++) {
        uint64_t id = before->alarms[i]->member_id;
        if (id == 0 || sr_cluster_member(next, id) != NULL) {
            builder->alarms[next->n_alarms++] = before->alarms[i];
        }
    }
}

/* Advances the revision beyond all that the old cluster may have issued for writes that are lost.
 * Clients use revisions as fencing tokens, so none may be issued twice. Their number is unknown, so
 * the new revision is derived from the time of the promotion (decision 0147).
 *
 * An earlier promotion in @lineage may be missing from this log, although its cluster has served.
 * The revisions that it may have issued are skipped too. */
static void skip_revisions(struct sr_state *state, const Strongroom__Lineage *applied,
                           const Strongroom__Lineage *lineage)
{
    struct sr_gap gap = {state->revision, state->revision};
    for (size_t i = 0; i < lineage->n_promotions; i++) {
        const Strongroom__Promotion *promotion = lineage->promotions[i];
        /* Terms rise with each promotion, so this selects those that the state has not applied. The
         * others have made their jump already. */
        if (promotion->term > sr_lineage_term(applied)) {
            gap.until = promotion->revision > gap.until ? promotion->revision : gap.until;
            gap.until = sr_first_revision(&state->timeline, gap.until, promotion->time_ms);
        }
    }
    state->revision = gap.until;
    /* The gap makes reads at the skipped revisions fail. If it displaces the oldest gap, the
     * compact revision moves past that one, so that reads there still fail. */
    sr_timeline_add_gap(&state->timeline, gap, &state->compact_revision);
}

/* Whether the entry being applied is the one that the promotion names: it directly follows the old
 * cluster's last entry, and has the new cluster's first term. A copy of the command in another
 * entry, or a repetition in this one, must not replace the members. */
static bool is_in_its_entry(const struct sr_state *state, const Strongroom__Membership *before,
                            const Strongroom__Lineage *lineage)
{
    const Strongroom__Promotion *promotion = sr_lineage_last(lineage);
    return promotion != NULL && sr_lineage_is_valid(lineage) &&
           promotion->last_index == state->applied_index && promotion->term == state->term &&
           promotion->term > sr_lineage_term(before->lineage);
}

static int promote(struct sr_store *store, struct sr_statehash *hash,
                   const Strongroom__Membership *before, const Strongroom__Membership *next,
                   struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    skip_revisions(&store->apply, before->lineage, next->lineage);
    sr_message_append(&packed, &next->base);
    SR_TRY(sr_membership_install(store, hash, sr_buf_bytes(&packed), err));
    SR_TRY(sr_policy_state_keep_gaps(store, sr_lineage_last(next->lineage)->last_term, err));
    return sr_backup_apply_promotion(store, hash, sr_lineage_last(next->lineage), err);
}

int sr_promotion_apply(struct sr_store *store, struct sr_statehash *hash,
                       const Strongroom__Lineage *lineage, struct sr_err *err)
{
    SR_SHARED const Strongroom__Membership *before =
        sr_system_record_current(store, SR_SYSTEM_MEMBERSHIP);
    SR_SHARED const Strongroom__BackupCatalog *catalog =
        sr_system_record_current(store, SR_SYSTEM_CATALOG);
    SR_AUTO_PTR(sr_free) struct builder *builder = sr_zalloc(sizeof(*builder));
    bool is_valid = is_in_its_entry(&store->apply, before, lineage);
    if (is_valid) {
        build(builder, &store->apply, before, lineage);
        /* The new cluster soon rotates the backup signing key. It needs the parent's key to verify
         * the announcement of another cluster that was promoted from the same parent. */
        builder->membership.parent_key = catalog->public_key;
    }
    /* Installing an invalid membership would stop every node, so the command is rejected
     * instead. */
    if (is_valid && sr_membership_is_valid(&builder->membership)) {
        return promote(store, hash, before, &builder->membership, err);
    }
    return sr_reject(err, SR_API_PROMOTION_INVALID);
}
