/* SPDX-License-Identifier: Apache-2.0
 *
 * The state of one `takeover restore`, and the steps that command.c runs in order. Private to this
 * folder. Every function blocks, runs on the main thread, and leaves its error in restore->err.
 */
#ifndef SR_CLI_OFFLINE_RESTORE_RESTORE_H
#define SR_CLI_OFFLINE_RESTORE_RESTORE_H

#include <limits.h>
#include <stdio.h>

#include "cli/backup/restore_print.h"
#include "cli/backup/source.h"
#include "cli/offline/takeover.h"
#include "node/datadir/from_backup.h"

/* How many corrupt archives a restore skips. Each costs a new plan. At one more, the command fails
 * with the error of that archive. */
#define RESTORE_EXCLUDED_MAX 64

#define RESTORE_NEEDS_NEWER_KEY                                                                    \
    "the subject keys need a newer recovery key: add it as another --recovery-key"

struct restore {
    struct source source;
    struct sr_restore_options plan_options;
    const char *config_path;
    const char *to;
    /* When the rehearsal started, from which its report measures the recovery time. It is 0 for a
     * real restore. */
    uint64_t rehearsal_ms;
    /* Set by --new-policy. The policy in the backup may name only administrators whose keys are
     * lost, or targets that no longer exist. */
    bool drops_policy;
    const char *fetch_dir; /* --work */
    bool dry_run;
    struct sr_policy old_policy; /* of the newest backup; the takeover borrows from it */
    const char *accepted;        /* --accept */
    struct takeover takeover;
    struct takeover_parent parent;
    struct sr_archive_keyring keyrings[SR_RECOVERY_KEYS_MAX]; /* one for each --recovery-key */
    /* The recovery key that decrypts the full backup. Of the recovery keys, only this one signs the
     * takeover, as a --takeover-key does. Two signatures can stop a running cluster, which a second
     * --recovery-key must not do by accident. */
    const struct sr_recovery_private *key;
    struct takeover_locations locations;
    size_t surveyed_lost_archives; /* the value of lost_archives at the takeover's survey */
    /* The losses that need consent in a rehearsal, which must not pass with corrupt backups. Those
     * of its takeover are only printed, because it stops no cluster. */
    struct losses rehearsal_losses;
    struct sr_config *config;
    struct sr_plan *plan;
    struct sr_plan *substitute; /* of another target, if it replaces a corrupt archive; or NULL */
    char substitute_dir[PATH_MAX]; /* for its archives, whose names can be those of the source's */
    struct sr_plan *later_plan;    /* without the bound of --at, for the audit log; or NULL */
    struct sr_archive_keyring later_keyrings[SR_READ_KEYRINGS_MAX]; /* for that plan */
    struct sr_err later_plan_loss;         /* why there is no such plan, despite a bound */
    struct sr_subject_keys_name keys_head; /* that the plan has found; zero: none */
    bool has_intact_keys;                  /* those are complete, and at a location of --from */
    struct sr_fetch fetch;                 /* of the source's archives */
    size_t lost_archives;                  /* how many the download has skipped or replaced */
    struct sr_destination destination;     /* of data_dir */
    char *data_dir; /* the configured value, restored before the configuration is freed */
    int lock_fd;
    struct sr_plan_exclusion excluded[RESTORE_EXCLUDED_MAX]; /* corrupt archives to skip */
    struct sr_err corruption; /* the first reason for plan_options.salvage */
    struct restore_progress progress;
    struct sr_err err;
};

static inline void restore_print_error(const char *text)
{
    fprintf(stderr, "strongroom takeover restore: %s\n", text);
}

static inline struct sr_targets restore_targets_of(struct restore *restore)
{
    return (struct sr_targets){restore->source.targets, restore->source.count};
}

/* Returns the plan that the records come from. */
static inline const struct sr_plan *restore_records_plan(const struct restore *restore)
{
    return restore->substitute != NULL ? restore->substitute : restore->plan;
}

static inline struct losses *restore_losses_of(struct restore *restore)
{
    return restore->rehearsal_ms != 0 ? &restore->rehearsal_losses : &restore->takeover.losses;
}

/* Any other error of a target may be transient. */
static inline bool restore_is_lost(int status)
{
    return status == SR_NOT_FOUND || status == SR_CORRUPT;
}

/* ---- plan.c ---- */

/* Reads the manifests at the source, prints the plan, and sets restore->plan, also after a failure.
 * Sets restore->key too. SR_KEY, or as sr_plan_create. */
int restore_make_plan(struct restore *restore);
/* SR_KEY: no --recovery-key of @source decrypts one of the archives of @plan. */
int restore_check_keys(const struct source *source, const struct sr_plan *plan, struct sr_err *err);
/* Fails before the download if the subject keys are unreachable or cannot be decrypted. Missing or
 * corrupt ones fail only a dry run, because the build can fall back on older keys and other
 * targets. The keys are not kept: the build fetches them again, because a subject may be erased in
 * the meantime. */
int restore_check_subject_keys(struct restore *restore);

/* ---- takeover.c ---- */

/* Reads all targets, lists the losses that they and the plan show, and starts to watch the
 * heartbeats. It also finds the targets that can replace a corrupt archive. A further call discards
 * the earlier takeover, which has relied on an archive that is now skipped. Fails as
 * takeover_read_options, takeover_survey, and sr_subject_keys_for do. */
int restore_survey(const struct command_context *ctx, struct restore *restore);
/* Waits for the end of the watch, completes the list of losses, and signs the takeover. If the
 * download has lost an archive since the survey, it repeats that first. Fails as the survey and
 * takeover_plan do. */
int restore_plan_takeover(const struct command_context *ctx, struct restore *restore);
/* Returns where the build looks for subject keys, after the survey. It borrows from @restore. */
struct sr_subject_source restore_subject_source(struct restore *restore);
/* Fills @ret for the build, after the survey. Its plan is NULL if the restore has no bound, or the
 * later backups are unusable. It borrows from @restore. Fails if the source is unavailable. */
int restore_find_later_audit(struct restore *restore, struct sr_later_audit *ret);
/* For sr_restore.confirm, with the restore as @arg. Adds the losses that only the built state
 * shows, and gets the consent to all. SR_REJECTED: it is missing. */
int restore_confirm_losses(void *arg, const struct sr_stage_result *result, struct sr_err *err);

/* ---- download.c ---- */

/* Downloads the archives of the plan, after the survey. If one is lost, it uses another target, or
 * else plans again without it, and increases restore->lost_archives. SR_CLOSED: the optional
 * @pausing was set, and a further call continues. Otherwise it fails as sr_restore_fetch. */
int restore_download(struct restore *restore, const atomic_bool *pausing);
/* Removes only the downloaded archives, because --work may name a directory with other files. */
void restore_clear_downloads(const struct restore *restore);

/* ---- build.c ---- */

/* Builds the data directory from the downloads, gets the consent, announces the takeover, installs
 * the directory, and prints the result. Fails as sr_restore_create. */
int restore_build(struct restore *restore);

#endif
