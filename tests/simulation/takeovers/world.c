/* SPDX-License-Identifier: Apache-2.0
 *
 * The course of a run:
 *
 *   1. a voter and its standby start, and make their first backups;
 *   2. clients, faults, and takeovers mix;
 *   3. the faults end, and every machine returns. Only the highest generation may then serve;
 *   4. one more restore must succeed, whatever has happened. Its remainders are then decided, so
 * that the keys of the superseded clusters are deleted.
 */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "tests/simulation/takeovers/history.h"

#define TICK_MS         50
#define START_MS        UINT64_C(1000000)
#define FIRST_BACKUP_MS 2000
#define MIX_MS          30000
/* Longer than any request that was delayed before the faults ended, and the next check. */
#define SETTLE_MS      6000
#define COMMAND_MS_MAX 120000
#define CLEANUP_MS     7000

struct world world;

/* ---- Randomness ---- */

/* SplitMix64. */
static uint64_t next_random(uint64_t *state)
{
    uint64_t mixed = *state += UINT64_C(0x9e3779b97f4a7c15);
    mixed = (mixed ^ mixed >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    mixed = (mixed ^ mixed >> 27) * UINT64_C(0x94d049bb133111eb);
    return mixed ^ mixed >> 31;
}

uint64_t world_random(uint64_t bound)
{
    return next_random(&world.random) % bound;
}

uint64_t world_between(uint64_t min, uint64_t max)
{
    return min + world_random(max - min + 1);
}

bool world_chance(uint64_t times)
{
    return world_random(times) == 0;
}

/* The product has a sequence of its own, so that another key or salt leaves known seeds valid. */
WRAP_CHECKED(ssize_t, getrandom, (void *out, size_t size, unsigned flags))
{
    static uint64_t state;
    if (world.result == NULL) {
        return __real_getrandom(out, size, flags);
    }
    state = state != 0 ? state : ~world.options.seed;
    for (size_t i = 0; i < size; i++) {
        ((uint8_t *)out)[i] = (uint8_t)next_random(&state);
    }
    return (ssize_t)size;
}

/* ---- Results ---- */

void world_count(enum counter counter)
{
    world.result->counts[counter]++;
}

void world_trace(const char *format, ...)
{
    char text[1024];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args); /* NOLINT: args is set */
    va_end(args);
    uint64_t hash = world.result->trace_hash ^ world.now_ms;
    for (const char *at = text; *at != 0; at++) {
        hash = (hash ^ (uint8_t)*at) * UINT64_C(0x100000001b3); /* FNV-1a */
    }
    world.result->trace_hash = hash;
    world.events++;
    if (world.options.prints_trace) {
        printf("%7.3f %s\n", (double)(world.now_ms - START_MS) / 1000, text);
    }
}

void world_violate(const char *format, ...)
{
    const char *wanted = world.options.wanted;
    char text[sizeof(world.result->violation)];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args); /* NOLINT: args is set */
    va_end(args);
    if (wanted == NULL || strncmp(text, wanted, strlen(wanted)) == 0) {
        world_trace("%s", text);
        strcpy(world.result->violation, text);
        _exit(0);
    }
}

void world_require(int status, const struct sr_err *err, const char *action)
{
    if (status != SR_OK) {
        world.options.wanted = NULL;
        world_violate("failure: %s: %s", action, err->text);
    }
}

/* ---- Time ---- */

static void step_machine(struct machine *machine)
{
    struct node *node = machine->node;
    if (node != NULL && node->exit_ms != 0 && node->exit_ms <= world.now_ms) {
        process_kill(&node->process);
    }
    if (machine->node == NULL && !operator_has_locked(machine) &&
        machine->power_on_ms <= world.now_ms && machine_has_data(machine)) {
        node_start(machine, NULL);
    }
    node = node_of(machine);
    if (node != NULL && node_serves(node)) {
        check_serving(node);
        history_observe_witnesses(node);
        if (world.has_clients) {
            workload_step(node);
        }
        if (world_chance(world.has_faults ? 100 : 10)) {
            remainders_decide(node);
        }
    }
}

static void advance(uint64_t ms)
{
    for (uint64_t end_ms = world.now_ms + ms; world.now_ms < end_ms;) {
        processes_run_until(world.now_ms + TICK_MS);
        targets_step();
        standby_step();
        for (unsigned i = 0; i < world.machine_count; i++) {
            step_machine(&world.machines[i]);
        }
        if (world.has_faults) {
            faults_step();
            operator_step();
        }
    }
}

static void await_operator(void)
{
    for (uint64_t ms = 0; !operator_is_idle() && ms < COMMAND_MS_MAX; ms += TICK_MS) {
        advance(TICK_MS);
    }
    if (!operator_is_idle()) {
        world_violate("order: a takeover does not end");
    }
}

/* ---- A run ---- */

static void start_first_cluster(void)
{
    machines_init();
    machines_bootstrap();
    advance(FIRST_BACKUP_MS / 2);
    struct node *voter = node_of(&world.machines[0]);
    sr_check(voter != NULL && node_serves(voter));
    workload_init(voter);
    advance(FIRST_BACKUP_MS);
}

static void take_over_again(void)
{
    const struct takeover_run *run = operator_restore_latest();
    await_operator();
    if (!machine_has_data(run->machine)) {
        world_violate("order: a restore fails without any fault");
    }
    advance(CLEANUP_MS);
    struct node *node = node_of(run->machine);
    if (node == NULL || !node_serves(node)) {
        world_violate("order: the last restored cluster does not serve");
    }
}

void world_run(void)
{
    world.random = world.options.seed;
    world.now_ms = START_MS;
    world.has_skew = world_chance(3);
    faults_init();
    start_first_cluster();

    world.has_faults = world.has_clients = true;
    advance(MIX_MS);

    faults_end();
    await_operator();
    advance(SETTLE_MS / 2);
    world.has_clients = false;
    advance(SETTLE_MS / 2);
    check_one_serves();

    take_over_again();
    check_one_serves();
}
