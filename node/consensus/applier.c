/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the storage thread, which applies committed entries to a *memtable* in memory, and the flush
 * thread, which writes a *frozen* memtable to LMDB while the next one fills. Until then, the Raft
 * log makes the entries durable, so results do not wait for the flush. Each thread sleeps on its
 * own mailbox. The storage thread receives entries there; the flush thread is only woken, and
 * checks the store for work.
 *
 * When both memtables are full, the storage thread waits for the flush thread. The apply backlog
 * then grows until the consensus loop stops proposing.
 *
 * While clients are active, the flush thread compacts in separate transactions of bounded duration,
 * because compaction (the removal of old versions) would otherwise delay flushes until both
 * memtables are full (decision 0107).
 */
#include "node/consensus/applier.h"

#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/thread.h"
#include "node/consensus/compaction_pacer.h"
#include "proto/limits.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/entry.h"
#include "storage/state/state.h"

/* Interval at which the idle flush thread checks free disk space, and retries on a full disk. */
#define FLUSH_IDLE_MS 1000
/* From this load on, in thousandths of a core, clients are active. Below it, compaction runs at
 * full speed, because it delays few writes. */
#define ACTIVE_LOAD 20

struct entry {
    struct sr_msg msg;
    uint64_t index;
    uint64_t term;
    enum sr_entry_type type;
    size_t size;
    uint8_t data[];
};

/* The results of one log entry for one mailbox. They are posted together, with one wakeup. */
struct outbox {
    struct sr_msg *oldest;
    struct sr_msg *newest;
};

struct sr_applier {
    struct sr_applier_options options;
    pthread_t storage_thread;
    pthread_t flush_thread;
    struct sr_mailbox entries;
    struct sr_mailbox flush_wakeups;
    /* Wakes the storage thread when a memtable is free. It cannot wait for that on the mailbox of
     * entries, where any queued entry would end the wait at once. */
    struct sr_mailbox flushed;
    struct outbox outboxes[SR_ORIGINS_MAX];
    struct sr_compaction_pacer pacer; /* of the flush thread */
    bool has_dropped; /* of the storage thread: it dropped an entry, so it applies no later one */
    atomic_size_t backlog_entries;
    atomic_size_t backlog_bytes;
    _Atomic uint64_t awaited_index; /* a caller waits for this index to be durable */
    atomic_bool stop_storage;
    atomic_bool stop_flush;
    atomic_bool failed;
    atomic_bool no_space; /* at the last flush */
};

/* Both threads can fail at once, but only the first reports. The node then stops, because it would
 * diverge from the others if it continued after an entry that it could not apply or store. */
static void fail_applier(struct sr_applier *applier, const struct sr_err *err)
{
    if (!atomic_exchange(&applier->failed, true)) {
        applier->options.on_failure(applier->options.arg, err);
    }
}

static bool is_flush_awaited(const struct sr_applier *applier)
{
    return sr_store_durable_index(applier->options.store) < atomic_load(&applier->awaited_index);
}

/* ---- Storage thread ---- */

static size_t origin_slot(const struct sr_origins *origins, uint64_t origin)
{
    size_t slot = 0;
    while (slot < origins->count && origins->entries[slot].origin != origin) {
        slot++;
    }
    return slot;
}

/* An origin identifies the client loop that proposed a command. Apply need not build a response for
 * another node's client. */
static bool is_local_origin(void *arg, uint64_t origin)
{
    struct sr_applier *applier = arg;
    return origin_slot(applier->options.origins, origin) < applier->options.origins->count;
}

/* Receives an outcome once its entry is visible to readers, so a client can read its own write. An
 * outcome without a local origin is dropped, because no client waits for it here. */
static void deliver(void *arg, struct sr_outcome *outcome)
{
    struct sr_applier *applier = arg;
    size_t slot = origin_slot(applier->options.origins, outcome->origin);
    if (slot == applier->options.origins->count) {
        return;
    }
    struct sr_result *result = sr_zalloc(sizeof(*result));
    result->sequence = outcome->sequence;
    result->error = outcome->error;
    result->is_stored = outcome->is_stored;
    result->wrote_nothing = outcome->wrote_nothing;
    result->revision = outcome->revision;
    result->term = outcome->term;
    result->body = outcome->body;
    /* The result owns the body now. */
    outcome->body = (struct sr_buf){0};

    struct outbox *outbox = &applier->outboxes[slot];
    if (outbox->newest == NULL) {
        outbox->oldest = &result->msg;
    } else {
        outbox->newest->next = &result->msg;
    }
    outbox->newest = &result->msg;
}

static void post_results(struct sr_applier *applier)
{
    const struct sr_origins *origins = applier->options.origins;
    const struct sr_wait_reading now = sr_wait_clocks_now(applier->options.wait_clocks);
    for (size_t i = 0; i < origins->count; i++) {
        struct sr_msg *oldest = applier->outboxes[i].oldest;
        applier->outboxes[i] = (struct outbox){0};
        for (struct sr_msg *msg = oldest; msg != NULL; msg = msg->next) {
            sr_container(msg, struct sr_result, msg)->finished = now;
        }
        sr_mailbox_post_list(origins->entries[i].mailbox, oldest);
    }
}

/* Hands the active memtable to the flush thread if it is due, or with @force, at any size. Only one
 * can be frozen at a time, so the callers try again after each entry and each flush. */
static void freeze(struct sr_applier *applier, bool force)
{
    if (sr_store_freeze(applier->options.store, force)) {
        sr_mailbox_wake(&applier->flush_wakeups);
    }
}

/* Waits until a memtable has space. False: the applier has failed, or is stopping on a full disk.
 */
static bool await_memtable(struct sr_applier *applier)
{
    while (sr_store_is_full(applier->options.store) && !atomic_load(&applier->failed)) {
        /* The flush cannot succeed, so waiting for it would keep the node from exiting. */
        if (atomic_load(&applier->stop_storage) && atomic_load(&applier->no_space)) {
            return false;
        }
        /* A failed flush sends no wakeup, so the wait needs a timeout. */
        sr_mailbox_wait(&applier->flushed, FLUSH_IDLE_MS);
        freeze(applier, false);
    }
    return !atomic_load(&applier->failed);
}

static int apply_entry(struct sr_applier *applier, const struct entry *entry, struct sr_err *err)
{
    struct sr_store *store = applier->options.store;
    struct sr_outcome_sink sink = {.wanted = is_local_origin, .deliver = deliver, .arg = applier};
    struct sr_raftlog_entry as_logged = {
        .term = entry->term, .type = entry->type, .data = {entry->data, entry->size}};
    const struct sr_counter *skipped = &sr_store_metrics(store)->apply_skipped;
    uint64_t before = sr_counter_read(skipped);
    uint64_t epoch = sr_store_membership_epoch(store);
    int status = sr_entry_apply(store, entry->index, &as_logged, &sink, err);
    if (status == SR_OK && sr_store_membership_epoch(store) != epoch) {
        /* Flush a new membership at once. A standby (a learner in another region) that restarts
         * without a leader cannot learn what is committed, and so cannot replay its log. Its
         * promotion then has only the flushed membership. */
        sr_applier_flush(applier, entry->index);
    }
    /* Apply skips an invalid command, because failing would stop every member at each start. It
     * returns SR_OK then, so the counter is what shows it. */
    if (sr_counter_read(skipped) != before) {
        sr_log(SR_LOG_ERROR, "applier", "skipped an invalid command in the Raft log", "index=%llu",
               (unsigned long long)entry->index);
    }
    return status;
}

/* Applies @list in order. Entries are dropped only while the node is stopping, and the next start
 * replays them from the Raft log. */
static void apply_list(struct sr_applier *applier, struct sr_msg *list)
{
    while (list != NULL) {
        struct entry *entry = sr_container(list, struct entry, msg);
        list = list->next;
        /* Space may return after an entry was dropped, but applying a later one would leave a
         * gap. */
        applier->has_dropped = applier->has_dropped || !await_memtable(applier);
        if (!applier->has_dropped) {
            struct sr_err err;
            if (apply_entry(applier, entry, &err) != SR_OK) {
                sr_err_prefix(&err, "failed to apply entry %llu", (unsigned long long)entry->index);
                fail_applier(applier, &err);
            }
            /* Waiting clients take priority over the watchers, which are notified next. */
            post_results(applier);
            sr_store_notify(applier->options.store);
            freeze(applier, false);
        }
        atomic_fetch_sub(&applier->backlog_entries, 1);
        atomic_fetch_sub(&applier->backlog_bytes, entry->size);
        sr_free(entry);
    }
}

static void time_apply(struct sr_applier *applier, bool is_busy)
{
    if (applier->options.wait_clocks != NULL) {
        sr_stopwatch_set(&applier->options.wait_clocks->apply, is_busy, sr_clock_monotonic_ns());
    }
}

static void *storage_main(void *arg)
{
    struct sr_applier *applier = arg;
    uint64_t now_ms = sr_clock_monotonic_ms();
    uint64_t freeze_ms = now_ms + SR_FLUSH_INTERVAL_MS;
    for (;;) {
        /* Read the flag first, so that everything posted before the stop is applied. */
        bool stopping = atomic_load(&applier->stop_storage);
        struct sr_msg *list = sr_mailbox_take(&applier->entries);
        if (list != NULL) {
            time_apply(applier, true);
            apply_list(applier, list);
            time_apply(applier, false);
            if (!atomic_load(&applier->failed)) {
                applier->options.on_applied(applier->options.arg);
            }
        } else if (stopping) {
            return NULL;
        } else {
            sr_mailbox_wait(&applier->entries, (unsigned)(freeze_ms - now_ms));
        }
        now_ms = sr_clock_monotonic_ms();
        /* Freeze even a memtable that is not full. Otherwise the durable index would not advance
         * under light load, and compaction of the Raft log waits for it. */
        if (now_ms >= freeze_ms || is_flush_awaited(applier)) {
            freeze_ms = now_ms + SR_FLUSH_INTERVAL_MS;
            freeze(applier, true);
        }
    }
}

/* ---- Flush thread ---- */

/* A paced compaction can fall behind the writes. So once the database has reached three quarters
 * of its usable size, space takes priority over latency. */
static bool should_pace(const struct sr_applier *applier)
{
    const struct sr_store_metrics *metrics = sr_store_metrics(applier->options.store);
    return applier->options.load() >= ACTIVE_LOAD &&
           sr_gauge_read(&metrics->in_use_bytes) < sr_gauge_read(&metrics->usable_bytes) / 4 * 3;
}

/* Writes a batch of compaction if one is due, and then the frozen memtable. They are separate
 * transactions, so that the pacer measures the compaction alone. Work that remains afterward shows
 * that the batch used its entire allowance. */
static int flush_paced(struct sr_applier *applier, struct sr_err *err)
{
    struct sr_store *store = applier->options.store;
    uint64_t start_ns = sr_clock_monotonic_ns();
    size_t events = sr_compaction_pacer_events(&applier->pacer, start_ns);
    int status = SR_OK;
    if (events > 0 && sr_store_compaction_pending(store)) {
        status = sr_store_flush_part(store, false, events, err);
        sr_compaction_pacer_record(&applier->pacer, start_ns, sr_clock_monotonic_ns(),
                                   sr_store_compaction_pending(store));
    }
    SR_TRY(status);
    return sr_store_flush_part(store, true, 0, err);
}

/* Flushes once. Returns false if the disk is full or the applier has failed. The caller then sleeps
 * although work remains, or it would spin on a full disk. */
static bool flush_once(struct sr_applier *applier, bool is_paced)
{
    struct sr_err err;
    int status =
        is_paced ? flush_paced(applier, &err) : sr_store_flush(applier->options.store, &err);
    if (status == SR_OK) {
        if (atomic_exchange(&applier->no_space, false)) {
            sr_log(SR_LOG_INFO, "applier", "database space available again; resuming writes", "");
        }
        sr_mailbox_wake(&applier->flushed);
        if (is_flush_awaited(applier)) {
            sr_mailbox_wake(&applier->entries); /* the next memtable can be frozen now */
        }
        /* Compaction of the Raft log may be waiting for the new durable index. */
        applier->options.on_durable(applier->options.arg);
        return true;
    }
    /* The frozen memtable is intact, so a full disk only delays the flush. */
    if (status == SR_NO_SPACE) {
        if (!atomic_exchange(&applier->no_space, true)) {
            sr_log(SR_LOG_WARN, "applier", "database out of space; writes are paused",
                   "reason=\"%s\"", err.text);
        }
        return false;
    }
    sr_err_prefix(&err, "database");
    fail_applier(applier, &err);
    return false;
}

static void *flush_main(void *arg)
{
    struct sr_applier *applier = arg;
    while (!atomic_load(&applier->stop_flush) && !atomic_load(&applier->failed)) {
        bool is_paced = should_pace(applier);
        bool has_work = flush_once(applier, is_paced) && sr_store_has_work(applier->options.store);
        uint64_t now_ns = sr_clock_monotonic_ns();
        if (!has_work) {
            sr_mailbox_wait(&applier->flush_wakeups, FLUSH_IDLE_MS);
        } else if (is_paced && now_ns < applier->pacer.due_ns) {
            /* A frozen memtable ends this pause, because only compaction is paced. The time is
             * rounded up so that the loop does not spin. */
            sr_mailbox_wait(&applier->flush_wakeups,
                            (int64_t)((applier->pacer.due_ns - now_ns) / 1000000 + 1));
        }
    }
    return NULL;
}

/* ---- Public interface ---- */

struct sr_applier *sr_applier_start(const struct sr_applier_options *options)
{
    struct sr_applier *applier = sr_zalloc(sizeof(*applier));
    applier->options = *options;
    sr_mailbox_init(&applier->entries, NULL, NULL);
    sr_mailbox_init(&applier->flush_wakeups, NULL, NULL);
    sr_mailbox_init(&applier->flushed, NULL, NULL);
    sr_check(sr_thread_start(&applier->storage_thread, "sr-storage", storage_main, applier) == 0);
    sr_check(sr_thread_start(&applier->flush_thread, "sr-flush", flush_main, applier) == 0);
    return applier;
}

/* Flushes what remains after both threads have exited, so that a restart has little to replay. A
 * failure loses nothing, because the entries are in the Raft log. */
static void flush_rest(struct sr_applier *applier)
{
    struct sr_err err;
    /* There can be two memtables: one that is already frozen, and the active one. */
    for (int i = 0; i < 2 && !atomic_load(&applier->failed); i++) {
        if (sr_store_flush(applier->options.store, &err) != SR_OK) {
            sr_log(SR_LOG_WARN, "applier",
                   "final flush failed; the Raft log will be replayed at startup", "reason=\"%s\"",
                   err.text);
            return;
        }
        sr_store_freeze(applier->options.store, true);
    }
}

void sr_applier_stop(struct sr_applier *applier)
{
    /* The storage thread stops first, because it may need flushes to finish its queue. */
    atomic_store(&applier->stop_storage, true);
    sr_mailbox_wake(&applier->entries);
    pthread_join(applier->storage_thread, NULL);
    atomic_store(&applier->stop_flush, true);
    sr_mailbox_wake(&applier->flush_wakeups);
    pthread_join(applier->flush_thread, NULL);
    flush_rest(applier);
    sr_mailbox_close(&applier->entries);
    sr_mailbox_close(&applier->flush_wakeups);
    sr_mailbox_close(&applier->flushed);
    sr_free(applier);
}

/* Copies @data, which is valid only during the call, but is applied later on the storage thread. */
static struct entry *entry_new(uint64_t index, const uint8_t *data, size_t size)
{
    sr_check(data != NULL || size == 0);
    struct entry *entry = sr_alloc(sizeof(*entry) + size);
    *entry = (struct entry){.index = index, .size = size};
    if (size > 0) {
        memcpy(entry->data, data, size);
    }
    return entry;
}

void sr_applier_post(struct sr_applier *applier, uint64_t index, uint64_t term,
                     enum sr_entry_type type, const uint8_t *data, size_t size)
{
    struct entry *entry = entry_new(index, data, size);
    entry->term = term;
    entry->type = type;
    /* Count before posting, or the storage thread could subtract first, and the counts would
     * wrap. */
    atomic_fetch_add(&applier->backlog_entries, 1);
    atomic_fetch_add(&applier->backlog_bytes, size);
    /* The wakeup waits for the end of the consensus loop's iteration, so that the storage thread
     * gets all of its entries together, and does not preempt it. */
    sr_mailbox_post_deferred(&applier->entries, &entry->msg);
}

void sr_applier_flush(struct sr_applier *applier, uint64_t index)
{
    /* A later index would force a flush after every entry until it is reached. */
    sr_check(index <= sr_store_applied_index(applier->options.store));
    uint64_t awaited = 0;
    while (awaited < index &&
           !atomic_compare_exchange_weak(&applier->awaited_index, &awaited, index)) {
        /* Keep the maximum, or a request for an earlier index would cancel that of another
         * caller. */
    }
    /* Only the storage thread may freeze a memtable. */
    sr_mailbox_wake(&applier->entries);
}

void sr_applier_backlog(const struct sr_applier *applier, size_t *ret_entries, size_t *ret_bytes)
{
    *ret_entries = atomic_load(&applier->backlog_entries);
    *ret_bytes = atomic_load(&applier->backlog_bytes);
}

bool sr_applier_is_disk_full(const struct sr_applier *applier)
{
    return atomic_load(&applier->no_space);
}
