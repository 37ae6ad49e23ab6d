/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements pins, which protect versions while a reader works through the state in several
 * batches, each with its own view. While a pin is held, compaction pauses and expired request IDs
 * are not deleted. A pin expires if its reader falls SR_SNAPSHOT_PIN_MS_MAX behind
 * SR_SNAPSHOT_RATE_MIN, or if it keeps a full database from shrinking. Its owner must then restart.
 *
 *    sr_pin_begin ── waits for a removing transaction, if there is one ──► held ──► sr_pin_end
 *
 * A flush calls sr_pin_remove_begin before its transaction. If a pin is held, the transaction
 * removes nothing. Otherwise new pins wait until sr_pin_remove_end.
 *
 * sr_store_keep_after makes compaction retain everything after a revision. That is bounded too, so
 * the caller must check that the versions still exist.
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
    if (count < SR_SNAPSHOT_READERS_MAX) {
        pin->audit_base = store->durable.audit.base.number;
        pin->next = store->pins;
        store->pins = pin;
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

bool sr_pin_is_expired(struct sr_store *store, const struct sr_pin *pin)
{
    bool expired;

    pthread_mutex_lock(&store->mutex);
    expired = pin->expired;
    pthread_mutex_unlock(&store->mutex);
    return expired;
}

void sr_pin_extend(struct sr_store *store, struct sr_pin *pin, size_t bytes)
{
    uint64_t now_ns = sr_clock_monotonic_ns();

    pthread_mutex_lock(&store->mutex);
    uint64_t since_ns =
        pin->since_ns + bytes * UINT64_C(1000000000) / (uint64_t)SR_SNAPSHOT_RATE_MIN;
    pin->since_ns = (int64_t)(now_ns - since_ns) > 0 ? since_ns : now_ns;
    pthread_mutex_unlock(&store->mutex);
}

/* Whether @pin holds back a compaction, or more than routine pruning: 1 % of the audit log. If not,
 * its snapshot may be the only way to a larger disk. Under the mutex. */
static bool blocks_removal(const struct sr_store *store, const struct sr_pin *pin)
{
    const struct sr_state *state = &store->published;
    return state->compact_revision > atomic_load(&store->compacted_to) ||
           state->audit.base.number - pin->audit_base >
               (state->audit.head.number - pin->audit_base) / 100;
}

/* Under the mutex. */
static bool has_unexpired_pin(struct sr_store *store)
{
    uint64_t now_ns = sr_clock_monotonic_ns(); /* not before that of any pin */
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

void sr_store_keep_after(struct sr_store *store, int64_t revision)
{
    pthread_mutex_lock(&store->mutex);
    store->keep_after = revision;
    store->keep_ns = sr_clock_monotonic_ns();
    pthread_mutex_unlock(&store->mutex);
}

int64_t sr_pin_limit(struct sr_store *store, int64_t target)
{
    uint64_t now_ns = sr_clock_monotonic_ns();
    bool kept;
    int64_t limit;

    pthread_mutex_lock(&store->mutex);
    kept = store->keep_after < target && target - store->keep_after <= SR_KEEP_REVISIONS_MAX &&
           now_ns - store->keep_ns <= (uint64_t)SR_KEEP_MS_MAX * 1000000u &&
           atomic_load(&store->has_space);
    limit = kept ? store->keep_after : target;
    pthread_mutex_unlock(&store->mutex);
    return limit;
}

void sr_pin_remove_end(struct sr_store *store)
{
    pthread_mutex_lock(&store->mutex);
    store->removing = false;
    pthread_cond_broadcast(&store->removed);
    pthread_mutex_unlock(&store->mutex);
}
