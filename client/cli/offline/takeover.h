/* SPDX-License-Identifier: Apache-2.0
 *
 * The steps that `backup restore` and `cluster recover` share (decision 0200). Both replace a
 * cluster that may still exist, so they must stop it, and must never do that by mistake:
 *
 *   1. survey every target that the command line, the configuration, or the old policy names;
 *   2. read the control rows that the old cluster and all later ones have backed up there. If they
 *      have a later policy, repeat both steps for its targets;
 *   3. watch the heartbeats for one timeout, to find out whether a cluster is running;
 *   4. print each loss, and get the operator's consent to exactly those (consent.h);
 *   5. sign a generation above all that were seen;
 *   6. once the caller has built the state with those rows, announce it, and read the
 *      announcements again;
 *   7. read the backups that have arrived since step 2. The old cluster counts a change as
 * witnessed only if it sees no announcement afterward, so none of those is missed (decision 0204);
 *   8. list the backups that the new cluster has inherited. All others are remainders.
 *
 * Nothing before step 6 affects any cluster. After a crash, the command is run again, which only
 * uses up a number. A rehearsal runs only steps 1 and 2, and writes nothing. Every function blocks.
 */
#ifndef SR_CLIENT_CLI_OFFLINE_TAKEOVER_H
#define SR_CLIENT_CLI_OFFLINE_TAKEOVER_H

#include "client/cli/core/command.h"
#include "client/cli/offline/takeover_target.h"
#include "client/cli/util/consent.h"
#include "node/datadir/create.h"
#include "storage/backup/takeover/control_fetch.h"
#include "storage/mvcc/control/rows.h"

/* Those of the old policy, of the configuration, and of the later policies, and the source. */
#define TAKEOVER_TARGETS_MAX ((2 + SR_LATER_POLICIES_MAX) * SR_BACKUP_TARGETS_MAX + 1)

/* The keys that sign, and those of the parent. */
#define TAKEOVER_KEYRINGS_MAX   (SR_TAKEOVER_SIGNATURES_MAX + SR_RECOVERY_KEYS_MAX)

#define TAKEOVER_DISTRUSTED_MAX 8

extern const struct command_option takeover_options[];

/* The cluster whose state the new one gets. */
struct takeover_parent {
    Strongroom__Generation generation;
    int64_t revision; /* the last that the source has */
    uint64_t index;   /* the log index that the source has reached */
    /* The caller has all control rows up to that index. A disk may not, because its last entries
     * may never have been committed. */
    bool has_rows;
    struct sr_store *store; /* the history of a disk; NULL: a restore has none yet */
    const struct sr_archive_keyring *keyrings; /* these also decrypt its backups */
    size_t keyring_count;                      /* at most SR_RECOVERY_KEYS_MAX */
    struct sr_bytes signing_key;               /* of its backups; empty: it has none */
    const struct sr_policy *policy; /* NULL: unknown; the configuration's stands in for it */
    uint64_t policy_ms;             /* a time at which it had that policy, by its own clock */
    /* A policy with a higher stamp replaces that one. Zero if it is unknown. */
    struct sr_control_stamp policy_stamp;
    /* The highest generation that its disks know of, if that is a later one; otherwise zero. */
    Strongroom__Generation superseded_by;
};

/* Zero it first, and close it. */
struct takeover {
    struct losses losses;       /* the caller may add its own before takeover_plan */
    struct sr_buf control_rows; /* likewise; a merged list after takeover_plan */
    const struct sr_recovery_private
        *keys[SR_TAKEOVER_SIGNATURES_MAX]; /* from takeover_read_options */
    size_t key_count;
    uint64_t distrusted[TAKEOVER_DISTRUSTED_MAX]; /* the clusters of --distrust, likewise */
    size_t distrusted_count;
    struct sr_inherited inherited; /* the caller adds what its source had inherited */
    bool may_lack_keys;            /* the caller sets it: then no backup counts as inherited */
    /* The caller may find further losses while it builds the state. It must then call
     * losses_get_consent before step 6, even if it has found none. */
    bool defers_consent;
    /* The rest is private. */
    struct takeover_read *reads;           /* a list, newest first */
    struct sr_buf later_rows;              /* of step 7 */
    struct sr_control_stamp policy_stamp;  /* of the latest policy whose targets were read */
    const struct sr_config_backup *backup; /* of that policy; NULL: it has none, or is unknown */
    bool has_missed_sources;
    struct takeover_target targets[TAKEOVER_TARGETS_MAX];
    size_t target_count;
    struct takeover_clusters clusters;
    struct sr_policy later_policies[SR_LATER_POLICIES_MAX]; /* the targets borrow from them */
    size_t later_policy_count;
    struct sr_recovery_private *owned_keys[SR_TAKEOVER_SIGNATURES_MAX]; /* NULL: it is borrowed */
    Strongroom__SignedGeneration *generation;
    struct sr_backup_secret *backup_secret; /* of the new cluster */
    uint64_t abandoned_clusters[SR_ABANDONED_CLUSTERS_MAX];
    size_t abandoned_count;
    uint64_t running_cluster_id; /* that it stops, as the operator has accepted; 0: none */
};

/* Reads --distrust, and the files of --takeover-key. @recovery_key, which may be NULL and is
 * borrowed, signs too. SR_INVALID, or as sr_recovery_private_read. */
int takeover_read_options(struct takeover *takeover, const struct command_context *ctx,
                          const struct sr_recovery_private *recovery_key, struct sr_err *err);
/* Adds the target that a restore reads from, before takeover_plan. Its strings are borrowed. */
void takeover_add_source(struct takeover *takeover, struct sr_target_config settings,
                         const char *keys_url);
/* Runs steps 1 to 5, once. @config and the policy of @parent must outlive @takeover. @node_user
 * gets the files at a target that is a directory. SR_REJECTED: consent or a key is missing.
 * SR_CRYPTO. */
int takeover_plan(struct takeover *takeover, const struct command_context *ctx,
                  const struct sr_config *config, uid_t node_user,
                  const struct takeover_parent *parent, struct sr_err *err);
/* Instead of that, for a rehearsal: runs steps 1 and 2, and prints what it could not read. */
void takeover_rehearse(struct takeover *takeover, const struct sr_config *config,
                       const struct takeover_parent *parent);
/* The locations of the targets that were readable in step 1, other than the source's backups. They
 * borrow from the takeover. */
struct takeover_locations {
    struct sr_target *backups[TAKEOVER_TARGETS_MAX];
    size_t backups_count;
    struct sr_target *keys[TAKEOVER_TARGETS_MAX];
    size_t keys_count;
};
void takeover_list_locations(const struct takeover *takeover, struct takeover_locations *ret);
/* Returns the arguments with which sr_create runs steps 6 to 8. They borrow from @takeover, and are
 * zero if it was not planned, as for a rehearsal. */
struct sr_create_takeover takeover_for_create(struct takeover *takeover);
void takeover_close(struct takeover *takeover);

/* ---- takeover_control.c ---- */

/* Adds the rows of @source, which is at @url, to takeover->control_rows. If some cannot be read,
 * that is a loss. Its targets, its keys, and @url must outlive @takeover. This is for the target
 * that a restore gets its records from. With @plan, the restore itself reads all of those rows. */
void takeover_read_source(struct takeover *takeover, const struct sr_control_source *source,
                          const char *url, const struct sr_plan *plan);
/* Whether --distrust names @cluster_id. */
bool takeover_distrusts(const struct takeover *takeover, uint64_t cluster_id);
/* For takeover_plan, once all sources are read. SR_INVALID: --distrust names none of them. */
int takeover_check_distrusted(const struct takeover *takeover, struct sr_err *err);
/* Whether a key of the operator, or a takeover key of @policy, has signed @restored. */
bool takeover_is_signed(const struct takeover *takeover, const struct sr_policy *policy,
                        const Strongroom__SignedGeneration *restored);
/* For takeover_plan: does that for each surveyed target, and each cluster from @parent on that it
 * has not read there yet.
 * @policy is the parent's, or stands in for it. */
void takeover_read_targets(struct takeover *takeover, const struct takeover_parent *parent,
                           const struct sr_policy *policy);
/* For takeover_plan: adds a loss for each target whose backups of @parent end before its disk does,
 * but are not known to be of the same history. */
void takeover_list_other_histories(struct takeover *takeover, const struct takeover_parent *parent);
/* Step 7. SR_REJECTED: there is a loss that the operator has not accepted. Or the target's error.
 */
int takeover_read_again(struct takeover *takeover, struct sr_err *err);
/* Step 8: completes takeover->inherited. */
void takeover_list_inherited(struct takeover *takeover, const struct sr_create_history *history);
void takeover_close_reads(struct takeover *takeover);
/* Sets @ret to the stamp of the policy in the flushed @store, or to zero. Fails as sr_control_read.
 */
int takeover_read_policy_stamp(struct sr_store *store, struct sr_control_stamp *ret,
                               struct sr_err *err);
/* Prints what the new cluster has gotten from those rows. */
void takeover_print_merged(const struct sr_control_installed *merged);

/* Iterates over the clusters whose backups have been read at @url, and returns NULL after the last.
 * Set *@read to NULL first. */
const struct sr_known_backups *takeover_next_known(const struct takeover *takeover, const char *url,
                                                   const struct takeover_read **read);

/* ---- takeover_hidden.c ---- */

/* After step 2: adds a loss for each target where delete markers hide something later than what has
 * been read. Raises @number to the highest hidden generation. */
void takeover_list_hidden(struct takeover *takeover, const Strongroom__Generation *parent,
                          uint64_t *number);

#endif
