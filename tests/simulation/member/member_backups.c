/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the real node/backup on a member, and the controller's tasks for the backup secret and for
 * erasure.
 */
#include "base/alloc.h"
#include "node/backup/manager.h"
#include "node/cluster/backup_secret.h"
#include "node/cluster/erasure/task.h"
#include "proto/command.h"
#include "tests/simulation/world.h"

#define ROUND_NS (500 * WORLD_MS)

struct member_backups {
    struct sr_config config;
    struct sr_backup_manager *jobs;
    struct sr_proposer *proposer;
    pthread_t controller;
};

static size_t get_progress(void *arg, struct sr_member_progress out[SR_MEMBERS_MAX],
                           uint64_t *ret_age_ms)
{
    const struct member *member = arg;
    uint64_t at_ms = 0;
    size_t count = sr_core_progress(member->core, out, &at_ms);
    *ret_age_ms = member_clock_ns(member) / WORLD_MS - at_ms;
    return count;
}

static enum sr_api_error propose_backup(void *arg, const Strongroom__BackupChange *change)
{
    const struct member *member = arg;
    return sr_proposer_propose(member->backups->proposer,
                               SR_COMMAND(BACKUP, backup, sr_unconst(change)), "controller",
                               SR_REQUEST_TIMEOUT_MS);
}

static void *run_controller(void *arg)
{
    struct member *member = arg;
    struct sr_backup_secret_task secret = {0};
    SR_AUTO(sr_erasure_task_close) struct sr_erasure_task erasure = {0};
    struct sr_controller_options options = {
        .self = member->id,
        .store = member->store,
        .backup = true,
        .env = {.progress = get_progress, .backup = propose_backup, .arg = member}};
    struct sr_controller_loop_options node = {.config = &member->backups->config,
                                              .self = member->id,
                                              .store = member->store,
                                              .consensus = member->api.context.consensus,
                                              .proposer = member->backups->proposer};
    for (struct sr_consensus_info info; member_info(member, &info); threads_sleep(ROUND_NS)) {
        SR_SHARED const Strongroom__Membership *membership = sr_store_membership(member->store);
        sr_backup_secret_tick(&secret, &options, info.is_leader, membership);
        sr_erasure_task_react(&erasure, &node);
        sr_erasure_task_tick(&erasure, &node);
    }
    return NULL;
}

void member_backups_start(struct member *member)
{
    if (member->world->config.backup == NULL) {
        return;
    }
    struct member_backups *backups = member->backups = sr_zalloc(sizeof(*backups));
    struct sr_err err;
    backups->config = member->world->config;
    backups->config.data_dir = member->dir;
    backups->config.name = strrchr(member->dir, '/') + 1;
    threads_enter(member);
    struct sr_backup_setup *setup = NULL;
    backups->jobs = sr_backup_manager_new(&backups->config, &member->place, member->store,
                                          &member->api.origins, failover_successor_checks(member));
    sr_check(sr_backup_manager_prepare(backups->jobs, &backups->config, &setup, &err) == SR_OK);
    sr_backup_manager_start(backups->jobs, member->api.context.consensus);
    sr_backup_manager_switch(backups->jobs, setup);
    backups->proposer = sr_proposer_new(&member->api.origins);
    sr_proposer_start(backups->proposer, member->api.context.consensus);
    sr_check(pthread_create(&backups->controller, NULL, run_controller, member) == 0);
    threads_enter(NULL);
}

void member_backups_stop(struct member *member)
{
    struct member_backups *backups = member->backups;
    if (backups == NULL) {
        return;
    }
    threads_enter(member);
    sr_backup_manager_stop(backups->jobs);
    sr_check(pthread_join(backups->controller, NULL) == 0);
    sr_backup_manager_free(backups->jobs);
    sr_proposer_free(backups->proposer);
    threads_enter(NULL);
    threads_close(member);
    sr_free(backups);
    member->backups = NULL;
}
