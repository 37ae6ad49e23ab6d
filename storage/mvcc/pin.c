/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements pins, which protect versions while a reader works through the state in several
 * batches, each with its own view. While a pin is held, compaction pauses and expired request IDs
 * and pruned audit blocks are not deleted. A pin expires if its reader falls SR_SNAPSHOT_PIN_MS_MAX
 * behind SR_SNAPSHOT_RATE_MIN, or if it keeps a full database from shrinking. Its owner must then
 * restart.
 *
 * Snapshots and backups are such readers. One long LMDB transaction would also protect them, but
 * LMDB could then reuse no page that is freed later, and the file would grow with every write. Pins
 * expire so that a stalled reader cannot block compaction until the disk is full.
 *
 *    sr_pin_begin ── waits for a removing transaction, if there is one ──► held ──► sr_pin_end
 *
 * A flush calls sr_pin_remove_begin before its transaction. If a pin is held, the transaction
 * removes none of these. Otherwise new pins wait until sr_pin_remove_end.
 *
 * Pins need no timer. The flush thread expires them when it checks for them, and nothing is removed
 * before that check.
 */
#include "base/check.h"
#include "base/clock.h"
#include "proto/limits.h"
#include "storage/mvcc/store.h"
#include "storage/mvcc/store_internal.h"

int sr_pin_begin(struct sr_store *store, struct sr_pin *pin, struct sr_err *err)
{
    size_t count = 0;
    int status = SR_OK;

    *pin = (struct sr_pin){.since_ns = sr_clock_monotonic_ns()};
    pthread_mutex_lock(&store->mutex);
    for (const struct sr_pin *other = store->pins; other != NULL; other = other->next) {
        sr_check(other != pin); /* it is held already */
        count++;
    }
    /* This bounds the concurrent readers. Expired pins count too, because their readers have not
     * finished yet. A rejected pin is not listed, and must not be passed to sr_pin_end. */
    if (count < SR_SNAPSHOT_READERS_MAX) {
        /* The pin is listed before the wait, so the next transaction already removes nothing.
         * Otherwise a long compaction could starve this thread. audit_base lets blocks_removal
         * measure how much pruning this pin has held back. It comes from the durable state, because
         * the pin also holds back pruning that is applied but not flushed yet. */
        pin->audit_base = store->durable.audit.base.number;
        pin->next = store->pins;
        store->pins = pin;
        /* The running transaction has not seen this pin, and its removals must precede the
         * owner's first view. */
        while (store->removing) {
            pthread_cond_wait(&store->removed, &store->mutex);
        }
    } else {
        status = sr_err_set(err, SR_LIMIT, "too many snapshot readers (%zu)", count);
    }
    pthread_mutex_unlock(&store->mutex);
    return status;
}

void sr_pin_end(struct sr_store *store, struct sr_pin *pin)
{
    struct sr_pin **link = &store->pins;

    pthread_mutex_lock(&store->mutex);
    while (*link != pin) {
        sr_check(*link != NULL); /* the pin is not held */
        link = &(*link)->next;
    }
    *link = pin->next;
    pthread_mutex_unlock(&store->mutex);
}

/* The owner calls this after it has opened a view. If the check came first, the pin could expire
 * and versions be removed before the view opens. */
bool sr_pin_is_expired(struct sr_store *store, const struct sr_pin *pin)
{
    bool expired;

    pthread_mutex_lock(&store->mutex);
    expired = pin->expired;
    pthread_mutex_unlock(&store->mutex);
    return expired;
}

/* Progress earns time, because a fixed timeout would limit the size of a database that can be
 * copied. */
void sr_pin_extend(struct sr_store *store, struct sr_pin *pin, size_t bytes)
{
    uint64_t now_ns = sr_clock_monotonic_ns();

    pthread_mutex_lock(&store->mutex);
    uint64_t since_ns =
        pin->since_ns + bytes * UINT64_C(1000000000) / (uint64_t)SR_SNAPSHOT_RATE_MIN;
    /* Time cannot be saved up, so a reader that was fast still expires promptly once it stalls. */
    pin->since_ns = (int64_t)(now_ns - since_ns) > 0 ? since_ns : now_ns;
    pthread_mutex_unlock(&store->mutex);
}

/* Whether @pin holds back a compaction, or the pruning of more than 1 % of the audit log; less
 * is routine. Only then does expiring it help a full database. Otherwise the pin must survive,
 * because its snapshot may be the only way to add a member with a larger disk. The caller holds
 * the mutex. */
static bool blocks_removal(const struct sr_store *store, const struct sr_pin *pin)
{
    const struct sr_state *state = &store->published;
    return state->compact_revision > atomic_load(&store->compacted_to) ||
           state->audit.base.number - pin->audit_base >
               (state->audit.head.number - pin->audit_base) / 100;
}

/* Expires the pins that are over a bound, and returns whether any other remains. An expired pin
 * stays listed, because its owner holds the memory, and stays expired, because versions may be
 * gone. The caller holds the mutex. */
static bool has_unexpired_pin(struct sr_store *store)
{
    /* The clock is read under the mutex, so no pin has a later time. The unsigned difference
     * below would otherwise wrap around and expire it. */
    uint64_t now_ns = sr_clock_monotonic_ns();
    bool any = false;

    for (struct sr_pin *pin = store->pins; pin != NULL; pin = pin->next) {
        if ((atomic_load(&store->is_database_full) && blocks_removal(store, pin)) ||
            now_ns - pin->since_ns > (uint64_t)SR_SNAPSHOT_PIN_MS_MAX * 1000000u) {
            pin->expired = true;
        }
        any = any || !pin->expired;
    }
    return any;
}

/* The flush thread uses this to skip the transaction of a compaction that a pin blocks. Unlike
 * sr_pin_remove_begin, it does not make new pins wait. */
bool sr_pin_any_held(struct sr_store *store)
{
    bool any;

    pthread_mutex_lock(&store->mutex);
    any = has_unexpired_pin(store);
    pthread_mutex_unlock(&store->mutex);
    return any;
}

bool sr_pin_remove_begin(struct sr_store *store)
{
    bool removing;

    pthread_mutex_lock(&store->mutex);
    sr_check(!store->removing);
    removing = !has_unexpired_pin(store);
    store->removing = removing;
    pthread_mutex_unlock(&store->mutex);
    return removing;
}

/* Makes compaction retain everything after @revision. Unlike a pin, it lets compaction proceed up
 * to there. It can therefore stay in effect between incremental backups, where a pin would stop
 * compaction entirely. Each call replaces the previous request, and INT64_MAX cancels it.
 * sr_pin_limit may override the request, so a backup must check that its versions still exist. */
void sr_store_keep_after(struct sr_store *store, int64_t revision)
{
    pthread_mutex_lock(&store->mutex);
    store->keep_after = revision;
    store->keep_ns = sr_clock_monotonic_ns();
    pthread_mutex_unlock(&store->mutex);
}

int64_t sr_pin_limit(struct sr_store *store, int64_t target)
{
    bool kept;
    int64_t limit;

    pthread_mutex_lock(&store->mutex);
    /* The clock is read under the mutex. A renewal could otherwise have a later time, and the
     * unsigned difference below would wrap around and make it look expired. */
    uint64_t now_ns = sr_clock_monotonic_ns();
    /* The next incremental backup needs the versions after keep_after. They are given up if
     * backups have fallen far behind, have stopped renewing the request, or would fill the disk. */
    kept = store->keep_after < target && target - store->keep_after <= SR_KEEP_REVISIONS_MAX &&
           now_ns - store->keep_ns <= (uint64_t)SR_KEEP_MS_MAX * 1000000u &&
           atomic_load(&store->has_space);
    limit = kept ? store->keep_after : target;
    store->removal_target = target > store->removal_target ? target : store->removal_target;
    pthread_mutex_unlock(&store->mutex);
    return limit;
}

int64_t sr_store_removal_target(struct sr_store *store)
{
    pthread_mutex_lock(&store->mutex);
    int64_t target = store->removal_target;
    pthread_mutex_unlock(&store->mutex);
    return target;
}

/* This must also follow a failed transaction, or new pins would wait forever. */
void sr_pin_remove_end(struct sr_store *store)
{
    pthread_mutex_lock(&store->mutex);
    store->removing = false;
    /* Several new pins may be waiting for this transaction. */
    pthread_cond_broadcast(&store->removed);
    pthread_mutex_unlock(&store->mutex);
}
