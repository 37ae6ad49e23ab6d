/* SPDX-License-Identifier: Apache-2.0
 *
 * Connects the backup scheduler and the restore tests (scheduler.h, restore_tests.h) to this node
 * and its consensus state. They have their own proposer, so that a claim never waits behind a
 * proposal of the controller.
 */
#ifndef SR_NODE_BACKUP_BACKUPS_H
#define SR_NODE_BACKUP_BACKUPS_H

#include "node/backup/scheduler.h"
#include "node/config/config.h"
#include "node/consensus/proposer.h"
#include "node/datadir/datadir.h"

struct sr_backups;

/* Call this before consensus starts. The arguments must outlive the result, which makes no backups
 * until the first sr_backups_switch. */
struct sr_backups *sr_backups_new(const struct sr_config *config, const struct sr_datadir *dir,
                                  struct sr_store *store, struct sr_origins *origins);
void sr_backups_start(struct sr_backups *backups, struct sr_consensus *consensus);
/* Stop, and free, the backup scheduler and the restore tests. Both functions accept NULL. */
void sr_backups_stop(struct sr_backups *backups); /* before consensus stops */
void sr_backups_free(struct sr_backups *backups); /* after consensus stops */

/* Configuration, by one thread at a time between start and stop. Prepare changes nothing, and fails
 * like sr_backup_scheduler_open and sr_restore_tests_open. Then either switch to its result or
 * discard it. A switch aborts running uploads, and @config must then outlive @backups. A switch to
 * NULL ends the backups. */
struct sr_backups_setup;
int sr_backups_prepare(struct sr_backups *backups, const struct sr_config *config,
                       struct sr_backups_setup **ret, struct sr_err *err);
void sr_backups_switch(struct sr_backups *backups, struct sr_backups_setup *setup);
void sr_backups_discard(struct sr_backups_setup *setup); /* accepts NULL */

/* Thread-safe. See sr_backup_scheduler_run_now. */
unsigned sr_backups_run_now(struct sr_backups *backups);
/* Thread-safe. Returns this node's view of targets, backups, and restore tests. */
void sr_backups_view(const struct sr_backups *backups, struct sr_backup_scheduler_view *ret);

#endif
