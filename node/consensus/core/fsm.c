/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements raft_fsm, which passes committed entries from libraft to the state machine.
 *
 *   libraft ─apply─► held until the entry is durable in the local log ─► env.apply
 *
 * A follower may learn that an entry is committed before it has persisted the entry. So may the
 * leader, which writes in parallel with its followers (Raft thesis, section 10.2.1). If the state
 * became durable first, a crash could leave it ahead of the log, which at startup would look like
 * lost log entries. Only locally durable entries are therefore applied.
 *
 * libraft omits configurations and *barriers* (the empty entries that it may append after an
 * election), leaving gaps in the indexes. These entries are applied too, because readers wait for
 * their index and the state must record the configuration at every index.
 *
 * The invariant is that env.apply receives every index after the snapshot from which the node
 * started, once and in order. applies.seen is the last index that was passed on or held.
 */
#include <string.h>

#include "base/alloc.h"
#include "node/consensus/core/internal.h"
#include "proto/batch.h"

/* The guard is always enabled in a node. Tests disable it to show that the wait is needed. */
static bool can_apply(const struct sr_core *core, uint64_t index)
{
    return index <= core->persisted || !sr_core_guard_enabled(core, SR_GUARD_APPLY_PERSISTED);
}

static void apply_or_hold(struct sr_core *core, uint64_t index, uint32_t type, const uint8_t *data,
                          size_t size)
{
    struct sr_core_applies *applies = &core->applies;
    uint64_t term = sr_core_term_of(core, index);
    /* libraft drops only applied entries from memory, so it still knows the term. A held entry
     * stores it, and does not depend on libraft's memory. */
    sr_check(term != 0);
    /* Even a durable entry must not overtake the held ones. */
    if (applies->head == NULL && can_apply(core, index)) {
        core->env.apply(core->env.arg, index, term, type, data, size);
        return;
    }
    /* libraft's buffer is valid only during its callback, so the entry is copied. */
    struct sr_core_held *held = sr_alloc(sizeof(*held) + size);
    held->next = NULL;
    held->index = index;
    held->term = term;
    held->type = type;
    held->size = size;
    if (size > 0) {
        memcpy(held->data, data, size);
    }
    if (applies->tail == NULL) {
        applies->head = held;
    } else {
        applies->tail->next = held;
    }
    applies->tail = held;
    applies->entries++;
    applies->bytes += size;
}

static void apply_command(struct sr_core *core, uint64_t index, const uint8_t *data, size_t size)
{
    sr_check(index == core->applies.seen + 1);
    core->applies.seen = index;
    /* Use the log's term, not the one in the payload, which Raft does not check. The term decides
     * whether commands are proposed again. */
    uint64_t term = sr_core_term_of(core, index);
    apply_or_hold(core, index, RAFT_COMMAND, data, size);
    /* The commit decides the outcome of batches of commands, even while the entry is held. They are
     * matched by index first, and the remaining ones, such as a forwarded batch whose reply was
     * lost, by term and content. */
    sr_core_batches_applied(core, index, term);
    sr_core_unknown_outcome_applied(core, term, data, size);
}

/* Applies the entries up to @up_to that libraft has omitted. The core has a copy of each
 * configuration, so any other is a barrier. */
static void apply_gap(struct sr_core *core, uint64_t up_to)
{
    while (core->applies.seen < up_to) {
        uint64_t index = ++core->applies.seen;
        struct sr_buf change = {0};
        if (sr_core_changes_take(core, index, &change)) {
            apply_or_hold(core, index, RAFT_CHANGE, change.data, change.size);
            sr_buf_close(&change);
        } else {
            apply_or_hold(core, index, RAFT_BARRIER, NULL, 0);
        }
        /* A batch that expected this index was replaced. Term 0 matches no batch, so it is
         * requeued. */
        sr_core_batches_applied(core, index, 0);
    }
}

static int fsm_apply(struct raft_fsm *fsm, const struct raft_buffer *buf, void **result)
{
    struct sr_core *core = fsm->data;
    /* libraft does not pass the index, but advances last_applied only after this callback. */
    uint64_t index = raft_last_applied(&core->raft) + 1;
    /* The entry may be applied later, so the state machine posts the results to the clients
     * itself. */
    *result = NULL;
    apply_gap(core, index - 1);
    apply_command(core, index, buf->base, buf->len);
    return 0;
}

void sr_core_applies_drain(struct sr_core *core)
{
    struct sr_core_applies *applies = &core->applies;
    /* No callback reveals a gap at the end of the log. A read that waits for such an index would
     * otherwise wait until the next command. */
    apply_gap(core, raft_last_applied(&core->raft));
    while (applies->head != NULL && can_apply(core, applies->head->index)) {
        struct sr_core_held *held = applies->head;
        applies->head = held->next;
        if (applies->head == NULL) {
            applies->tail = NULL;
        }
        applies->entries--;
        applies->bytes -= held->size;
        /* The held entries are consecutive. */
        sr_check(held->index + applies->entries == applies->seen);
        core->env.apply(core->env.arg, held->index, held->term, held->type,
                        held->type == RAFT_BARRIER ? NULL : held->data, held->size);
        sr_free(held);
    }
}

/* Held entries are dropped, because they may not be durable here. They are committed, so after a
 * restart, this node gets them again from its log or from the leader. */
void sr_core_applies_close(struct sr_core *core)
{
    while (core->applies.head != NULL) {
        struct sr_core_held *held = core->applies.head;
        core->applies.head = held->next;
        sr_free(held);
    }
    core->applies.tail = NULL;
}

/* Held entries count too, because they accumulate in memory while the local disk is slow. */
void sr_core_backlog(const struct sr_core *core, size_t *ret_entries, size_t *ret_bytes)
{
    core->env.apply_backlog(core->env.arg, ret_entries, ret_bytes);
    *ret_entries += core->applies.entries;
    *ret_bytes += core->applies.bytes;
}

/* Gives libraft a snapshot that contains only an index. Unlike an error from apply, an error from
 * this callback is safe: libraft tries again after a later event. No copy of the state is needed,
 * because the database is on disk (Raft thesis, section 5.2). */
static int fsm_snapshot(struct raft_fsm *fsm, struct raft_buffer *bufs[], unsigned *n_bufs)
{
    struct sr_core *core = fsm->data;
    /* libraft also proposes snapshots at a commit index that has decreased, or with an outdated
     * configuration. A restart would begin from that wrong position or those wrong members. */
    if (!sr_core_snapshots_wanted(core)) {
        return RAFT_BUSY;
    }
    struct raft_buffer *buf = sr_zalloc(sizeof(*buf));
    buf->len = 8;
    buf->base = sr_alloc(buf->len);
    sr_put_u64(buf->base, core->raft.commit_index);
    *bufs = buf;
    *n_bufs = 1;
    return 0;
}

/* Called only by raft_start, with the metadata that boot.c has checked against the state. */
static int fsm_restore(struct raft_fsm *fsm, struct raft_buffer *buf)
{
    struct sr_core *core = fsm->data;
    /* libraft replays from the snapshot. The state may be further ahead, and skips what it has. */
    core->applies.seen = core->snapshots.index;
    /* After a successful restore, the buffer belongs to the state machine. */
    sr_free(buf->base);
    return 0;
}

void sr_core_fsm_init(struct sr_core *core)
{
    /* Later versions only add callbacks to finalize a snapshot or to take it asynchronously, which
     * one without state does not need. */
    core->fsm = (struct raft_fsm){
        .version = 1,
        .data = core,
        .apply = fsm_apply,
        .snapshot = fsm_snapshot,
        .restore = fsm_restore,
    };
}
