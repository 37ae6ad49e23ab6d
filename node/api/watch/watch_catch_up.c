/* SPDX-License-Identifier: Apache-2.0
 *
 * Gives unsynced watchers their turns at reading one batch of history, and keeps the disk reads of
 * those batches off the loop.
 *
 *   unsynced ─┬─ events in memory ─► the loop reads a batch ────────┬─► the loop delivers it
 *             └─ otherwise ─► on_disk ─► a read thread reads a batch ┘
 *
 * A loop has one batch on a thread at a time, which bounds the memory. The watchers whose events
 * are in memory do not wait for it.
 *
 * A thread's view is older than the one in which its batch is delivered. The live reader may have
 * passed it, so a watcher becomes live only at the revision of the latter. Under constant writes,
 * its last batch is therefore one on the loop.
 */
#include "base/clock.h"
#include "base/log.h"
#include "node/api/watch/watch_internal.h"

static void read_batch(struct api_read_task *task, struct sr_view *view)
{
    struct watch_batch *batch = sr_container(task, struct watch_batch, task);
    /* On a thread, @view is newer than the one that admitted the watchers. Without this check, they
     * would silently miss the events that a compaction has removed in between. */
    batch->is_compacted = batch->revision < sr_view_watch_revision(view);
    if (!batch->is_compacted) {
        batch->status = batch->kind->read(batch, view, &batch->err);
    }
}

/* Delivers and frees @batch. The watchers that have not advanced return to the front of @queue. */
static void finish_batch(struct api_watches *watches, struct watch_batch *batch,
                         struct sr_list *queue, struct sr_view *view)
{
    batch->kind->charge(batch);
    if (batch->status != SR_OK) {
        sr_log(SR_LOG_ERROR, "api", "failed to read watch events", "reason=\"%s\"",
               batch->err.text);
        sr_list_each (at, &batch->watchers) {
            /* The next tick fails all calls. */
            watcher_stall(watches, sr_container(at, struct watcher, link));
        }
    } else if (!batch->is_compacted) {
        batch->kind->deliver(batch, sr_view_revision(view));
    }
    struct sr_list *front = queue->next;
    sr_list_each (at, &batch->watchers) {
        sr_list_remove(at);
        sr_list_append(front, at); /* inserts it before that link */
    }
    batch->kind->free(batch);
}

/* Starts a batch for the first watcher of @queue, or else removes that watcher from there. */
static void take_turn(struct api_watches *watches, struct sr_list *queue, struct sr_view *view)
{
    struct watcher *watcher = sr_container(queue->next, struct watcher, link);
    bool is_for_thread = queue == &watches->on_disk;
    bool in_memory = !is_for_thread && api_has_read_thread(watches->api);
    api_add_work(watcher_identity(watcher), 1);
    if (watch_is_blocked(watcher->stream, watcher)) {
        watcher_set_unsynced(watches, watcher);
    } else if (watcher->position.revision < sr_view_watch_revision(view)) {
        watcher_abort(watches, watcher, sr_view_watch_revision(view), "");
    } else if (watcher->reads_alone && watches->long_read.watcher != NULL &&
               watches->long_read.watcher != watcher) {
        watcher_stall(watches, watcher);
    } else if (in_memory && (watcher->reads_alone ||
                             !sr_events_are_in_memory(view, watcher->position.revision))) {
        /* Even in memory, a large revision can need many pages: those of previous values, or of the
         * records of a restored subject. */
        sr_list_remove(&watcher->link);
        sr_list_append(&watches->on_disk, &watcher->link);
    } else {
        sr_count(&watches->api->env->watch_metrics->history_batches, 1);
        struct watch_batch *batch = watcher->reads_alone
                                        ? watch_history_batch(watches, watcher)
                                        : watch_group_batch(watches, queue, view, in_memory);
        batch->task.step = read_batch;
        if (is_for_thread) {
            watches->batch = batch;
            api_schedule_task(watches->api, &batch->task);
        } else {
            read_batch(&batch->task, view);
            finish_batch(watches, batch, queue, view);
        }
    }
}

bool watch_catch_up_is_due(const struct api_watches *watches)
{
    return !sr_list_is_empty(&watches->unsynced) ||
           (watches->batch != NULL ? watches->batch->task.is_done
                                   : !sr_list_is_empty(&watches->on_disk));
}

void watch_catch_up(struct api_watches *watches, struct sr_view *view, uint64_t deadline_ns)
{
    uint64_t started_ns = sr_clock_monotonic_ns();
    if (watches->batch != NULL && watches->batch->task.is_done) {
        uint64_t cpu_ns = watches->batch->task.cpu_ns;
        finish_batch(watches, SR_TAKE(watches->batch), &watches->on_disk, view);
        api_charge_work(watches->api, cpu_ns + (sr_clock_monotonic_ns() - started_ns));
        started_ns = sr_clock_monotonic_ns();
    }
    while (!sr_list_is_empty(&watches->unsynced) && sr_clock_monotonic_ns() < deadline_ns) {
        take_turn(watches, &watches->unsynced, view);
    }
    /* The time is checked afterward, so that the batches above cannot starve these watchers. */
    while (watches->batch == NULL && !sr_list_is_empty(&watches->on_disk)) {
        take_turn(watches, &watches->on_disk, view);
        if (sr_clock_monotonic_ns() >= deadline_ns) {
            break;
        }
    }
    api_charge_work(watches->api, sr_clock_monotonic_ns() - started_ns);
}
