/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements raft_io, libraft's interface to disk, network, and clock. A failure of the disk or the
 * network is never returned to libraft, whose error paths free memory twice. A message that cannot
 * be sent is dropped. A failed write stops the node, and nothing more is written, sent, or
 * acknowledged before it exits.
 *
 * libraft calls truncate before every append, even if there is nothing to remove; only a call that
 * changes the log becomes an op. Appends complete in submission order, and never within the append
 * call.
 *
 * An *op* is a write that the environment performs on another thread, so that a slow disk does not
 * delay heartbeats. core->log_last is the end of the log once all ops are done, and core->persisted
 * is how much of that log is durable. Only entries up to there are applied. We do not use libraft's
 * own implementation, raft_uv, which encrypts neither its files nor its connections (decision
 * 0001).
 */
#include "base/alloc.h"
#include "node/consensus/core/internal.h"
#include "proto/batch.h"

static struct sr_core *core_of(const struct raft_io *io)
{
    return io->impl;
}

/* libraft requires this function, but the environment opens the log and the links itself. */
static int io_init(struct raft_io *io, raft_id id, const char *address)
{
    (void)io;
    (void)id;
    (void)address;
    return 0;
}

static int io_load(struct raft_io *io, raft_term *term, raft_id *voted_for,
                   struct raft_snapshot **snapshot, raft_index *start_index,
                   struct raft_entry *entries[], size_t *n_entries)
{
    struct sr_core *core = core_of(io);
    *term = core->term;
    *voted_for = core->voted_for;
    *snapshot = core->boot.snapshot;
    *start_index = core->boot.start_index;
    *entries = core->boot.entries;
    *n_entries = core->boot.count;
    /* libraft now owns what boot.c has loaded, so sr_core_boot_close must not free it. */
    core->boot = (struct sr_core_boot){0};
    return 0;
}

static int io_start(struct raft_io *io, unsigned msecs, raft_io_tick_cb tick, raft_io_recv_cb recv)
{
    /* This is libraft's heartbeat timeout, which core.c sets to 1 ms. The environment ticks at its
     * own, longer interval. */
    (void)msecs;
    core_of(io)->tick_cb = tick;
    core_of(io)->recv_cb = recv;
    return 0;
}

/* boot.c bootstraps the log, before there is a struct raft. The core calls neither raft_bootstrap
 * nor raft_recover, so this only fills the table. */
static int io_bootstrap(struct raft_io *io, const struct raft_configuration *conf)
{
    (void)io;
    (void)conf;
    return RAFT_CANTBOOTSTRAP;
}

/* Term and vote share one record. libraft has updated both before it calls set_term and set_vote,
 * so the first call writes both, and the second finds nothing to do. The loop blocks on the disk
 * here, because libraft responds to the candidate as soon as this returns. A vote that a crash
 * erased could be cast again (Raft thesis, section 3.8). */
int sr_core_write_vote(struct sr_core *core)
{
    uint64_t term = raft_current_term(&core->raft);
    uint64_t voted_for = raft_voted_for(&core->raft);
    if (core->failed || (term == core->term && voted_for == core->voted_for)) {
        return 0;
    }
    sr_check(term > core->term ||
             (term == core->term && core->voted_for == 0)); /* one vote per term */
    struct sr_err err;
    if (core->env.set_vote(core->env.arg, term, voted_for, &err) != SR_OK) {
        sr_err_prefix(&err, "failed to persist term %llu", (unsigned long long)term);
        sr_core_fail(core, &err);
        return 0;
    }
    core->term = term;
    core->voted_for = voted_for;
    return 0;
}

static int io_set_term(struct raft_io *io, raft_term term)
{
    (void)term;
    return sr_core_write_vote(core_of(io));
}

static int io_set_vote(struct raft_io *io, raft_id server_id)
{
    (void)server_id;
    return sr_core_write_vote(core_of(io));
}

static int io_send(struct raft_io *io, struct raft_io_send *request,
                   const struct raft_message *message, raft_io_send_cb cb)
{
    struct sr_core *core = core_of(io);
    struct sr_core_peer *peer = sr_core_peer(core, message->server_id);
    /* After a failure, the message could be a vote that was never stored. */
    if (peer != NULL && !core->failed) {
        /* libraft sends a snapshot as soon as a follower needs entries that are no longer in
         * memory. That snapshot has no state to install, because the state is in the database. */
        if (message->type == RAFT_INSTALL_SNAPSHOT) {
            sr_core_catch_up_wanted(core, peer); /* the on-disk log usually has the entries */
        } else {
            sr_core_encode(core, message);
        }
    }
    cb(request, 0); /* everything was copied; libraft resends lost messages */
    return 0;
}

static void submit(struct sr_core *core, struct sr_core_op *op)
{
    op->queued_ms = core->now_ms;
    if (core->ops_tail == NULL) {
        core->ops = op;
    } else {
        core->ops_tail->next = op;
    }
    core->ops_tail = op;
    /* After a failure, the op is only listed, so that io_close returns its entries to libraft. */
    if (!core->failed) {
        core->env.log_submit(core->env.arg, op);
    }
}

static int io_append(struct raft_io *io, struct raft_io_append *request,
                     const struct raft_entry entries[], unsigned n, raft_io_append_cb cb)
{
    struct sr_core *core = core_of(io);
    struct sr_core_op *op = sr_zalloc(sizeof(*op));
    op->kind = SR_CORE_APPEND;
    op->index = core->log_last + 1;
    op->last = core->log_last + n;
    /* No copy is needed, because libraft keeps the entries until @cb is called. */
    op->entries = entries;
    op->count = n;
    op->request = request;
    request->cb = cb;
    core->log_last = op->last;
    /* Every new entry passes through here, on the leader and on followers. So this records what
     * libraft does not provide: the process that led each term, the log's size, and copies of the
     * configurations. */
    for (unsigned i = 0; i < n; i++) {
        uint64_t run = sr_batch_run(entries[i].buf.base, entries[i].buf.len);
        sr_term_runs_add(&core->term_runs,
                         (struct sr_term_run){entries[i].term, run, op->index + i});
        sr_log_samples_add(&core->samples, entries[i].buf.len);
        if (entries[i].type == RAFT_CHANGE) {
            sr_core_changes_add(core, op->index + i, entries[i].buf.base, entries[i].buf.len);
        }
    }
    submit(core, op);
    return 0;
}

/* Returns before the disk is truncated. That is safe because ops run in order, so the replacing
 * entries are acknowledged only after the truncation is done. */
static int io_truncate(struct raft_io *io, raft_index index)
{
    struct sr_core *core = core_of(io);
    if (index > core->log_last) {
        return 0;
    }
    /* Truncated entries must not count as durable when their write completes. Their replacements
     * have the same indexes, and would be applied before they are on disk. */
    for (struct sr_core_op *op = core->ops; op != NULL; op = op->next) {
        op->last = op->last < index ? op->last : index - 1;
    }
    core->persisted = core->persisted < index ? core->persisted : index - 1;
    core->log_last = index - 1;
    sr_log_samples_truncate(&core->samples, index);
    sr_term_runs_truncate(&core->term_runs, index);
    sr_core_changes_truncate(core, index);
    struct sr_core_op *op = sr_zalloc(sizeof(*op));
    op->kind = SR_CORE_TRUNCATE;
    op->index = index;
    submit(core, op);
    return 0;
}

static struct sr_core_op *pop(struct sr_core *core)
{
    struct sr_core_op *op = core->ops;
    core->ops = op->next;
    if (core->ops == NULL) {
        core->ops_tail = NULL;
    }
    return op;
}

void sr_core_op_done(struct sr_core *core, struct sr_core_op *op)
{
    /* One index can describe the durable log only if ops complete in order. */
    sr_check(op == core->ops);
    pop(core);
    if (op->kind == SR_CORE_APPEND) {
        /* A truncated entry must never count as durable. */
        sr_check(op->last <= core->log_last);
        /* This precedes the callback, in which libraft may commit these entries and pass them on to
         * be applied. The time is refreshed because the callback can also send messages, whose
         * times are recorded. */
        core->persisted = core->persisted > op->last ? core->persisted : op->last;
        core->now_ms = core->env.now_ns(core->env.arg) / 1000000u;
        /* A success makes libraft count the entries as stored. A cancellation only releases
         * them. */
        op->request->cb(op->request, core->failed ? RAFT_CANCELED : 0);
    }
    sr_free(op);
}

/* A leader with a hung disk still sends heartbeats, so no follower would replace it. It uses this
 * to transfer its leadership. A write that waits for space is not a stall; space.c handles that
 * case. */
bool sr_core_log_is_stalled(const struct sr_core *core)
{
    return core->ops != NULL && !core->log_full &&
           core->now_ms - core->ops->queued_ms >= SR_DISK_STALL_TIMEOUT_MS;
}

static int io_snapshot_put(struct raft_io *io, unsigned trailing,
                           struct raft_io_snapshot_put *request,
                           const struct raft_snapshot *snapshot, raft_io_snapshot_put_cb cb)
{
    (void)trailing; /* snapshots.c releases the on-disk log by size */
    return sr_core_snapshots_put(core_of(io), snapshot, request, cb);
}

/* Returns an empty snapshot for libraft to send, since io_send never transmits snapshots. libraft
 * takes ownership of its parts, and expects exactly one buffer. Its size and contents do not
 * matter. */
static int io_snapshot_get(struct raft_io *io, struct raft_io_snapshot_get *request,
                           raft_io_snapshot_get_cb cb)
{
    struct sr_core *core = core_of(io);
    struct raft_snapshot *snapshot = sr_zalloc(sizeof(*snapshot));
    snapshot->index = core->raft.trail.snapshot.index;
    snapshot->term = core->raft.trail.snapshot.term;
    raft_configuration_init(&snapshot->configuration);
    snapshot->bufs = sr_zalloc(sizeof(*snapshot->bufs));
    snapshot->bufs[0].base = sr_zalloc(8);
    snapshot->bufs[0].len = 8;
    snapshot->n_bufs = 1;
    cb(request, snapshot, 0);
    return 0;
}

static raft_time io_time(struct raft_io *io)
{
    struct sr_core *core = core_of(io);
    /* The clock stands still during a tick. election.c has prepared that tick for core->now_ms, and
     * at a later time, the election timer could expire without that preparation. */
    return core->ticking ? core->now_ms : core->env.now_ns(core->env.arg) / 1000000u;
}

/* libraft randomizes its election timeout with this. The value comes from the environment, so that
 * the simulator can repeat a run. */
static int io_random(struct raft_io *io, int min, int max)
{
    struct sr_core *core = core_of(io);
    uint32_t range = (uint32_t)max - (uint32_t)min + 1;
    uint32_t random = core->env.random(core->env.arg);
    /* The range wraps to 0 if it spans all 32 bits. */
    return (int)((uint32_t)min + (range == 0 ? random : random % range));
}

/* The log writer has stopped. libraft frees a request only in its callback, so each pending one is
 * canceled. */
static void io_close(struct raft_io *io, raft_io_close_cb cb)
{
    struct sr_core *core = core_of(io);
    while (core->ops != NULL) {
        struct sr_core_op *op = pop(core);
        if (op->kind == SR_CORE_APPEND) {
            op->request->cb(op->request, RAFT_CANCELED);
        }
        sr_free(op);
    }
    sr_core_snapshots_close(core);
    cb(io);
}

void sr_core_io_init(struct sr_core *core)
{
    core->io = (struct raft_io){
        .version = 2,  /* libraft only checks that this is not 0 */
        .capacity = 0, /* unused: the threshold is 0, and the core does admission control */
        .impl = core,
        .init = io_init,
        .close = io_close,
        .load = io_load,
        .start = io_start,
        .bootstrap = io_bootstrap,
        .recover = io_bootstrap,
        .set_term = io_set_term,
        .set_vote = io_set_vote,
        .send = io_send,
        .append = io_append,
        .truncate = io_truncate,
        .snapshot_put = io_snapshot_put,
        .snapshot_get = io_snapshot_get,
        .time = io_time,
        .random = io_random,
    };
}
