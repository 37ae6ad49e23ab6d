/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the steps that sr_failover_plan chooses, as client/cli/cluster/promote.c does. Each call
 * takes time and can be lost, so a step may rest on a stale survey. Faults target the member that
 * was called, and the command is interrupted at any point.
 */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "proto/lineage.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/cluster/cluster_command.h"
#include "tests/simulation/world.h"

#define TIMEOUT_NS (60000 * WORLD_MS)

static bool responds(struct world *world, const struct member *member)
{
    return member_serves(member) && !(world->faults.on && world_chance(world, 6));
}

void operator_close(struct world *world)
{
    struct operator_state *command = &world->failover.command;
    for (size_t i = 0; i < command->survey.count; i++) {
        strongroom__membership__free_unpacked(command->statuses[i].membership, NULL);
        sr_lineage_free(command->statuses[i].lineage);
    }
    command->survey.count = 0;
}

/* As in node/api/failover/failover.c. */
static void describe(struct member *member, sr_failover_status *status)
{
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    struct sr_consensus_info info;
    struct sr_store_point point;
    uint64_t at_ms = 0;
    sr_core_info(member->core, &info);
    sr_store_point(member->store, &point);
    sr_buf_close(&point.configuration);
    sr_check(sr_store_membership(member->store, &status->membership, NULL) == SR_OK);
    status->header->cluster_id = member->place.current_cluster_id;
    status->header->member_id = member->id;
    status->lineage = sr_lineage_copy(member->place.lineage->lineage);
    status->detached = member->place.lineage->detached;
    status->term = info.term;
    status->last_index = info.last_index;
    status->last_term = info.last_term;
    status->applied_index = point.index;
    status->applied_term = point.term;
    status->leader = info.active_leader;
    for (size_t i = sr_core_progress(member->core, progress, &at_ms); i > 0; i--) {
        status->voters_ready += progress[i - 1].role == SR_ROLE_VOTER && progress[i - 1].caught_up;
    }
}

static void run_survey(struct world *world)
{
    struct operator_state *command = &world->failover.command;
    struct sr_failover_survey *survey = &command->survey;
    operator_close(world);
    for (size_t i = 0; i < world->count; i++) {
        if (responds(world, &world->members[i])) {
            sr_failover_status *status = &command->statuses[survey->count];
            strongroom__v1__failover_status_response__init(status);
            status->header = &command->headers[survey->count];
            describe(&world->members[i], status);
            survey->statuses[survey->count++] = status;
        }
    }
    survey->waited_ms = (world->now_ns - command->started_ns) / WORLD_MS;
}

/* ---- Calls ---- */

/* Returns the member of @status if it accepts a call, and otherwise NULL. */
static struct member *reach(struct world *world, const sr_failover_status *status)
{
    struct member *member = &world->members[status->header->member_id - 1];
    if (!responds(world, member) || member->snapshot_due ||
        member->place.current_cluster_id != status->header->cluster_id) {
        return NULL;
    }
    if (world->faults.on && world_chance(world, 3)) {
        world->faults.aim_member = member->at;
        world->faults.aim_at_ns = world->now_ns + world_skewed(world, 0, 300 * WORLD_MS);
    }
    return member;
}

static void detach(struct world *world, struct member *member)
{
    struct sr_consensus_info info;
    sr_core_info(member->core, &info);
    if (info.active_leader == 0 ||
        (world->failover.command.survey.force &&
         strcmp(membership_region(info.active_leader - 1), membership_region(member->at)) != 0)) {
        world_trace(world, "operator detaches member %zu", member->at + 1);
        member->is_detaching = true;
        sr_core_detach(member->core, true);
    }
}

static void promote(struct world *world, struct member *member, const struct sr_failover_step *step)
{
    struct sr_promotion_request *request = &member->promotion;
    if (!member->place.lineage->detached) {
        return;
    }
    world_trace(world, "operator promotes member %zu with %zu voters", member->at + 1, step->count);
    *request = (struct sr_promotion_request){.cluster_id = 1 + world_random(world, UINT32_MAX),
                                             .voter_count = step->count,
                                             .time_ms = member_wall_ms(member)};
    for (size_t i = 0; i < step->count; i++) {
        request->voters[i] = step->members[i]->header->member_id;
    }
    (void)snprintf(request->region, sizeof(request->region), "%s", membership_region(member->at));
    member->snapshot_due = true; /* it restarts in the same way */
}

/* ---- The command ---- */

static void run_again(struct world *world)
{
    struct operator_state *command = &world->failover.command;
    command->started_ns = world->now_ns;
    command->step = (struct sr_failover_step){0};
    command->survey.has_promoted = false;
}

void operator_start(struct world *world, const char *region)
{
    struct operator_state *command = &world->failover.command;
    command->is_running = true;
    command->at_ns = world->now_ns + world_random(world, 2000 * WORLD_MS);
    command->survey.region = region;
    command->survey.force = world_chance(world, 2);
    command->survey.allows_minority = world_has_bug(world, WORLD_BUG_ANY_MINORITY);
    run_again(world);
}

/* Members that stop for good can leave the region without a majority. */
static void override_rejection(struct world *world)
{
    struct operator_state *command = &world->failover.command;
    const char *reason = command->step.reason;
    if (strstr(reason, "--force") != NULL) {
        command->survey.force = true;
    } else if (strstr(reason, "majority") != NULL && !world->faults.on &&
               world->failover.counts.fenced > 0 && command->survey.waited_ms > 30000) {
        command->survey.allows_minority = command->has_allowed_minority = true;
    } else if (strstr(reason, "--cancel") != NULL && !world->faults.on &&
               sr_failover_plan_cancel(&command->survey).action == SR_FAILOVER_ATTACH) {
        failover_cancel(world);
    } else if (strstr(reason, "is the primary") != NULL) {
        command->is_finished = true; /* a switchover has got there first */
    }
}

static void choose_step(struct world *world)
{
    struct operator_state *command = &world->failover.command;
    run_survey(world);
    command->step = sr_failover_plan(&command->survey);
    command->calls = 0;
    if (command->step.action == SR_FAILOVER_PROMOTE && world_has_bug(world, WORLD_BUG_ANY_SOURCE)) {
        const sr_failover_status *source = command->step.members[0];
        command->step.members[0] = command->step.members[command->step.count - 1];
        command->step.members[command->step.count - 1] = source;
    }
    world_trace(world, "operator's next step is %d: %.60s", (int)command->step.action,
                command->step.reason != NULL ? command->step.reason : "");
    if (command->step.action == SR_FAILOVER_PROMOTE) {
        forks_check_source(world, &command->step);
    } else if (command->step.action == SR_FAILOVER_DONE) {
        command->is_finished = true;
    } else if (command->step.action == SR_FAILOVER_REJECT) {
        override_rejection(world);
    }
}

void operator_step(struct world *world)
{
    struct operator_state *command = &world->failover.command;
    const struct sr_failover_step *step = &command->step;
    if (!command->is_running || command->is_finished || command->at_ns > world->now_ns) {
        return;
    }
    command->at_ns = world->now_ns + world_skewed(world, WORLD_MS, 500 * WORLD_MS);
    if (world->now_ns - command->started_ns > TIMEOUT_NS ||
        (world->faults.on && world_chance(world, step->action == SR_FAILOVER_WAIT ? 100 : 5))) {
        world_trace(world, "operator runs the command again");
        world->failover.counts.interrupted++;
        run_again(world);
    } else if (step->action == SR_FAILOVER_DETACH && command->calls < step->count) {
        struct member *member = reach(world, step->members[command->calls++]);
        if (member != NULL) {
            detach(world, member);
        }
    } else if (step->action == SR_FAILOVER_PROMOTE && command->calls++ == 0) {
        struct member *member = reach(world, step->members[0]);
        command->survey.has_promoted = true;
        if (member != NULL) {
            promote(world, member, step);
        }
    } else {
        choose_step(world);
    }
}
