/* SPDX-License-Identifier: Apache-2.0
 *
 * The course of a run:
 *
 *   1. a voter and its standby start, and make their first backups. With returns or sweeps, they
 *      also erase some people, because a sweep of an erasure needs a long time without faults;
 *   2. clients, faults, and takeovers mix;
 *   3. the faults end, and every machine returns. Only the highest generation may then serve;
 *   4. one more restore must succeed, whatever has happened. Its remainders are then decided, so
 *      that the keys of the superseded clusters are deleted;
 *   5. in some scenarios, the first cluster is then restored with its successor's keys.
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
#define SETTLE_MS       6000
#define COMMAND_MS_MAX  120000
#define ERASURE_MS_MAX  40000 /* including its sweep */
#define BACKUP_ROUND_MS 2000
#define CLEANUP_MS      7000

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

bool world_has(enum scenario scenario)
{
    return (world.options.scenarios >> scenario & 1) != 0;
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
        if (world_has(SCENARIO_OLD_DISKS) && world.has_faults && world_chance(60)) {
            disk_copy_make(machine);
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

/* Lets the backups expire that have the subjects of all erasures so far. */
static void await_sweep(struct node *voter)
{
    const uint64_t *counts = world.result->counts;
    for (uint64_t ms = 0; counts[COUNT_SWEPT_ERASURES] < counts[COUNT_ERASURES];
         ms += BACKUP_ROUND_MS) {
        if (ms >= ERASURE_MS_MAX) {
            world_violate("failure: no sweep removes an erased subject");
            return;
        }
        people_compact(voter);
        (void)sr_backup_manager_run_now(voter->backups);
        advance(BACKUP_ROUND_MS);
    }
}

static void erase_first_people(void)
{
    static const unsigned people[] = {1, 2};
    const size_t count = sizeof(people) / sizeof(people[0]);
    struct node *voter = node_of(&world.machines[0]);
    for (size_t i = 0; i < count; i++) {
        sr_check(workload_change_erasure(voter, PERSON_PREFIX(people[i]), false) == SR_API_NONE);
    }
    for (uint64_t ms = 0; world.result->counts[COUNT_ERASURES] < count; ms += TICK_MS) {
        sr_check(ms < ERASURE_MS_MAX);
        advance(TICK_MS);
    }
    if (world_has(SCENARIO_SWEEPS)) {
        await_sweep(voter);
    }
    bool returns = world_has(SCENARIO_RETURNS) && !world_has(SCENARIO_LEVEL_2);
    for (size_t i = 0; returns && i < count; i++) {
        for (uint64_t ms = 0; !people_return(voter, people[i]); ms += TICK_MS) {
            sr_check(ms < ERASURE_MS_MAX);
            advance(TICK_MS);
        }
        if (world_has(SCENARIO_SWEEPS)) {
            people_delete_records(voter, people[i]);
        }
    }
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

/* This restore may fail, because a discard gives up the keys of a remainder. */
static void restore_first_cluster(void)
{
    for (unsigned i = 0; i < world.machine_count; i++) {
        struct machine *machine = &world.machines[i];
        machine->power_on_ms = NEVER;
        if (machine->node != NULL) {
            process_kill(&machine->node->process);
        }
    }
    if (world_has(SCENARIO_LOST_BACKUPS)) {
        targets_lose_backups(&history.clusters[history.cluster_count - 1]);
        /* They may have been the last ones with the changes of earlier clusters, too. */
        for (size_t i = 0; i < history.cluster_count; i++) {
            history.clusters[i].witnessed_index = 0;
        }
    }
    if (operator_restore_first() != NULL) {
        await_operator();
        advance(TICK_MS); /* the checks run when its node starts */
    }
}

void world_run(void)
{
    world.random = world.options.seed;
    world.now_ms = START_MS;
    world.has_skew = world_chance(3);
    faults_init();
    start_first_cluster();
    if (world_has(SCENARIO_RETURNS) || world_has(SCENARIO_SWEEPS)) {
        erase_first_people();
    }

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
    if (world_has(SCENARIO_RETURNS) || world_has(SCENARIO_LOST_BACKUPS)) {
        restore_first_cluster();
    }
}
