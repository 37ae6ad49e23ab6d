/* SPDX-License-Identifier: Apache-2.0
 *
 * Records each loop's heartbeat time and load in its own slot, without locks.
 *
 * A process whose event loop hangs still looks alive. Each loop therefore records the time in every
 * tick, and the watchdog checks that none is too old. A lock here could hang the watchdog too.
 */
#include "node/net/loop_heartbeat.h"

#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"

#define SLOTS          32                            /* more than the number of loops in a node */
#define LOAD_WINDOW_NS ((uint64_t)200 * 1000 * 1000) /* at least */

static struct slot {
    atomic_int thread;      /* 0: the slot is free */
    atomic_uint load;       /* in the last window */
    _Atomic uint64_t at_ns; /* 0: no heartbeat yet */
    /* The start of the current window; only the loop's thread uses these. */
    uint64_t window_ns;
    uint64_t window_cpu_ns;
} slots[SLOTS];
static _Thread_local struct slot *own;

static void update_load(struct slot *slot, uint64_t now_ns)
{
    struct timespec used;
    if ((slot->window_ns != 0 && now_ns - slot->window_ns < LOAD_WINDOW_NS) ||
        clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used) != 0) {
        return;
    }
    uint64_t cpu_ns = (uint64_t)used.tv_sec * 1000000000 + (uint64_t)used.tv_nsec;
    if (slot->window_ns != 0) {
        atomic_store(&slot->load, (unsigned)((cpu_ns - slot->window_cpu_ns) * 1000 /
                                             (now_ns - slot->window_ns)));
    }
    slot->window_ns = now_ns;
    slot->window_cpu_ns = cpu_ns;
}

void sr_loop_heartbeat(void)
{
    for (size_t i = 0; own == NULL && i < SLOTS; i++) {
        int none = 0;
        if (atomic_compare_exchange_strong(&slots[i].thread, &none, gettid())) {
            own = &slots[i];
        }
    }
    if (own != NULL) {
        uint64_t now_ns = sr_clock_monotonic_ns();
        atomic_store(&own->at_ns, now_ns);
        update_load(own, now_ns);
    }
}

void sr_loop_heartbeat_stop(void)
{
    if (own != NULL) {
        atomic_store(&own->at_ns, 0);
        atomic_store(&own->load, 0);
        own->window_ns = 0;
        /* This comes last, because another thread can claim the slot at once. */
        atomic_store(&own->thread, 0);
        own = NULL;
    }
}

/* Loops read mapped pages, so a slow disk can block them. A restart would not help with that. */
static bool waits_for_disk(int thread)
{
    char text[64];
    (void)snprintf(text, sizeof(text), "/proc/self/task/%d/stat", thread);
    FILE *file = fopen(text, "re");
    if (file == NULL) {
        return false;
    }
    bool waits = fgets(text, sizeof(text), file) != NULL && strstr(text, ") D ") != NULL;
    (void)fclose(file);
    return waits;
}

bool sr_loop_heartbeat_is_missing(uint64_t limit_ns)
{
    for (size_t i = 0; i < SLOTS; i++) {
        uint64_t at_ns = atomic_load(&slots[i].at_ns);
        if (at_ns != 0 && sr_clock_monotonic_ns() > at_ns + limit_ns &&
            !waits_for_disk(atomic_load(&slots[i].thread))) {
            return true;
        }
    }
    return false;
}

unsigned sr_loop_load(void)
{
    unsigned load = 0;
    for (size_t i = 0; i < SLOTS; i++) {
        load += atomic_load(&slots[i].load);
    }
    return load;
}
