/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides the environment of the scheduler and the restore tests: this member's role, the
 * membership, and a way to propose commands.
 */
#include "node/backup/manager.h"

#include <stdatomic.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "node/backup/restore_test/restore_tests.h"
#include "node/config/backup.h"
#include "proto/command.h"
#include "storage/state/backup/successor.h"
#include "storage/state/cluster/cluster.h"

#define CHANGE_TIMEOUT_MS 5000
/* During shutdown, claims are released only if that succeeds quickly. */
#define LAST_CHANGE_TIMEOUT_MS 500

/* The scheduler and restore tests of one configuration. Both are NULL if backups are disabled. */
struct sr_backup_setup {
    struct sr_backup_scheduler *scheduler;
    struct sr_restore_tests *tests;
    struct sr_backup_setup *older; /* stopped; the admin port may still read its metrics */
};

struct sr_backup_manager {
    const struct sr_config *config;
    struct sr_store *store;
    struct sr_proposer *proposer;
    const struct sr_datadir *dir;
    _Atomic(struct sr_backup_setup *) setup;
    struct sr_consensus *consensus;
    struct sr_successor_checks checks;
    atomic_bool stopping;
};

/* ---- The scheduler's environment ---- */

static void flush(void *arg, uint64_t index)
{
    const struct sr_backup_manager *manager = arg;
    sr_consensus_flush(manager->consensus, index);
}

static bool is_rehearsal(struct sr_store *store)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(store);
    return membership->rehearsal != NULL;
}

static enum sr_backup_rank rank(void *arg)
{
    const struct sr_backup_manager *manager = arg;
    struct sr_consensus_info info;
    sr_consensus_info(manager->consensus, &info);
    if (info.role != SR_ROLE_VOTER || info.leader == 0 || sr_store_is_quarantined(manager->store) ||
        !sr_backup_is_current(manager->store, manager->dir->current_cluster_id) ||
        is_rehearsal(manager->store)) {
        return SR_RANK_NONE;
    }
    /* A single voter has no follower to defer to. */
    return info.is_leader && info.voters > 1 ? SR_RANK_LEADER : SR_RANK_FOLLOWER;
}

static bool is_member(void *arg, uint64_t member)
{
    const struct sr_backup_manager *manager = arg;
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(manager->store);
    return membership->epoch == 0 || sr_cluster_member(membership, member) != NULL;
}

static size_t progress(void *arg, struct sr_member_progress out[SR_MEMBERS_MAX])
{
    const struct sr_backup_manager *manager = arg;
    uint64_t age_ms = 0;
    return sr_consensus_progress(manager->consensus, out, &age_ms);
}

static enum sr_api_error propose_backup(void *arg, const Strongroom__BackupChange *change)
{
    const struct sr_backup_manager *manager = arg;
    unsigned timeout_ms =
        atomic_load(&manager->stopping) ? LAST_CHANGE_TIMEOUT_MS : CHANGE_TIMEOUT_MS;
    return sr_proposer_propose(manager->proposer, SR_COMMAND(BACKUP, backup, sr_unconst(change)),
                               manager->config->name, timeout_ms);
}

static enum sr_api_error propose_erasure(void *arg, const Strongroom__ErasureChange *change)
{
    const struct sr_backup_manager *manager = arg;
    return sr_proposer_propose(manager->proposer, SR_COMMAND(ERASURE, erasure, sr_unconst(change)),
                               manager->config->name, LAST_CHANGE_TIMEOUT_MS);
}

static enum sr_api_error audit(void *arg, const Strongroom__V1__AuditChange *change)
{
    const struct sr_backup_manager *manager = arg;
    return sr_proposer_propose(manager->proposer, SR_COMMAND(AUDIT, audit, sr_unconst(change)),
                               manager->config->name, CHANGE_TIMEOUT_MS);
}

static bool supersede(void *arg, const Strongroom__Lineage *lineage)
{
    const struct sr_backup_manager *manager = arg;
    if (!manager->checks.verify(manager->checks.arg, lineage)) {
        return false;
    }
    sr_consensus_supersede(manager->consensus, lineage);
    return true;
}

static void ignore_successor(void *arg, const Strongroom__Generation *generation,
                             const char *reason)
{
    const struct sr_backup_manager *manager = arg;
    manager->checks.ignore(manager->checks.arg, generation, reason);
}

static void on_full_backup(void *arg)
{
    const struct sr_backup_manager *manager = arg;
    sr_restore_tests_wake(atomic_load(&manager->setup)->tests);
}

/* ---- Lifecycle ---- */

static int open_both(struct sr_backup_manager *manager, const struct sr_config *config,
                     struct sr_backup_setup *setup, struct sr_err *err)
{
    const struct sr_datadir *dir = manager->dir;
    struct sr_backup_env env = {.rank = rank,
                                .is_member = is_member,
                                .change = propose_backup,
                                .erasure = propose_erasure,
                                .audit = audit,
                                .progress = progress,
                                .on_full_backup = on_full_backup,
                                .flush = flush,
                                .supersede = supersede,
                                .ignore_successor = ignore_successor,
                                .arg = manager};
    struct sr_backup_scheduler_options scheduler = {
        .config = config->backup,
        .cluster_name = config->cluster.name,
        .member_name = config->name,
        .cluster_id = dir->current_cluster_id,
        .member_id = dir->member_id,
        .store = manager->store,
        .env = env,
    };
    struct sr_restore_tests_options tests = {
        .config = config->backup,
        .member_name = config->name,
        .cluster_id = dir->current_cluster_id,
        .member_id = dir->member_id,
        .store = manager->store,
        .data_dir = dir->path,
        .is_successor = atomic_load(&manager->setup)->older != NULL,
        .disk_reserve_bytes = config->storage.disk_reserve_bytes,
        .env = env,
    };
    SR_TRY(sr_config_check_algorithms(config->backup, err));
    SR_TRY(sr_backup_scheduler_open(&scheduler, &setup->scheduler, err));
    return sr_restore_tests_open(&tests, &setup->tests, err);
}

int sr_backup_manager_prepare(struct sr_backup_manager *manager, const struct sr_config *config,
                              struct sr_backup_setup **ret, struct sr_err *err)
{
    struct sr_backup_setup *setup = sr_zalloc(sizeof(*setup));
    if (config->backup != NULL && open_both(manager, config, setup, err) != SR_OK) {
        sr_backup_setup_free(setup);
        return sr_err_prefix(err, "backup");
    }
    *ret = setup;
    return SR_OK;
}

void sr_backup_setup_free(struct sr_backup_setup *setup)
{
    while (setup != NULL) {
        struct sr_backup_setup *older = setup->older;
        sr_backup_scheduler_free(setup->scheduler);
        sr_restore_tests_free(setup->tests);
        sr_free(setup);
        setup = older;
    }
}

struct sr_backup_manager *sr_backup_manager_new(const struct sr_config *config,
                                                const struct sr_datadir *dir,
                                                struct sr_store *store, struct sr_origins *origins,
                                                struct sr_successor_checks checks)
{
    struct sr_backup_manager *manager = sr_zalloc(sizeof(*manager));
    manager->config = config;
    manager->checks = checks;
    manager->dir = dir;
    manager->store = store;
    manager->setup = sr_zalloc(sizeof(struct sr_backup_setup));
    manager->proposer = sr_proposer_new(origins);
    return manager;
}

static void start_both(struct sr_backup_manager *manager)
{
    const struct sr_backup_setup *setup = manager->setup;
    atomic_store(&manager->stopping, false);
    if (setup->scheduler != NULL) {
        sr_backup_scheduler_start(setup->scheduler);
        sr_restore_tests_start(setup->tests);
    }
}

static void stop_both(struct sr_backup_manager *manager)
{
    const struct sr_backup_setup *setup = manager->setup;
    atomic_store(&manager->stopping, true);
    sr_backup_scheduler_stop(setup->scheduler);
    sr_restore_tests_stop(setup->tests);
}

void sr_backup_manager_start(struct sr_backup_manager *manager, struct sr_consensus *consensus)
{
    manager->consensus = consensus;
    sr_proposer_start(manager->proposer, consensus);
    start_both(manager);
}

void sr_backup_manager_switch(struct sr_backup_manager *manager, struct sr_backup_setup *setup)
{
    setup = setup != NULL ? setup : sr_zalloc(sizeof(*setup));
    stop_both(manager);
    setup->older = manager->setup;
    if (setup->older->scheduler != NULL) {
        sr_backup_scheduler_retire(setup->older->scheduler, setup->scheduler != NULL);
        sr_restore_tests_retire(setup->older->tests);
    }
    manager->setup = setup;
    start_both(manager);
}

void sr_backup_manager_stop(struct sr_backup_manager *manager)
{
    if (manager != NULL) {
        stop_both(manager);
        sr_proposer_stop(manager->proposer);
    }
}

void sr_backup_manager_free(struct sr_backup_manager *manager)
{
    if (manager != NULL) {
        sr_backup_setup_free(manager->setup);
        sr_proposer_free(manager->proposer);
        sr_free(manager);
    }
}

unsigned sr_backup_manager_run_now(struct sr_backup_manager *manager)
{
    const struct sr_backup_setup *setup = manager->setup;
    return setup->scheduler == NULL ? 0 : sr_backup_scheduler_run_now(setup->scheduler);
}

bool sr_backup_manager_has_checked(struct sr_backup_manager *manager, uint64_t since_ms)
{
    const struct sr_backup_setup *setup = manager->setup;
    return setup->scheduler == NULL || sr_backup_scheduler_has_checked(setup->scheduler, since_ms);
}

void sr_backup_manager_view(const struct sr_backup_manager *manager,
                            struct sr_backup_scheduler_view *ret)
{
    const struct sr_backup_setup *setup = manager->setup;
    sr_backup_scheduler_view(setup->scheduler, ret);
    sr_restore_tests_view(setup->tests, ret);
}
