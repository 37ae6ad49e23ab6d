/* SPDX-License-Identifier: Apache-2.0
 *
 * Counts acceptors, and chooses the source of a promotion.
 *
 * A promotion makes the standbys of a region a new cluster, which continues the log of one of them,
 * the source. The acceptors are the members that agree on that with single-decree Paxos (decision
 * 0138). Each reports its round, its proposal, and the position of its log in a status.
 *
 * The command builds a decision from those statuses, and each node repeats the computation to check
 * it. So every function depends only on its arguments. None verifies a signature or removes a
 * repeated status, so a node must do both first.
 */
#include "node/failover/quorum.h"

#include <string.h>

#include "base/check.h"
#include "node/failover/position.h"
#include "storage/backup/takeover/heartbeat.h"
#include "storage/state/cluster/cluster_command.h"

/* How far the new cluster's first term is above the source's. The old cluster may keep electing
 * leaders until it is stopped, and Raft would confuse entries of the two that had the same index
 * and term. This is far more elections than it can hold in that time. */
#define TERM_BUMP 1000000

const sr_failover_status *sr_statuses_find(const struct sr_statuses *statuses, uint64_t id)
{
    for (size_t i = 0; i < statuses->count; i++) {
        if (statuses->of[i]->header->member_id == id) {
            return statuses->of[i];
        }
    }
    return NULL;
}

/* ---- Acceptors ---- */

bool sr_region_has_voters(const Strongroom__Membership *membership, const char *region)
{
    for (size_t i = 0; i < membership->n_members; i++) {
        if (membership->members[i]->voter && strcmp(membership->members[i]->region, region) == 0) {
            return true;
        }
    }
    return false;
}

bool sr_is_acceptor(const Strongroom__Membership *membership, const char *region, uint64_t id)
{
    const Strongroom__MemberInfo *member = sr_cluster_member(membership, id);
    /* A member without a name is a slot that no node has claimed. The standbys of all regions
     * decide together, because two regions could otherwise each be promoted. A region with voters
     * can be promoted too, as when a promoted cluster has lost its source. Its voters then decide
     * alone. They share no majority with the standbys, so that does not exclude a promotion of
     * another region. */
    return member != NULL && member->name[0] != 0 &&
           (sr_region_has_voters(membership, region) ? member->voter : member->standby);
}

size_t sr_count_acceptors(const Strongroom__Membership *membership, const char *region,
                          const struct sr_statuses *responding)
{
    size_t count = 0;
    for (size_t i = 0; i < membership->n_members; i++) {
        const Strongroom__MemberInfo *member = membership->members[i];
        /* A member that still has its join token, and has published no feature level, is not known
         * to have started. Unless it responds, it would only make a majority harder to reach. If it
         * responds, it must be in the total, because its status counts toward the majority. If an
         * omitted member has started after all, partitioned groups can disagree on the total, and
         * each promote a successor. Decision 0138 accepts that risk. */
        count += sr_is_acceptor(membership, region, member->id) &&
                 (member->feature_level > 0 || member->token_hash.len == 0 ||
                  sr_statuses_find(responding, member->id) != NULL);
    }
    return count;
}

/* ---- Rounds ---- */

/* Returns the acceptors that have completed the first phase: they have stored @decision as the
 * proposal of @round, and reject earlier rounds. Two operators can use the same round, so the
 * decision is compared too. */
struct sr_statuses sr_statuses_proposing(const struct sr_statuses *statuses, uint64_t round,
                                         const Strongroom__Promotion *decision)
{
    struct sr_statuses found = {0};
    for (size_t i = 0; i < statuses->count; i++) {
        const sr_failover_status *status = statuses->of[i];
        if (status->round == round && sr_decision_equals(status->proposal, decision)) {
            found.of[found.count++] = status;
        }
    }
    return found;
}

/* Returns those that have completed the second phase. Only a majority within one round makes a
 * decision final. */
struct sr_statuses sr_statuses_accepting(const struct sr_statuses *statuses, uint64_t round,
                                         const Strongroom__Promotion *decision)
{
    struct sr_statuses found = {0};
    for (size_t i = 0; i < statuses->count; i++) {
        const sr_failover_status *status = statuses->of[i];
        if (status->accepted_round == round && sr_decision_equals(status->accepted, decision)) {
            found.of[found.count++] = status;
        }
    }
    return found;
}

/* This is the rule of Paxos: a majority may have accepted the value of the highest round, so a
 * proposer must continue with that one. It is NULL if nothing was accepted, or if that round was a
 * cancellation. */
const Strongroom__Promotion *sr_latest_accepted(const struct sr_statuses *statuses)
{
    const Strongroom__Promotion *latest = NULL;
    uint64_t round = 0;
    for (size_t i = 0; i < statuses->count; i++) {
        if (statuses->of[i]->accepted_round > round) {
            round = statuses->of[i]->accepted_round;
            latest = statuses->of[i]->accepted;
        }
    }
    return latest;
}

/* ---- The source ---- */

static struct sr_position position_of(const sr_failover_status *status)
{
    return (struct sr_position){status->term, status->last_index, status->last_term,
                                status->applied_index, status->applied_term};
}

static bool contains_all(const struct sr_statuses *voters, const struct sr_position *source)
{
    for (size_t i = 0; i < voters->count; i++) {
        struct sr_position member = position_of(voters->of[i]);
        if (!sr_position_contains(source, &member)) {
            return false;
        }
    }
    return true;
}

/* The most up-to-date log loses the fewest writes. But it can lack an entry that another voter has
 * applied and cannot undo (Raft thesis, figure 3.7), so only logs that contain all applied entries
 * are candidates. The member that has applied the most is one, whatever else the statuses claim. So
 * the assertion fails only for an empty list, and sr_promotion_is_valid rejects a decision without
 * voters. */
const sr_failover_status *sr_choose_source(const struct sr_statuses *voters)
{
    const sr_failover_status *source = NULL;
    struct sr_position best = {0};
    for (size_t i = 0; i < voters->count; i++) {
        struct sr_position position = position_of(voters->of[i]);
        if ((source == NULL || sr_position_is_ahead(&position, &best)) &&
            contains_all(voters, &position)) {
            best = position;
            source = voters->of[i];
        }
    }
    sr_check(source != NULL);
    return source;
}

void sr_decision_set_source(Strongroom__Promotion *decision, const sr_failover_status *source)
{
    decision->from_cluster_id = source->header->cluster_id;
    decision->store_id = source->store_id;
    /* The cluster with the highest generation is current, and all lower ones stop. A restore takes
     * the next multiple of 100, so it wins against a promotion of the same cluster (decision
     * 0212). */
    decision->generation_number = source->generation_number + 1;
    decision->term = source->term + TERM_BUMP;
    decision->last_index = source->last_index;
    decision->last_term = source->last_term;
    /* Only applied entries are known to be committed. The new cluster keeps the rest of the log
     * too, because any of it may have been acknowledged. */
    decision->committed_index = source->applied_index;
    /* The histories of the two clusters can differ after these, so the export of lost writes and
     * audit entries needs them. */
    decision->committed_revision = source->revision;
    decision->committed_audit_entry = source->audit_entry;
}

/* Whether @decision follows from the statuses of its voters. Each voter needs a status, or it might
 * have applied entries that the source lacks. The voters must be distinct, because the list becomes
 * the new cluster's Raft configuration. */
bool sr_decision_fits(const Strongroom__Promotion *decision, const struct sr_statuses *statuses)
{
    struct sr_statuses voters = {0};
    for (size_t i = 0; i < decision->n_voters; i++) {
        const sr_failover_status *voter = sr_statuses_find(statuses, decision->voters[i]);
        if (voter == NULL || sr_statuses_find(&voters, decision->voters[i]) != NULL) {
            return false;
        }
        voters.of[voters.count++] = voter;
    }
    /* A decision lists its source first, and the first of equal logs is chosen. So any of several
     * equally advanced standbys is valid. The comparison also rejects an outdated position. */
    const sr_failover_status *source = sr_choose_source(&voters);
    Strongroom__Promotion expected = *decision;
    sr_decision_set_source(&expected, source);
    return source == voters.of[0] && sr_decision_equals(&expected, decision);
}

/* A running cluster keeps storing heartbeats at its backup targets. The last one of a lost region
 * is still recent for a while, so a heartbeat counts only if it is later than the last contact of
 * any standby with a leader. Such a heartbeat shows that only the link is lost, so a promotion
 * would stop a cluster that still serves. */
const sr_failover_status *sr_find_recent_heartbeat(const struct sr_statuses *statuses)
{
    const Strongroom__Promotion *decided = sr_latest_accepted(statuses);
    uint64_t contact_ms = 0;
    for (size_t i = 0; i < statuses->count; i++) {
        contact_ms =
            statuses->of[i]->contact_ms > contact_ms ? statuses->of[i]->contact_ms : contact_ms;
    }
    for (size_t i = 0; i < statuses->count; i++) {
        const sr_failover_status *status = statuses->of[i];
        struct sr_heartbeat heartbeat = {.time_ms = status->heartbeat_ms,
                                         .timeout_ms = status->heartbeat_timeout_ms};
        /* The heartbeats of the decided cluster must not keep a rerun from finishing it. */
        if ((decided == NULL || decided->cluster_id != status->heartbeat_cluster_id) &&
            sr_heartbeat_is_recent(&heartbeat, contact_ms, status->time_ms)) {
            return status;
        }
    }
    return NULL;
}
