/* SPDX-License-Identifier: Apache-2.0
 *
 * Counts acceptors, and chooses the source of a promotion.
 */
#include "node/failover/quorum.h"

#include <string.h>

#include "base/check.h"
#include "node/failover/position.h"
#include "storage/backup/takeover/heartbeat.h"
#include "storage/state/cluster/cluster_command.h"

/* Far more elections than the predecessor can hold before it is fenced. */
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
    return member != NULL && member->name[0] != 0 &&
           (sr_region_has_voters(membership, region) ? member->voter : member->standby);
}

size_t sr_count_acceptors(const Strongroom__Membership *membership, const char *region,
                          const struct sr_statuses *responding)
{
    size_t count = 0;
    for (size_t i = 0; i < membership->n_members; i++) {
        const Strongroom__MemberInfo *member = membership->members[i];
        count += sr_is_acceptor(membership, region, member->id) &&
                 (member->feature_level > 0 || member->token_hash.len == 0 ||
                  sr_statuses_find(responding, member->id) != NULL);
    }
    return count;
}

/* ---- Rounds ---- */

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

/* The member that has applied the most contains all others, so there always is a source. */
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
    decision->generation_number = source->generation_number + 1;
    decision->term = source->term + TERM_BUMP;
    decision->last_index = source->last_index;
    decision->last_term = source->last_term;
    decision->committed_index = source->applied_index;
    decision->committed_revision = source->revision;
    decision->committed_audit_entry = source->audit_entry;
}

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
    const sr_failover_status *source = sr_choose_source(&voters);
    Strongroom__Promotion expected = *decision;
    sr_decision_set_source(&expected, source);
    return source == voters.of[0] && sr_decision_equals(&expected, decision);
}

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
        if ((decided == NULL || decided->cluster_id != status->heartbeat_cluster_id) &&
            sr_heartbeat_is_recent(&heartbeat, contact_ms, status->time_ms)) {
            return status;
        }
    }
    return NULL;
}
