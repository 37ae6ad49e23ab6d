/* SPDX-License-Identifier: Apache-2.0
 *
 * Waits for a call in one of three ways: in the library, on a semaphore, or in the caller's event
 * loop.
 */
#include "tests/harness/programs/library_caller.h"

#include <poll.h>
#include <stdio.h>

#include "base/check.h"
#include "base/clock.h"

void caller_open(struct caller *caller, enum caller_style style, const char *zone)
{
    struct strongroom_config config = {
        .from_environment = true, .zone = zone, .own_loop = style == CALLER_OWN_LOOP};
    caller->style = style;
    sem_init(&caller->ended, 0, 0);
    sr_check(strongroom_open(&config, &caller->client, NULL) == STRONGROOM_OK);
}

/* Dispatches only when the descriptor is readable, so that a lost wakeup is detected. */
static void turn(struct caller *caller, int timeout_ms)
{
    struct pollfd ready = {.fd = caller->style == CALLER_OWN_LOOP ? strongroom_fd(caller->client)
                                                                  : -1,
                           .events = POLLIN};
    if (poll(&ready, 1, timeout_ms) > 0) {
        strongroom_dispatch(caller->client);
    }
}

void caller_pause(struct caller *caller, unsigned ms)
{
    uint64_t now_ns = sr_clock_monotonic_ns();
    for (uint64_t end_ns = now_ns + ms * UINT64_C(1000000); now_ns < end_ns;
         now_ns = sr_clock_monotonic_ns()) {
        turn(caller, (int)((end_ns - now_ns) / 1000000) + 1);
    }
}

static void take(void *arg, const struct strongroom_result *result)
{
    struct caller *caller = arg;
    uint64_t now_ns = sr_clock_monotonic_ns();
    if (now_ns >= caller->deadline_ns) {
        printf("late %.2f\n", (double)(now_ns - caller->deadline_ns) / 1e6);
    }
    caller->code = result->code;
    snprintf(caller->message, sizeof caller->message, "%s", result->message);
    caller->request_id = result->request_id;
    caller->succeeded = result->succeeded;
    caller->number = result->number;
    caller->mod_revision = 0;
    if (result->record_count > 0) {
        const struct strongroom_record *record = result->records;
        caller->mod_revision = record->mod_revision;
        for (size_t i = 0; i < record->value.size; i++) {
            caller->number = caller->number * 10 + record->value.data[i] - '0';
        }
    }
    if (result->lock != NULL) {
        caller->lock = *result->lock;
    }
    sem_post(&caller->ended);
}

const struct strongroom_options *caller_begin(struct caller *caller,
                                              struct strongroom_options options)
{
    sr_check(sem_trywait(&caller->ended) != 0); /* no completion has run twice */
    caller->options = options;
    caller->options.done = caller->style == CALLER_SYNC ? NULL : take;
    caller->options.arg = caller;
    caller->deadline_ns = sr_clock_monotonic_ns() + options.timeout_ms * UINT64_C(1000000);
    return &caller->options;
}

enum strongroom_code caller_end(struct caller *caller, enum strongroom_code code)
{
    if (caller->style == CALLER_SYNC || code != STRONGROOM_OK) {
        take(caller, caller->result);
        strongroom_result_free(caller->result);
    }
    if (caller->style == CALLER_OWN_LOOP) {
        while (sem_trywait(&caller->ended) != 0) {
            turn(caller, -1);
        }
    } else {
        sr_check(sem_wait(&caller->ended) == 0);
    }
    return caller->code;
}
