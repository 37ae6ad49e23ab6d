/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the client's mutex and its clock.
 *
 * Code that creates work for another thread does not wake it. It only sets `has_work` or queues a
 * completion, and client_unlock wakes the thread that must act on that. So a thread that does the
 * work itself before it unlocks, as a blocking call does, wakes no other.
 *
 * Results, streams, and blobs may outlive strongroom_close, and need the mutex when they are freed.
 * Each holds a reference, and the unlock after the last one frees the client.
 */
#include "client/lib/core/client.h"

#include <stdlib.h>
#include <time.h>

#include "base/alloc.h"

void client_lock(struct strongroom *client)
{
    pthread_mutex_lock(&client->mutex);
}

void client_notify(struct strongroom *client)
{
    /* Its descriptors are closed, or about to be. */
    if (client->is_closed) {
        return;
    }
    /* A dispatcher does the pending work before it returns, unless a driver runs the loop. */
    if (client->has_work && (client->driver != NULL || !client->is_dispatching)) {
        poller_raise_wake(&client->poller);
    }
    /* A dispatcher passes here again when it returns, and then announces those that it has left. */
    if (!client->is_dispatching && !sr_list_is_empty(&client->completions)) {
        poller_raise_ready(&client->poller);
    }
}

void client_unlock(struct strongroom *client)
{
    bool is_unused = client->references == 0;
    sr_check(!is_unused || client->is_closed);
    client_notify(client);
    pthread_mutex_unlock(&client->mutex);
    if (is_unused) {
        pthread_mutex_destroy(&client->mutex);
        sr_free(client);
    }
}

void client_use_fast_tick(struct strongroom *client)
{
    poller_set_tick(&client->poller, CLIENT_TICK_BUSY_MS);
}

uint64_t client_clock_ms(clockid_t clock)
{
    struct timespec now;
    sr_check(clock_gettime(clock, &now) == 0);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

void client_read_clock(struct strongroom *client)
{
    /* CLOCK_MONOTONIC stops while the machine is suspended, but leases and request IDs keep
     * expiring in the cluster. */
    client->now_ms = client_clock_ms(CLOCK_BOOTTIME);
}

uint64_t client_backoff_ms(struct strongroom *client, unsigned tries, unsigned initial_ms,
                           unsigned max_ms)
{
    sr_check(initial_ms > 0 && initial_ms <= max_ms);
    uint64_t ms = (uint64_t)initial_ms << (tries < 16 ? tries : 16);
    ms = ms < max_ms ? ms : max_ms;
    /* Without jitter, all clients of a failed node would return at the same moment. */
    return ms - (uint64_t)rand_r(&client->random) % (ms / 2 + 1);
}
