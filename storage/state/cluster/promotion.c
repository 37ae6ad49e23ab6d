/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the membership of a promoted cluster, and advances the revision.
 */
#include "storage/state/cluster/promotion.h"

#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "proto/limits.h"
#include "proto/lineage.h"
#include "proto/member.h"
#include "proto/message.h"
#include "proto/rpc.pb-c.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/backup/catalog.h"
#include "storage/state/cluster/cluster_command.h"
#include "storage/state/cluster/membership.h"

/* The next membership. It points into the current one and the command. */
struct builder {
    Strongroom__Membership membership;
    Strongroom__MemberInfo members[SR_MEMBERS_MAX];
    Strongroom__MemberInfo *member_pointers[SR_MEMBERS_MAX];
    Strongroom__AlarmInfo *alarms[SR_ALARMS_MAX];
    uint64_t removed[SR_REMOVED_MAX + SR_MEMBERS_MAX];
    Strongroom__Lineage lineage;
    Strongroom__Promotion *promotions[SR_PROMOTIONS_MAX];
    Strongroom__Promotion promotion;
    Strongroom__Rehearsal rehearsal;
    uint64_t others[SR_MEMBERS_MAX];
};

/* The new cluster keeps the members of the promoted region, and the standbys of all others. A
 * quarantined one is removed, because a voter's alarm would stop all writes. */
static bool is_kept(const Strongroom__Membership *before, const Strongroom__MemberInfo *member,
                    const Strongroom__Promotion *promotion)
{
    return (member->standby || strcmp(member->region, promotion->region) == 0) &&
           (sr_promotion_has_voter(promotion, member->id) ||
            !sr_cluster_has_alarm(before, member->id, ETCDSERVERPB__ALARM_TYPE__CORRUPT));
}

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

/* Makes the standbys of the region voters, and removes the members that are not kept. */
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

/* A descendant of a rehearsal is one too, even if this log lacks that promotion. */
static void build_rehearsal(struct builder *builder, const Strongroom__Membership *before)
{
    const Strongroom__Promotion *promotion = &builder->promotion;
    Strongroom__Rehearsal *rehearsal = &builder->rehearsal;
    bool is_rehearsal = before->rehearsal != NULL;
    for (size_t i = 0; i < builder->lineage.n_promotions; i++) {
        is_rehearsal = is_rehearsal || builder->promotions[i]->rehearsal;
    }
    strongroom__rehearsal__init(rehearsal);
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
    strongroom__membership__init(next);
    next->epoch = before->epoch + 1;
    next->abandoned_clusters = before->abandoned_clusters;
    next->n_abandoned_clusters = before->n_abandoned_clusters;
    next->restored = before->restored;
    build_lineage(builder, lineage);
    sr_promotion_complete(&builder->promotion, before, state->revision, state->timeline.commit_ms,
                          builder->others);
    build_members(builder, before);
    build_rehearsal(builder, before);
    next->alarms = builder->alarms;
    for (size_t i = 0; i < before->n_alarms; i++) {
        uint64_t id = before->alarms[i]->member_id;
        if (id == 0 || sr_cluster_member(next, id) != NULL) {
            builder->alarms[next->n_alarms++] = before->alarms[i];
        }
    }
}

/* An earlier promotion in @lineage may be missing from this log, although its cluster has served.
 * The revisions that it may have issued are skipped too. */
static void skip_revisions(struct sr_state *state, const Strongroom__Lineage *applied,
                           const Strongroom__Lineage *lineage)
{
    struct sr_gap gap = {state->revision, state->revision};
    for (size_t i = 0; i < lineage->n_promotions; i++) {
        const Strongroom__Promotion *promotion = lineage->promotions[i];
        if (promotion->term > sr_lineage_term(applied)) {
            gap.until = promotion->revision > gap.until ? promotion->revision : gap.until;
            gap.until = sr_first_revision(&state->timeline, gap.until, promotion->time_ms);
        }
    }
    state->revision = gap.until;
    sr_timeline_add_gap(&state->timeline, gap, &state->compact_revision);
}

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
    return sr_backup_apply_promotion(store, hash, sr_lineage_last(next->lineage), err);
}

int sr_promotion_apply(struct sr_store *store, struct sr_statehash *hash,
                       const Strongroom__Lineage *lineage, enum sr_api_error *ret_error,
                       struct sr_err *err)
{
    SR_SHARED const Strongroom__Membership *before =
        sr_system_record_current(store, SR_SYSTEM_MEMBERSHIP);
    SR_SHARED const Strongroom__BackupCatalog *catalog =
        sr_system_record_current(store, SR_SYSTEM_CATALOG);
    SR_AUTO_PTR(sr_free) struct builder *builder = sr_zalloc(sizeof(*builder));
    bool is_valid = is_in_its_entry(&store->apply, before, lineage);
    if (is_valid) {
        build(builder, &store->apply, before, lineage);
        builder->membership.parent_key = catalog->public_key;
    }
    if (is_valid && sr_membership_is_valid(&builder->membership)) {
        return promote(store, hash, before, &builder->membership, err);
    }
    *ret_error = SR_API_MEMBER_INVALID;
    return SR_OK;
}
