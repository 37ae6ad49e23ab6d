/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the steps that sr_failover_plan chooses, as cli/cluster/promote.c does. Each call
 * takes time and can be lost, so a step may rest on a stale survey. Faults target the member that
 * was called, and the command is interrupted at any point.
 */
#include <string.h>

#include "tests/simulation/world.h"

#define TIMEOUT_NS (60000 * WORLD_MS)

static bool responds(struct world *world, const struct member *member)
{
    return member_serves(member) && !(world->faults.on && world_chance(world, 6));
}

static Strongroom__Signature *sign(void *arg, const struct sr_statement *statement,
                                   struct sr_arena *arena)
{
    const struct operator_state *command = arg;
    return acceptor_sign(statement->kind == SR_STATEMENT_APPROVAL ? "root" : command->run.actor,
                         statement, arena);
}

static void run_again(struct world *world, struct operator_state *command)
{
    command->started_ns = world->now_ns;
    command->step = (struct sr_failover_step){0};
    command->run.progress = (struct sr_failover_progress){0};
    command->run.random = world_random(world, UINT32_MAX);
    command->run.cancels = world->faults.on && world_chance(world, 6);
    command->run.replaces_source = world->faults.on && world_chance(world, 2);
}

void operator_start(struct world *world, struct operator_state *command, const char *actor,
                    const char *region)
{
    command->is_running = true;
    command->at_ns = world->now_ns + world_random(world, 2000 * WORLD_MS);
    command->run =
        (struct sr_failover_run){.region = region,
                                 .actor = actor,
                                 .force = world_chance(world, 2),
                                 .allows_minority = world_has_bug(world, WORLD_BUG_ANY_MINORITY),
                                 .sign = sign,
                                 .arg = command};
    sr_arena_init(&command->arena, SIZE_MAX / 2);
    run_again(world, command);
}

void operator_close(struct operator_state *command)
{
    sr_arena_close(&command->arena);
}

static void run_survey(struct world *world, struct operator_state *command)
{
    struct sr_failover_survey *survey = &command->survey;
    sr_arena_reset(&command->arena);
    survey->count = 0;
    for (size_t i = 0; i < world->count; i++) {
        if (responds(world, &world->members[i])) {
            survey->statuses[survey->count++] =
                acceptor_status(&world->members[i], &command->arena);
        }
    }
    survey->now_ms = (world->now_ns - command->started_ns) / WORLD_MS;
}

/* Whether a member is down, but will start again. */
static bool is_any_restarting(const struct world *world)
{
    for (size_t i = 0; i < world->count; i++) {
        if (!world->members[i].alive && world->members[i].start_at_ns != WORLD_NEVER) {
            return true;
        }
    }
    return false;
}

/* Members that stop for good can leave the region without a majority. The operator then declares
 * them gone. That must be true: if two operators each declared the other's standby gone during its
 * restart, they would create two clusters, and the clients could be left with the fenced one. */
static void follow_advice(struct world *world, struct operator_state *command)
{
    const char *reason = command->step.reason;
    bool is_stuck = !world->faults.on && command->survey.now_ms > 30000;
    if (strstr(reason, "--new-source") != NULL) {
        command->run.replaces_source |= is_stuck;
    } else if (command->step.action != SR_FAILOVER_REJECT) {
        return;
    } else if (strstr(reason, "--force") != NULL) {
        command->run.force = true;
    } else if (strstr(reason, "is the primary") != NULL) {
        /* A switchover has got there first. */
        command->run.cancels = command->is_giving_up = true;
    } else if (is_stuck && world->failover.counts.fenced > 0 && !is_any_restarting(world)) {
        command->run.allows_minority = world->failover.has_allowed_minority = true;
    }
}

static void choose_step(struct world *world, struct operator_state *command)
{
    const struct sr_failover_step *step = &command->step;
    run_survey(world, command);
    command->step = sr_failover_plan(&command->run, &command->survey, &command->arena);
    command->calls = 0;
    world_trace(world, "operator %s's next step is %d: %.60s", command->run.actor,
                (int)step->action, step->reason != NULL ? step->reason : "");
    if (step->action == SR_FAILOVER_CALL) {
        forks_check_source(world, step);
    } else if (command->run.cancels && step->action != SR_FAILOVER_WAIT) {
        command->is_finished = command->is_giving_up && step->action == SR_FAILOVER_DONE;
        command->is_giving_up = false;
        run_again(world, command);
    } else if (step->action == SR_FAILOVER_DONE) {
        command->is_finished = true;
    } else {
        follow_advice(world, command);
    }
}

static void call_next(struct world *world, struct operator_state *command)
{
    const struct sr_failover_step *step = &command->step;
    struct member *member =
        &world->members[step->members.of[command->calls++]->header->member_id - 1];
    if (!responds(world, member)) {
        return;
    }
    if (world->faults.on && world_chance(world, step->method == SR_FAILOVER_PROMOTE ? 2 : 6)) {
        world->faults.aim_member = member->at;
        world->faults.aim_at_ns = world->now_ns + world_skewed(world, 0, 300 * WORLD_MS);
    }
    acceptor_call(member, &(struct sr_failover_call){.method = step->method,
                                                     .request = &step->request,
                                                     .actor = command->run.actor});
}

void operator_step(struct world *world, struct operator_state *command)
{
    bool is_calling = command->step.action == SR_FAILOVER_CALL;
    if (!command->is_running || command->is_finished || command->at_ns > world->now_ns) {
        return;
    }
    command->at_ns =
        world->now_ns + world_skewed(world, WORLD_MS, (world->faults.on ? 500 : 50) * WORLD_MS);
    if (world->now_ns - command->started_ns > TIMEOUT_NS ||
        (world->faults.on && world_chance(world, is_calling ? 10 : 100))) {
        world_trace(world, "operator %s runs the command again", command->run.actor);
        world->failover.counts.interrupted++;
        run_again(world, command);
    } else if (is_calling && command->calls < command->step.members.count) {
        call_next(world, command);
    } else {
        choose_step(world, command);
    }
}
