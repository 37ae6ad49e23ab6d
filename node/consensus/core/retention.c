/* SPDX-License-Identifier: Apache-2.0
 *
 * Holds the leader's log for a follower that is receiving a snapshot, which is a copy of the entire
 * state. The transfer takes long, and writes continue. If the leader released (deleted) its old
 * entries as usual, the follower would need another snapshot as soon as it had installed the first,
 * and might never catch up.
 *
 *   entry not in the log ─► SnapshotNeeded, sent every second ─► follower installs a snapshot
 *     the log is held from the local durable index                 │
 *         │                                                        ▼
 *         ├── stalled or too large: aborted, start over        catches up from the snapshot index
 *         └── follower reaches the in-memory log: done ◄───────────┘
 *
 * The follower fetches the snapshot from this node after the hold starts, so there is no gap
 * between the snapshot and the held log. The hold is ended when this node stops leading; the next
 * leader determines for itself what a follower needs. It may have released the entries after the
 * snapshot, so the cluster avoids changing its leader meanwhile (decision 0450).
 *
 * A hold is limited, because it uses disk space, and blocks the early removal of entries, on which
 * the destruction of a key waits. Its limits grow with the snapshot. With fixed ones, a follower
 * would start over forever once the state had reached a certain size.
 */
#include <inttypes.h>

#include "base/log.h"
#include "node/consensus/core/internal.h"
#include "node/peer/frame.h"

/* The notification is repeated, because it can be lost, and the follower's transfer can fail. */
#define NOTIFY_INTERVAL_MS 1000

/* Returns the size that any hold may have: a multiple of the normal retention, without overflow.
 * The minimum lets a transfer finish even if that retention is small. */
static uint64_t base_bytes(const struct sr_core *core)
{
    uint64_t keep = core->options.log_retention_bytes;
    /* Only the simulator sets this, so that it can reach the limit with a small log. */
    if (core->options.snapshot_hold_bytes != 0) {
        return core->options.snapshot_hold_bytes;
    }
    if (keep < SR_RETENTION_BYTES_MIN / SR_RETENTION_FACTOR) {
        return SR_RETENTION_BYTES_MIN;
    }
    return keep > UINT64_MAX / SR_RETENTION_FACTOR ? UINT64_MAX : keep * SR_RETENTION_FACTOR;
}

static void send_snapshot_needed(struct sr_core *core, struct sr_core_peer *peer)
{
    Strongroom__SnapshotNeeded message = STRONGROOM__SNAPSHOT_NEEDED__INIT;
    message.term = raft_current_term(&core->raft);
    message.index = peer->retention.needs;
    Strongroom__Envelope envelope = SR_ENVELOPE(SNAPSHOT_NEEDED, snapshot_needed, &message);
    sr_core_send(core, peer, &envelope, NULL, 0);
    peer->retention.notified_ms = core->now_ms;
}

void sr_core_retention_start(struct sr_core *core, struct sr_core_peer *peer, uint64_t needs)
{
    struct sr_core_retention *retention = &peer->retention;
    /* An existing hold keeps its index, which a running transfer may need, and its progress. */
    if (retention->index == 0) {
        uint64_t durable = core->env.durable_index(core->env.arg);
        /* Any snapshot from now on includes the durable index. Index 0 would mean "no hold". */
        retention->index = durable == 0 ? 1 : durable;
        retention->advanced_ms = retention->responded_ms = core->now_ms;
        sr_count(&core->metrics->followers_beyond_log, 1);
        sr_log(SR_LOG_WARN, "consensus", "follower needs a snapshot; holding the Raft log for it",
               "member=%016" PRIx64 " needs_index=%" PRIu64 " held_from=%" PRIu64, peer->id, needs,
               retention->index);
    }
    retention->needs = needs;
    send_snapshot_needed(core, peer);
}

static void end_retention(struct sr_core_peer *peer)
{
    peer->retention = (struct sr_core_retention){0};
}

/* A transfer that starts again advances only when it passes the earlier ones, or one that always
 * fails would never end the hold. */
void sr_core_retention_sent(struct sr_core *core, struct sr_core_peer *peer, uint64_t bytes,
                            bool is_complete)
{
    struct sr_core_retention *retention = &peer->retention;
    if (retention->index == 0) {
        return;
    }
    retention->is_sent = is_complete;
    if (bytes > retention->sent_bytes) {
        retention->sent_bytes = bytes;
        retention->advanced_ms = core->now_ms;
    }
}

/* Notes that the follower responds, and that its log matches up to @match. */
static void note_progress(struct sr_core *core, struct sr_core_peer *peer, uint64_t match)
{
    struct sr_core_retention *retention = &peer->retention;
    if (sr_core_is_responsive(core, peer->id)) {
        retention->responded_ms = core->now_ms;
    }
    if (match > retention->index) {
        retention->index = match;
        retention->advanced_ms = core->now_ms;
    }
}

/* The log may grow as large as the snapshot. Beyond that, writes are faster than the transfer, and
 * the follower would never catch up. But that much disk space is not reserved for it. */
static bool is_too_large(const struct sr_core *core, const struct sr_core_retention *retention,
                         uint64_t bytes)
{
    return bytes > base_bytes(core) && (bytes > retention->sent_bytes || core->is_space_low);
}

/* The follower reports nothing while it verifies and indexes the snapshot, which takes time in
 * proportion to its size. It gets that time only while it responds. */
static bool is_stalled(const struct sr_core *core, const struct sr_core_retention *retention)
{
    uint64_t install_ms = retention->sent_bytes / (uint64_t)SR_SNAPSHOT_RATE_MIN * 1000;
    return core->now_ms - retention->responded_ms > SR_SNAPSHOT_PIN_MS_MAX ||
           core->now_ms - retention->advanced_ms > SR_SNAPSHOT_PIN_MS_MAX + install_ms;
}

static void abort_if_over_limit(struct sr_core *core, struct sr_core_peer *peer)
{
    const struct sr_core_retention *retention = &peer->retention;
    uint64_t bytes = sr_log_samples_bytes_after(&core->samples, retention->index);
    if (!is_too_large(core, retention, bytes) && !is_stalled(core, retention)) {
        return;
    }
    sr_count(&core->metrics->log_holds_aborted, 1);
    sr_log(SR_LOG_ERROR, "consensus",
           "follower did not catch up within the limits; releasing the Raft log held for it",
           "member=%016" PRIx64 " held_bytes=%" PRIu64 " sent_bytes=%" PRIu64
           " stalled_ms=%" PRIu64,
           peer->id, bytes, retention->sent_bytes, core->now_ms - retention->advanced_ms);
    end_retention(peer);
    peer->has_lost_hold = true;
    if (peer->catch_up.state == SR_CATCH_UP_SNAPSHOT) {
        /* A follower that still lacks the entries makes this fetch fail, which starts a new hold at
         * a later index. */
        peer->catch_up.state = SR_CATCH_UP_WANTED;
        peer->catch_up.next = peer->hint + 1;
    }
}

/* Whether libraft can continue after entry @match, for which it must know that entry's term. A
 * follower with an empty log needs entry 1 instead. */
static bool is_in_memory(const struct sr_core *core, uint64_t match)
{
    return sr_core_term_of(core, match == 0 ? 1 : match) != 0;
}

/* Repeats the notification. The follower ignores one for an entry that was in flight and has
 * arrived, and the leader would then wait for a snapshot that is never fetched. So if the
 * follower's last reported index (its hint) reaches that entry, this tries to continue from there.
 * A conflict at that index leads to another notification. */
static void repeat_notification(struct sr_core *core, struct sr_core_peer *peer)
{
    send_snapshot_needed(core, peer);
    if (peer->hint >= peer->retention.needs) {
        peer->catch_up.state = SR_CATCH_UP_WANTED;
        peer->catch_up.next = peer->hint + 1;
    }
}

static void update_retention(struct sr_core *core, struct sr_core_peer *peer)
{
    raft_index match = 0;
    /* The hold outlasts the transfer, because the follower then still needs the entries that were
     * written during it. If the follower has lost entries that it acknowledged, its match index
     * still includes them, and would end the hold before the transfer begins. */
    bool has_match = peer->lost == 0 && raft_match_index(&core->raft, peer->id, &match) == 0;
    if (has_match && is_in_memory(core, match)) {
        sr_log(SR_LOG_INFO, "consensus", "follower caught up after a snapshot",
               "member=%016" PRIx64 " index=%" PRIu64, peer->id, (uint64_t)match);
        sr_core_catch_up_stop(peer);
        end_retention(peer);
        return;
    }
    /* In the other states, the leader is trying to continue from its log, and a notification could
     * start a needless transfer. */
    if (peer->catch_up.state == SR_CATCH_UP_SNAPSHOT &&
        core->now_ms - peer->retention.notified_ms >= NOTIFY_INTERVAL_MS) {
        repeat_notification(core, peer);
    }
    note_progress(core, peer, has_match ? match : 0);
    abort_if_over_limit(core, peer);
}

void sr_core_retention_step(struct sr_core *core)
{
    for (size_t i = 0; i < core->peer_count; i++) {
        if (core->peers[i].retention.index == 0) {
            continue;
        }
        if (sr_core_is_leader(core)) {
            update_retention(core, &core->peers[i]);
        } else {
            end_retention(&core->peers[i]);
        }
    }
}

/* Lowers @index, the last entry to release, so that all holds are respected. The entry at which a
 * hold starts stays although the snapshot includes it, because its term is needed to send the next
 * one. */
uint64_t sr_core_retention_limit(const struct sr_core *core, uint64_t index)
{
    for (size_t i = 0; i < core->peer_count; i++) {
        uint64_t held = core->peers[i].retention.index;
        if (held != 0 && held - 1 < index) {
            index = held - 1;
        }
    }
    return index;
}

/* ---- on the follower ---- */

void sr_core_snapshot_needed(struct sr_core *core, const struct sr_core_peer *peer,
                             const Strongroom__SnapshotNeeded *message)
{
    /* Installing a snapshot restarts the node, so only the current leader may cause that. An entry
     * that is committed here has arrived in the meantime, and needs no snapshot. Merely having an
     * entry at that index is not enough, because an uncommitted one may differ from the
     * leader's. */
    if (message->term == raft_current_term(&core->raft) && core->leader == peer->id &&
        !sr_core_is_leader(core) && message->index > core->applies.seen) {
        core->env.snapshot_needed(core->env.arg, peer->id);
    }
}
