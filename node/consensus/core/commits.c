/* SPDX-License-Identifier: Apache-2.0
 *
 * Sends the commit index to a follower immediately if one of its clients is waiting for the entry,
 * or if no later entry is in flight to carry it. Otherwise its watchers would be delayed.
 *
 * A follower responds to a write or read once it has applied the entry, and applies only entries
 * that it knows to be committed. libraft sends the commit index only with the next entry or
 * heartbeat, which can delay a single client by a full tick. The leader therefore sends an extra,
 * empty AppendEntries. Its previous index is the last committed entry that the follower has
 * acknowledged, because the follower advances its commit index no further than that.
 *
 * libraft also replies to most results with an empty message, before it has updated its commit
 * index. Those are suppressed outside a tick. So is a follower's response to a commit notification,
 * if it duplicates one just sent.
 */
#include "node/consensus/core/internal.h"

#define DUPLICATE_WINDOW_MS 4 /* shorter than any tick */

void sr_core_commits_await(struct sr_core_peer *peer, uint64_t index)
{
    peer->awaited = index > peer->awaited ? index : peer->awaited;
}

/* The commit index that @peer reaches when it receives @commit. */
static uint64_t follower_commit(const struct sr_core_peer *peer, uint64_t commit)
{
    uint64_t last = peer->hinted ? peer->hint : 0;
    return commit < last ? commit : last;
}

bool sr_core_commits_should_send(const struct sr_core *core, struct sr_core_peer *peer,
                                 const struct raft_append_entries *append)
{
    if (append->n_entries == 0 && !core->ticking && peer->notified_term == append->term) {
        return false;
    }
    peer->notified_term = append->term;
    peer->notified_commit = follower_commit(peer, append->leader_commit);
    return true;
}

bool sr_core_commits_should_respond(const struct sr_core *core, struct sr_core_peer *peer,
                                    const struct raft_append_entries_result *result)
{
    if (result->rejected != 0) {
        return true;
    }
    if (peer->was_commit_only && result->term == peer->accepted_term &&
        result->last_log_index == peer->accepted_index &&
        core->now_ms - peer->accepted_ms < DUPLICATE_WINDOW_MS) {
        return false;
    }
    peer->accepted_term = result->term;
    peer->accepted_index = result->last_log_index;
    peer->accepted_ms = core->now_ms;
    return true;
}

static void send_commit(struct sr_core *core, struct sr_core_peer *peer, uint64_t commit)
{
    uint64_t index = follower_commit(peer, commit);
    uint64_t term = sr_core_term_of(core, index);
    bool is_needed = peer->awaited > peer->notified_commit || index == raft_last_index(&core->raft);
    if (!peer->up || !is_needed || index <= peer->notified_commit || term == 0) {
        return;
    }
    struct raft_append_entries notice = {.term = raft_current_term(&core->raft),
                                         .prev_log_index = index,
                                         .prev_log_term = term,
                                         .leader_commit = commit};
    sr_core_encode_append(core, peer, &notice);
    peer->notified_commit = index;
}

void sr_core_commits_step(struct sr_core *core)
{
    for (size_t i = 0; i < core->peer_count && sr_core_is_leader(core); i++) {
        send_commit(core, &core->peers[i], raft_commit_index(&core->raft));
    }
}
