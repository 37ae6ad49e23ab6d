/* SPDX-License-Identifier: Apache-2.0
 *
 * One run of strongroom restore. restore_options.c fills in what is wanted, and restore.c does it.
 */
#ifndef SR_CLIENT_CLI_BACKUP_RESTORE_INTERNAL_H
#define SR_CLIENT_CLI_BACKUP_RESTORE_INTERNAL_H

#include "client/cli/backup/source.h"
#include "node/datadir/destination.h"
#include "node/datadir/from_backup.h"

/* How many damaged archives --salvage leaves out. If there are more, something else is wrong. */
#define RESTORE_EXCLUDED_MAX 64
/* How many objects are fetched at a time. Most are small, and take time only to wait for. */
#define PARALLEL     8
#define PARALLEL_MAX 32

struct restore {
    struct source source;
    struct sr_restore_options plan_options;
    const char *config_path;
    const char *key_path;
    const char *to;
    const char *fetch_dir; /* --work */
    bool dry_run;
    int64_t bump;
    struct sr_config *config;
    struct sr_recovery_private *key;
    struct sr_target *targets[PARALLEL_MAX]; /* the same one, opened several times */
    int64_t parallel;                        /* how often */
    struct sr_plan *plan;
    struct sr_destination destination; /* of data_dir */
    char *data_dir;                    /* the configuration's own, put back before that is freed */
    int lock_fd;
    struct sr_plan_exclusion
        excluded[RESTORE_EXCLUDED_MAX]; /* damaged archives that are left out */
    bool needs_replan;                  /* one more is damaged: make another plan */
    struct sr_err err;
};

/* ---- restore_options.c ---- */

/* Print @text to standard error, behind the name of the command. */
void restore_print_error(const char *text);
/* Fill @restore from the command line. EXIT_DONE, or an exit code after it has said what is wrong.
 */
int restore_parse_options(int argc, char **argv, struct restore *restore);

#endif
