/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens the backup target that `takeover restore`, `backup test`, and `backup verify` read. It is
 * either a target of a node's configuration, or one that the options describe.
 */
#ifndef SR_CLI_BACKUP_SOURCE_H
#define SR_CLI_BACKUP_SOURCE_H

#include "base/err.h"
#include "cli/core/command.h"
#include "node/config/config.h"
#include "storage/backup/restore/plan.h"
#include "storage/backup/restore/subject_keys_fetch.h"
#include "storage/target/target.h"

#define SOURCE_PARALLEL_MAX 32
#define SOURCE_PEERS_MAX    SR_BACKUP_TARGETS_MAX /* the values of --from after the first */
#define SOURCE_OPTIONS      source_options, bucket_options

extern const struct command_option source_options[], bucket_options[];

/* Strings are borrowed from the command line. */
struct source {
    struct sr_target_config flags;
    const char *target;     /* its name in the configuration */
    bool ignore_rate_limit; /* ignore the configured bytes_per_second */
    /* If set, the flags apply only to buckets in the same cloud as this one. */
    const char *first_url;
    uint64_t cluster_id;
    const char *signed_by;

    /* Set by source_open. */
    struct sr_config *config;                                     /* from --config, or NULL */
    const struct sr_recovery_private *keys[SR_RECOVERY_KEYS_MAX]; /* from --recovery-key; owned */
    size_t key_count;
    const struct sr_recovery_private *key;     /* the first of those, or NULL */
    struct sr_target *peers[SOURCE_PEERS_MAX]; /* for `subjects` */
    struct sr_subject_source subjects;
    struct sr_target_config settings; /* of the target */
    const char *keys_url;             /* of the subject keys; NULL: they are with the backups */
    struct sr_announcement current;   /* without a body if it is unknown */
    struct sr_announcement current_at_keys; /* likewise, the highest where subject keys are */
    /* Of the last cluster that a restore trusts, if it has had to try that one's subject keys. */
    struct sr_announcement trusted;
    const Strongroom__Announcement *keys_announcement; /* one of those three, for `subjects` */
    char current_signer[SR_FINGERPRINT_CHARS + 1];     /* for `subjects` */
    struct sr_target *targets[SOURCE_PARALLEL_MAX];    /* the same target, once per thread */
    size_t count;
};

/* Reads the options into @source. Returns EXIT_DONE, or prints an error and returns EXIT_USAGE. */
int source_parse(const struct command_context *ctx, struct source *source);
/* Returns the target that the options select from @backup, which may be NULL, with their overrides.
 * Its strings are borrowed. SR_INVALID: not exactly one target is named, or the name is unknown. */
int source_select(const struct source *source, const struct sr_config_backup *backup,
                  struct sr_config_target *ret, struct sr_err *err);
/* Returns the owner of the directory that @url names, or 0 if there is none. */
uid_t source_directory_owner(const char *url);
/* Loads the files that the options name, and opens the target @count times. Each handle loads its
 * credentials on first use. Call source_close even after a failure. Errors as below. */
int source_open(struct command_context *ctx, struct source *source, size_t count,
                struct sr_err *err);
/* Opens the target once. Options override the settings of a configured target with the same URL.
 * The process ignores SIGPIPE from then on. SR_INVALID: not exactly one target is named. Other
 * errors are those of sr_target_open. */
int source_open_target(struct source *source, struct sr_target **ret, struct sr_err *err);
void source_close(struct source *source);
/* Returns the current generation at the target, or NULL if it is unknown. */
const Strongroom__Generation *source_current(const struct source *source);
/* Makes the cluster of @announcement, which is borrowed, the one whose subject keys replace those
 * that it has deleted. */
void source_use_keys_of(struct source *source, const Strongroom__Announcement *announcement);
/* Copies the cluster ID, the current generation, and the required signer to @options. */
void source_set_plan_options(const struct source *source, struct sr_restore_options *options);

#endif
