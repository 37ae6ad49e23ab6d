/* SPDX-License-Identifier: Apache-2.0
 *
 * The steps that `takeover restore` and `takeover recover` share (decision 0200). Both replace a
 * cluster that may still exist, so they must stop it, and must never do that by mistake.
 *
 * The new cluster gets its records from the source: the backups or the disks of its parent. Control
 * rows are facts about access, such as users, legal holds, and erasures. They must not roll back,
 * so they are read from every backup target. A generation orders the clusters, and an old node
 * stops for good when a target announces a higher one that a takeover key has signed.
 *
 * 1. Survey every target that the command line, the configuration, or the old policy names.
 * 2. Read the control rows that the parent and all later clusters have backed up there. If they
 *    have a later policy, repeat both steps for its targets (storage/backup/takeover/reader.h).
 * 3. Watch the heartbeats at the targets for one timeout, to find out whether a cluster is running.
 *    The caller can work meanwhile (takeover_watch.h).
 * 4. Print each loss, and get the operator's consent to exactly those (consent.h).
 * 5. Sign a generation above all that were seen.
 * 6. Once the caller has built the state with those rows, announce the generation. Then read the
 *    announcements again, to detect a concurrent takeover.
 * 7. Read the backups that have arrived since step 2. The old cluster reports a change as safe
 *    (witnessed) only if it sees no announcement after storing it, so none of those is missed
 *    (decision 0204).
 * 8. List the backups whose contents the new cluster has. It may delete the keys of these inherited
 *    backups. All others are remainders, and are kept.
 *
 * Nothing before step 6 affects any cluster. An announcement cannot be withdrawn, so a later error
 * or crash can leave the old cluster stopped, and no new one. The command is then run again, and
 * takes a higher generation. Without any key to sign with, step 6 announces nothing. A rehearsal,
 * which is an exercise, runs only steps 1 and 2, and writes nothing. Every function blocks.
 */
#ifndef SR_CLI_OFFLINE_TAKEOVER_H
#define SR_CLI_OFFLINE_TAKEOVER_H

#include "cli/core/command.h"
#include "cli/offline/takeover_target.h"
#include "cli/offline/takeover_watch.h"
#include "cli/util/consent.h"
#include "node/datadir/create.h"
#include "storage/backup/takeover/reader.h"

extern const struct command_option takeover_options[];

/* The cluster whose state the new one gets. */
struct takeover_parent {
    Strongroom__Generation generation;
    /* The last revision that the source has. Later backups at a target are a loss. */
    int64_t revision;
    uint64_t index; /* the log index that the source has reached */
    /* The history of a disk, against which takeover_list_other_histories checks the backups. It is
     * NULL for a restore, which has none yet. */
    struct sr_store *store;
    const struct sr_archive_keyring *keyrings; /* these also decrypt its backups */
    size_t keyring_count;                      /* at most SR_RECOVERY_KEYS_MAX */
    /* The key that signs its backups; empty: it has none. The signer of control rows is checked,
     * because any writer of a target could store rows that make it an administrator. */
    struct sr_bytes signing_key;
    const struct sr_policy *policy; /* NULL: unknown; the configuration's stands in for it */
    /* A time at which it had that policy, by its own clock. It decides whether the policy or a
     * heartbeat has the later list of takeover keys. */
    uint64_t policy_ms;
    /* A policy with a higher stamp replaces that one. Zero if it is unknown. */
    struct sr_control_stamp policy_stamp;
    /* The highest generation that its disks know of, if that is a later one; otherwise zero. The
     * new generation must be above it, even if no reachable target shows it. */
    Strongroom__Generation superseded_by;
};

/* Zero it first, and close it. */
struct takeover {
    struct losses losses; /* the caller may add its own before takeover_plan */
    /* The caller may use its trust after takeover_read_options, and its results after the survey.
     */
    struct sr_takeover_reader reader;
    struct sr_inherited inherited; /* the caller adds what its source had inherited */
    /* A recovery sets these to the merged control rows of its disk, and the ID of that cluster,
     * whose backups are then checked for conflicts (takeover_conflicts.h). */
    struct sr_buf disk_rows;
    uint64_t disk_cluster_id;
    /* The caller sets it if subject keys were lost. Then no backup's records count as inherited,
     * because another target may have the only copy of those keys. */
    bool may_lack_keys;
    /* The caller may find further losses while it builds the state. With this flag, step 4 does not
     * check the digest of --accept, which may cover those too. The caller must then call
     * losses_get_consent before step 6, even if it has found none. Step 6 aborts if a loss has not
     * been accepted. */
    bool defers_consent;
    /* With defers_consent: such losses are likely. Step 4 then only prints the list, so that the
     * operator does not have to consent twice. */
    bool expects_losses;
    /* The highest revision of any source so far. The caller adds those of its own names or disks,
     * with the functions of takeover_revision.c. */
    int64_t shown_revision;
    /* Step 3. The caller may read is_over, and may finish it early. */
    struct takeover_watch watch;
    /* A restore sets it if nothing has authenticated the backups yet. Tokens are then sent only to
     * endpoints that the operator has named. */
    bool has_unverified_policy;
    /* The caller sets it if the parent's own takeover has missed control rows. It has the effect of
     * a loss that blocks erasures. */
    bool has_missed_sources;
    /* The rest is private. */
    /* The backup settings of the latest policy; NULL: it has none, or is unknown. The new cluster
     * records their targets as used, so that an unmounted one does not pass for a new one. */
    const struct sr_config_backup *backup;
    struct takeover_target targets[SR_READER_TARGETS_MAX]; /* one for each of the reader's */
    struct takeover_clusters clusters;
    uint64_t highest_number; /* of all generations that the survey has seen */
    struct sr_recovery_private *owned_keys[SR_TAKEOVER_SIGNATURES_MAX]; /* NULL: it is borrowed */
    Strongroom__SignedGeneration *generation;
    /* That of the new cluster. The signed generation names its signing key, by which a later
     * takeover trusts its backups. */
    struct sr_backup_secret *backup_secret;
    /* As in Membership. Their disks have records or subject keys, so erasures wait for their
     * wipe. */
    uint64_t abandoned_clusters[SR_ABANDONED_CLUSTERS_MAX];
    size_t abandoned_count;
    /* The running cluster that the operator has agreed to stop; 0: none. Its further writes are an
     * accepted loss, and so do not fail step 7. */
    uint64_t running_cluster_id;
};

/* Reads --distrust, and the files of --takeover-key. @recovery_key, which may be NULL and is
 * borrowed, signs too. SR_INVALID, or as sr_recovery_private_read. */
int takeover_read_options(struct takeover *takeover, const struct command_context *ctx,
                          const struct sr_recovery_private *recovery_key, struct sr_err *err);
/* Starts step 3 after the survey, and returns at once. Until
 * takeover_plan, the caller may use no target, apart from takeover_locations.backups. */
void takeover_start_watch(struct takeover *takeover, const struct takeover_parent *parent);
/* Waits for the end of step 3, and runs steps 4 and 5, once. SR_REJECTED: consent is missing, or a
 * cluster is running and fewer than two of its takeover keys sign. Two are required because that
 * cluster is probably production, and the command may be an exercise that lacks --rehearsal.
 * SR_CRYPTO. */
int takeover_plan(struct takeover *takeover, const struct command_context *ctx,
                  const struct sr_config *config, const struct takeover_parent *parent,
                  struct sr_err *err);
/* Returns the arguments with which sr_create runs steps 6 to 8. They borrow from @takeover, and are
 * zero if it was not planned, as for a rehearsal. */
struct sr_create_takeover takeover_for_create(struct takeover *takeover);
void takeover_close(struct takeover *takeover);

/* ---- takeover_survey.c ---- */

/* Adds the target that a restore reads from, before takeover_survey, and returns it for
 * sr_takeover_reader_read_source. Its strings are borrowed. It must be the first target. The plan
 * looks for it there, to find out whether a running cluster uses it. */
struct sr_reader_target *takeover_add_source(struct takeover *takeover,
                                             struct sr_target_config settings,
                                             const char *keys_url);
/* Runs steps 1 and 2, once. @config and the policy of @parent must outlive @takeover. The owner of
 * @dest gets the files at a target that is a directory. SR_INVALID: --distrust names a cluster that
 * is not read. */
int takeover_survey(struct takeover *takeover, const struct sr_config *config,
                    const struct sr_destination *dest, const struct takeover_parent *parent,
                    struct sr_err *err);
/* Instead of that and the plan, for a rehearsal: runs steps 1 and 2, and prints what it could not
 * read. SR_REJECTED: the operator must choose between two clusters. */
int takeover_rehearse(struct takeover *takeover, const struct sr_config *config,
                      const struct takeover_parent *parent, struct sr_err *err);
/* The locations of the targets that were readable in step 1, other than the source's backups. They
 * borrow from the takeover. A restore falls back on them if its own archives or subject keys are
 * corrupt. */
struct takeover_locations {
    struct sr_target *backups[SR_READER_TARGETS_MAX];
    size_t backups_count;
    struct sr_target *keys[SR_READER_TARGETS_MAX];
    size_t keys_count;
};
void takeover_list_locations(const struct takeover *takeover, struct takeover_locations *ret);

/* ---- takeover_control.c ---- */

/* For a recovery: adds a loss for each restriction that the merge of the disk's rows with those of
 * @read would drop, if the two may be of different histories. */
void takeover_compare_with_disk(struct takeover *takeover, const struct sr_cluster_read *read);
/* For takeover_plan: adds a loss for each target whose backups of @parent end no later than its
 * disk does, but are not known to be of the same history. Disks that were rolled back reuse
 * revisions, so those backups may have other writes. */
void takeover_list_other_histories(struct takeover *takeover, const struct takeover_parent *parent);
/* Sets @ret to the stamp of the policy in the flushed @store, or to zero. Fails as sr_control_read.
 * A recovery needs it for takeover_parent.policy_stamp. The disk's last index would not do, because
 * its last entries may never have been committed. */
int takeover_read_policy_stamp(struct sr_store *store, struct sr_control_stamp *ret,
                               struct sr_err *err);
/* Prints what the new cluster has gotten from those rows. */
void takeover_print_merged(const struct sr_control_installed *merged);

/* ---- takeover_later_keys.c ---- */

/* For a recovery, after step 2 and before step 3: adds the erasures and the requests that only the
 * subject keys at the targets show to reader.rows. @ret_undecided gets the number of ambiguous
 * ones, which are not added. Fails as sr_control_read, or with SR_CORRUPT for malformed keys. */
int takeover_merge_later_keys(struct takeover *takeover, const struct takeover_parent *parent,
                              uint64_t *ret_undecided, struct sr_err *err);

/* ---- takeover_revision.c ---- */

/* Raises *@highest to @revision, which may be forged, unless that is implausibly high. */
void takeover_note_claimed_revision(int64_t *highest, int64_t revision);
/* The same for a revision of a disk, or of a verified backup. */
void takeover_note_verified_revision(int64_t *highest, int64_t revision);
/* After step 3: returns the highest revision that any source shows, of any cluster. */
int64_t takeover_shown_revision(const struct takeover *takeover,
                                const struct takeover_parent *parent);

#endif
