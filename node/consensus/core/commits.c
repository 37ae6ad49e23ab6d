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

/* This is below the shortest tick that can be configured, 5 ms, so that the leader still gets a
 * response in each tick. It needs those to know that the follower is alive. */
#define DUPLICATE_WINDOW_MS 4

/* The highest awaited index suffices: until @peer knows of its commit, every advance of the commit
 * index is sent, which covers the clients that wait for lower ones. */
void sr_core_commits_await(struct sr_core_peer *peer, uint64_t index)
{
    peer->awaited = index > peer->awaited ? index : peer->awaited;
}

/* Estimates the commit index that @peer reaches when it receives @commit. Its hint is the last
 * index in its latest response. Before the first response, nothing is known to match. After a
 * rejection, the logs may differ at the hint. That is safe, because the follower checks the
 * previous index and term of a notification, as of any AppendEntries. */
static uint64_t follower_commit(const struct sr_core_peer *peer, uint64_t commit)
{
    uint64_t last = peer->hinted ? peer->hint : 0;
    return commit < last ? commit : last;
}

bool sr_core_commits_should_send(const struct sr_core *core, struct sr_core_peer *peer,
                                 const struct raft_append_entries *append)
{
    /* Empty messages within a tick are the heartbeats, which prevent elections. The first message
     * of a term is sent too, so that the follower learns of the new leader without waiting for a
     * tick. */
    if (append->n_entries == 0 && !core->ticking && peer->notified_term == append->term) {
        return false;
    }
    peer->notified_term = append->term;
    /* This message carries the commit index, so send_commit need not send it again. */
    peer->notified_commit = follower_commit(peer, append->leader_commit);
    return true;
}

bool sr_core_commits_should_respond(const struct sr_core *core, struct sr_core_peer *peer,
                                    const struct raft_append_entries_result *result)
{
    /* The leader needs each rejection to find where the logs match. */
    if (result->rejected != 0) {
        return true;
    }
    /* was_commit_only means that the leader's message had no entries, and only advanced the commit
     * index. Repeating the last acknowledgment would show the leader nothing, and add a message to
     * each commit. */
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
    /* If later entries exist and no client is waiting, later messages carry the commit index. An
     * extra message for each entry would only add load. */
    bool is_needed = peer->awaited > peer->notified_commit || index == raft_last_index(&core->raft);
    /* Term 0 means that the entry is no longer in memory, so no valid message can start after
     * it. */
    if (!peer->up || !is_needed || index <= peer->notified_commit || term == 0) {
        return;
    }
    struct raft_append_entries notice = {.term = raft_current_term(&core->raft),
                                         .prev_log_index = index,
                                         .prev_log_term = term,
                                         .leader_commit = commit};
    sr_core_encode_append(core, peer, &notice);
    /* A lost notification is not repeated, because the next heartbeat carries the commit index
     * too. */
    peer->notified_commit = index;
}

void sr_core_commits_step(struct sr_core *core)
{
    for (size_t i = 0; i < core->peer_count && sr_core_is_leader(core); i++) {
        send_commit(core, &core->peers[i], raft_commit_index(&core->raft));
    }
}
