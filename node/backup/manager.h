/* SPDX-License-Identifier: Apache-2.0
 *
 * Connects the backup scheduler and the restore tests (scheduler.h, restore_tests.h) to this node
 * and its consensus state. They have their own proposer, so that a claim never waits behind a
 * proposal of the controller.
 */
#ifndef SR_NODE_BACKUP_MANAGER_H
#define SR_NODE_BACKUP_MANAGER_H

#include "node/backup/scheduler.h"
#include "node/config/config.h"
#include "node/consensus/proposer.h"
#include "node/datadir/datadir.h"

struct sr_backup_manager;

/* How the node treats another cluster that a target announces. Any thread may call these. */
struct sr_successor_checks {
    /* Whether the valid @lineage has a higher generation with the operator's signature. */
    bool (*verify)(void *arg, const Strongroom__Lineage *lineage);
    /* As ignore_successor of struct sr_backup_env. */
    void (*ignore)(void *arg, const Strongroom__Generation *generation, const char *reason);
    void *arg;
};

/* Call this before consensus starts. The arguments must outlive the result, which makes no backups
 * until the first sr_backup_manager_switch. */
struct sr_backup_manager *sr_backup_manager_new(const struct sr_config *config,
                                                const struct sr_datadir *dir,
                                                struct sr_store *store, struct sr_origins *origins,
                                                struct sr_successor_checks checks);
void sr_backup_manager_start(struct sr_backup_manager *manager, struct sr_consensus *consensus);
/* Stop, and free, the backup scheduler and the restore tests. Both functions accept NULL. */
void sr_backup_manager_stop(struct sr_backup_manager *manager); /* before consensus stops */
void sr_backup_manager_free(struct sr_backup_manager *manager); /* after consensus stops */

/* Configuration, by one thread at a time between start and stop. Prepare changes nothing, and fails
 * like sr_backup_scheduler_open and sr_restore_tests_open. Then either switch to its result or
 * free it. A switch aborts running uploads, and @config must then outlive @manager. A switch to
 * NULL ends the backups. */
struct sr_backup_setup;
int sr_backup_manager_prepare(struct sr_backup_manager *manager, const struct sr_config *config,
                              struct sr_backup_setup **ret, struct sr_err *err);
void sr_backup_manager_switch(struct sr_backup_manager *manager, struct sr_backup_setup *setup);
void sr_backup_setup_free(struct sr_backup_setup *setup); /* accepts NULL */

/* Thread-safe. See sr_backup_scheduler_run_now. */
unsigned sr_backup_manager_run_now(struct sr_backup_manager *manager);
/* Thread-safe. See sr_backup_scheduler_has_checked. True if this node has no targets. */
bool sr_backup_manager_has_checked(struct sr_backup_manager *manager, uint64_t since_ms);
/* Thread-safe. Returns this node's view of targets, backups, and restore tests. */
void sr_backup_manager_view(const struct sr_backup_manager *manager,
                            struct sr_backup_scheduler_view *ret);

#endif
