/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps a standby from acting as a voter (decision 0140). Raft follows any member with a higher
 * term, because this node may have missed the entry that made it a voter. For a standby, another
 * member must confirm that. Each lists its voters in RollbackCheck.
 *
 * A *standby* is a learner in another region, whose site is often less protected. Without these
 * limits, one compromised standby could claim leadership and write the log. Standbys cannot simply
 * be ignored, because a switchover makes them voters. RollbackCheck is the report that all members
 * exchange every second.
 *
 * Messages are only dropped, which never affects Raft's safety.
 */
#include <inttypes.h>

#include "base/log.h"
#include "node/consensus/core/internal.h"

/* An honest standby has a higher term only after its demotion, or a rollback of the voters. Its
 * term must then be adopted, or it would reject the leader forever. But each higher term deposes
 * the leader, so the size and the rate of such steps are limited. The limit on the size keeps a
 * standby from exhausting the terms. A standby that is further ahead stays ignored. */
#define TERM_JUMP_MAX 1024
#define TERM_PAUSE_MS 60000
/* A leader sends on every tick, which would flood the log with warnings. */
#define WARNING_PAUSE_MS 10000

static bool lists_voter(const struct sr_core_peer *peer, uint64_t member)
{
    for (size_t i = 0; i < peer->rollback.voter_count; i++) {
        if (peer->rollback.voters[i] == member) {
            return true;
        }
    }
    return false;
}

/* Whether this node's own log, membership, or leader shows that @member is not a standby. */
static bool is_primary(const struct sr_core *core, uint64_t member)
{
    const struct sr_core_member *desired = sr_core_desired(core, member);
    const struct raft_configuration *committed = &core->raft.configuration_committed;
    /* A voter whose demotion is not committed may still be needed in an election. */
    for (unsigned i = 0; i < committed->n; i++) {
        if (committed->servers[i].id == member && committed->servers[i].role == RAFT_VOTER) {
            return true;
        }
    }
    /* The current leader has already passed these limits. It stays accepted even if the link to the
     * member that confirmed it fails, which discards that member's report. */
    return (desired != NULL && !desired->standby) || sr_core_is_voter(core, member) ||
           member == core->leader;
}

/* This node does not count, because the limits protect it only from its peers. */
static bool has_other_standbys(const struct sr_core *core)
{
    for (size_t i = 0; i < core->members.desired_count; i++) {
        const struct sr_core_member *member = &core->members.desired[i];
        if (member->standby && member->id != core->options.self) {
            return true;
        }
    }
    return false;
}

/* A member that is not among the desired members may be known only from a peer's hint. It may be a
 * standby's invention, so it is treated as a standby, and confirms nothing. */
bool sr_core_is_standby(const struct sr_core *core, uint64_t member)
{
    /* Without standbys, plain Raft applies. The same holds while this log lacks the promotion that
     * made standbys the voters of this cluster, because its roles are then those of the old
     * cluster. */
    if (!has_other_standbys(core) || is_primary(core, member) || !sr_core_has_promotion(core)) {
        return false;
    }
    unsigned standbys = 0;
    for (size_t i = 0; i < core->peer_count; i++) {
        const struct sr_core_peer *peer = &core->peers[i];
        if (lists_voter(peer, member)) {
            if (is_primary(core, peer->id)) {
                return false;
            }
            standbys += sr_core_desired(core, peer->id) != NULL;
        }
    }
    /* After a switchover, only former standbys may be reachable. Two of them suffice, one of which
     * may be @member itself, so a single one cannot confirm its own claim. */
    return standbys < 2;
}

/* Whether a message with @term from the standby @peer may be processed. A term that is not higher
 * deposes no leader. Admitting a higher one starts the pause, so call this only if the term is then
 * adopted. Each peer has its own pause, so that a faulty standby cannot use up an honest one's
 * allowance. */
bool sr_core_standby_admits_term(struct sr_core *core, struct sr_core_peer *peer, uint64_t term)
{
    uint64_t own = raft_current_term(&core->raft);
    if (term <= own) {
        return true;
    }
    if (term - own > TERM_JUMP_MAX || core->now_ms < peer->next_term_ms) {
        return false;
    }
    peer->next_term_ms = core->now_ms + TERM_PAUSE_MS;
    return true;
}

bool sr_core_standby_admits(struct sr_core *core, struct sr_core_peer *peer,
                            const Strongroom__Envelope *envelope)
{
    switch (envelope->message_case) {
    /* The leader needs these responses to replicate to the standby, so only their term is
     * limited. */
    case STRONGROOM__ENVELOPE__MESSAGE_APPEND_ENTRIES_RESULT:
        return sr_core_standby_admits_term(core, peer, envelope->append_entries_result->term);
    case STRONGROOM__ENVELOPE__MESSAGE_APPEND_ENTRIES:
        /* An honest new leader repeats its entries, which pass once it is confirmed. Until then,
         * the warning shows the operator why this node does not follow it. */
        if (core->now_ms >= peer->next_warning_ms) {
            peer->next_warning_ms = core->now_ms + WARNING_PAUSE_MS;
            sr_log(SR_LOG_WARN, "consensus",
                   "ignoring a leader until another member confirms that it is a voter",
                   "member=%016" PRIx64, peer->id);
        }
        return false;
    case STRONGROOM__ENVELOPE__MESSAGE_PROGRESS:
    case STRONGROOM__ENVELOPE__MESSAGE_REQUEST_VOTE:
    case STRONGROOM__ENVELOPE__MESSAGE_REQUEST_VOTE_RESULT:
    case STRONGROOM__ENVELOPE__MESSAGE_TIMEOUT_NOW:
        /* Only a voter has reason to send these, and the last three can raise the term. Progress
         * would make this node record the standby as an active leader. */
        return false;
    default:
        /* A standby forwards its clients' calls, and sends reports. Their handlers apply their own
         * limits. */
        return true;
    }
}
