/* SPDX-License-Identifier: Apache-2.0
 *
 * Starts takeovers at random: after a disaster, or while the old cluster runs; from any target,
 * disk, or cluster, including superseded ones; and with any of the targets out of reach. The
 * operator accepts every loss, so the checks verify that the command has listed it.
 *
 * One takeover of each kind can run at a time, because a command keeps its state in a static
 * variable.
 */
#include <inttypes.h>

#include "tests/simulation/takeovers/history.h"

#define TAKEOVERS_MAX 6 /* commands in a run, including those that fail */
#define TICKS_BETWEEN 70
#define COMMAND_STEPS 300 /* more than most commands have */
#define LAST_STEPS    60  /* likewise, after its consent */

static const char *const kind_names[TAKEOVER_KINDS] = {"restore", "recovery", "promotion"};

static struct takeover_run *last_runs[TAKEOVER_KINDS];
static unsigned run_count;

static bool is_running(const struct takeover_run *run)
{
    return run != NULL && !run->process->is_dead;
}

bool operator_is_idle(void)
{
    return !is_running(last_runs[TAKEOVER_RESTORE]) && !is_running(last_runs[TAKEOVER_RECOVERY]) &&
           !is_running(last_runs[TAKEOVER_PROMOTION]);
}

bool operator_has_locked(const struct machine *machine)
{
    for (enum takeover_kind kind = TAKEOVER_RESTORE; kind <= TAKEOVER_RECOVERY; kind++) {
        const struct takeover_run *run = last_runs[kind];
        if (is_running(run) && (run->machine == machine || run->disk == machine)) {
            return true;
        }
    }
    return false;
}

void operator_consent(struct takeover_run *run, const void *texts, size_t size)
{
    sr_buf_append(&run->losses, texts, size);
    world_trace("the operator confirms the %s", kind_names[run->kind]);
    if (world.has_faults && world_chance(2)) {
        faults_race_announcement();
        process_sleep(world_between(200, 900));
    }
}

/* ---- Sources ---- */

/* Returns a backup of the highest cluster at @target; or with @is_any, of any cluster. */
static const struct backup *choose_backup(unsigned target, bool is_any)
{
    const struct backup *chosen = NULL;
    uint64_t count = 0;
    for (size_t i = 0; i < history.backup_count; i++) {
        const struct backup *backup = &history.backups[i];
        if (backup->target != target || backup->is_deleted) {
            continue;
        }
        if (is_any
                ? world_chance(++count)
                : chosen == NULL || history_compare_generations(&backup->cluster->generation,
                                                                &chosen->cluster->generation) > 0) {
            chosen = backup;
        }
    }
    sr_check(chosen != NULL);
    return chosen;
}

static void choose_restore(struct takeover_run *run)
{
    run->target = (unsigned)world_random(TARGETS);
    if (world_chance(2)) {
        const struct backup *backup = choose_backup(run->target, true);
        run->cluster_id = backup->cluster->generation.cluster_id;
        /* A cluster without the documents could purge one unnoticed by the history. */
        bool has_documents = backup->snapshot->writes != 0;
        run->at_revision = world_chance(3) && has_documents ? backup->snapshot->revision : 0;
    }
}

/* A disk in the middle of its promotion is left to its node. */
static bool choose_disk(struct takeover_run *run)
{
    struct machine *disk = &world.machines[world_random(world.machine_count)];
    if (disk->cluster == NULL ||
        (disk->number == 1 && disk->run != NULL && disk->cluster->number == 0 &&
         (disk->run->is_decided || is_running(disk->run)))) {
        return false;
    }
    if (disk->node != NULL) {
        process_kill(&disk->node->process);
    }
    disk->power_on_ms = world.now_ms + world_between(1000, 20000);
    if (disk_copy_of(disk) != NULL && !world_chance(4)) {
        world_trace("the next recovery gets the copy of its disk");
        world_count(COUNT_OLD_DISKS);
        disk = disk_copy_of(disk);
    }
    run->disk = disk;
    run->disk_index = disk->last_index;
    return true;
}

/* ---- Starting ---- */

/* A command that has failed or crashed is run again on the same machine, with what it has left. */
static struct machine *choose_machine(enum takeover_kind kind)
{
    const struct takeover_run *last = last_runs[kind];
    return last != NULL && !machine_has_data(last->machine) ? last->machine : machine_add();
}

static void start(struct takeover_run *run)
{
    run->process = sr_zalloc(sizeof(*run->process));
    *run->process = (struct process){.machine = run->machine, .run = run};
    run->machine->run = last_runs[run->kind] = run;
    world_trace("a %s starts on machine %u", kind_names[run->kind], run->machine->number);
    run->start_event = world.events;
    process_spawn(run->process, run->kind == TAKEOVER_PROMOTION ? promotion_run : offline_run, run);
}

/* The old clusters lose their power or their links, or keep running. */
static void cause_disaster(const struct takeover_run *run)
{
    uint64_t kind = world_random(4);
    for (unsigned i = 0; kind < 2 && i < world.machine_count; i++) {
        struct machine *machine = &world.machines[i];
        uint64_t ms = world_between(2000, 20000);
        if (machine->node == NULL || machine == run->machine || world_chance(4)) {
            continue;
        }
        if (kind == 0) {
            machine->power_on_ms = world.now_ms + ms;
            process_kill(&machine->node->process);
        } else {
            faults_isolate(machine, ms);
        }
    }
}

static void add_faults(struct takeover_run *run)
{
    bool is_isolated = world_chance(6);
    for (unsigned target = 0; target < TARGETS; target++) {
        if (world_has(SCENARIO_MARKERS) && world_chance(3)) {
            target_add_markers(target);
        }
        if (world_has(SCENARIO_LOST_PAGES) && world_chance(3)) {
            target_lose_pages(target);
        }
        bool is_needed = run->kind == TAKEOVER_RESTORE && target == run->target;
        if (!is_needed && (is_isolated || world_chance(4))) {
            run->machine->links[target].down_until_ms = world.now_ms + world_between(2000, 15000);
        }
    }
    uint64_t crash = world_random(8);
    run->process->steps_left = crash == 0 ? (unsigned)world_between(1, COMMAND_STEPS) : 0;
    run->steps_after_consent = crash == 1 ? (unsigned)world_between(1, LAST_STEPS) : 0;
}

static void start_random(enum takeover_kind kind)
{
    struct takeover_run *run = sr_zalloc(sizeof(*run));
    run->kind = kind;
    if (kind == TAKEOVER_PROMOTION) {
        run->machine = run->disk = &world.machines[1];
        if (node_of(run->disk) == NULL || (run->disk->run != NULL && run->disk->run->is_decided)) {
            return;
        }
    } else if (kind == TAKEOVER_RESTORE) {
        choose_restore(run);
    } else if (!choose_disk(run)) {
        return;
    }
    run->machine = run->machine != NULL ? run->machine : choose_machine(kind);
    run_count++;
    start(run);
    add_faults(run);
    cause_disaster(run);
}

void operator_step(void)
{
    if (run_count < TAKEOVERS_MAX &&
        world_chance(operator_is_idle() ? TICKS_BETWEEN : 4 * TICKS_BETWEEN)) {
        enum takeover_kind kind = (enum takeover_kind)world_random(TAKEOVER_KINDS);
        if (!is_running(last_runs[kind])) {
            start_random(kind);
        }
    }
}

struct takeover_run *operator_restore_latest(void)
{
    struct takeover_run *run = sr_zalloc(sizeof(*run));
    run->kind = TAKEOVER_RESTORE;
    run->target = (unsigned)world_random(TARGETS);
    run->cluster_id = choose_backup(run->target, false)->cluster->generation.cluster_id;
    run->machine = choose_machine(run->kind);
    start(run);
    return run;
}

struct takeover_run *operator_restore_first(void)
{
    const struct backup *chosen = NULL;
    uint64_t count = 0;
    for (size_t i = 0; i < history.backup_count; i++) {
        const struct backup *backup = &history.backups[i];
        if (backup->cluster->number == 0 && !backup->is_deleted && backup->snapshot->writes != 0 &&
            world_chance(++count)) {
            chosen = backup;
        }
    }
    if (chosen == NULL) {
        return NULL;
    }
    struct takeover_run *run = sr_zalloc(sizeof(*run));
    run->kind = TAKEOVER_RESTORE;
    run->target = chosen->target;
    run->cluster_id = chosen->cluster->generation.cluster_id;
    run->at_revision = chosen->revision;
    run->machine = choose_machine(run->kind);
    start(run);
    return run;
}
