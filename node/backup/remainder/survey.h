/* SPDX-License-Identifier: Apache-2.0
 *
 * Surveys the objects of superseded clusters at one target (decision 0205). Those are the clusters
 * that this one has replaced by a restore, a recovery, or a promotion.
 *
 * Their subject keys, which encrypt the records of each person, would keep an erased person's
 * records readable, so no erasure completes while they exist. So the survey deletes the objects
 * that are inherited, which means that this cluster has their contents or has given them up.
 * Anything else is a remainder, which can have records or legal holds that this cluster lacks. It
 * is kept, and recorded in the replicated catalog (storage/state/backup/remainder.h).
 *
 *   survey.c     finds the clusters, decides whether a deletion is safe, and reports to the catalog
 *   objects.c    lists and deletes the objects of one cluster
 *   expiry.c     decides which of its backups have expired
 *   newest.c     finds the manifests that stand for all of its backups
 *   end_check.c  finds out whether its last backups are missing
 *   kept.c       lists the inherited backups in the catalog, and notices those that disappear
 *   signed_clusters.c  finds the clusters that must become former key holders
 *
 * It has a thread of its own, so that neither a backup nor a proposal without a quorum delays it.
 * All voters that have a leader do this independently, because each step can be repeated. Private
 * to node/backup; blocks.
 */
#ifndef SR_NODE_BACKUP_REMAINDER_SURVEY_H
#define SR_NODE_BACKUP_REMAINDER_SURVEY_H

#include "node/backup/context.h"
#include "node/backup/retention.h"
#include "node/backup/takeover/announcer.h"
#include "storage/backup/manifest.h"
#include "storage/backup/subject_keys.h"
#include "storage/backup/takeover/announcement.h"
#include "storage/state/backup/remainder.h"

struct sr_survey_task {
    const struct sr_backup_context *context;
    const struct sr_config_target *config;
    /* Of the same target. It shows whether another cluster is still running. */
    const struct sr_announcer *announcer;
    struct sr_target *target;
    /* Its subject_keys_url, or NULL. Keys must be deletable, so they can be stored apart from
     * locked backups. The survey looks for them in both places. */
    struct sr_target *separate_target;
    /* When each step is due, by the monotonic clock. */
    uint64_t survey_ns;
    /* A cheaper check between surveys, for keys whose upload was in flight during the takeover. */
    uint64_t late_keys_ns;
    uint64_t unlocked_ms; /* the last expiry of a lock that has made a survey due */
    /* What a deletion depends on. A change makes a survey due at once, or erasures could wait an
     * hour for the next. */
    struct sr_survey_inputs {
        /* Counts the catalog's inherited backups, and again those with records, because a discard
         * can change an entry without adding one. */
        uint64_t inherited;
        /* Of this cluster's newest reliable full backup, without which nothing is deleted; 0:
         * none. */
        uint64_t backup_sequence;
        /* No other cluster stores heartbeats. One that is still running can add backups with
         * further legal holds. */
        bool are_others_silent;
        /* Every target and standby region has all erasures, so no takeover could undo one. */
        bool are_erasures_witnessed;
    } inputs;
    /* The last survey has failed, so a further failure is not logged. */
    bool has_failed;
};

/* Opens the target of @announcer without connecting. Errors are those of sr_target_open. Always
 * close @task. */
int sr_survey_open(struct sr_survey_task *task, const struct sr_backup_context *context,
                   const struct sr_announcer *announcer, struct sr_err *err);
/* Makes a blocked step, and all later requests, fail soon, so that the thread can be joined. Any
 * thread. */
void sr_survey_cancel(struct sr_survey_task *task);
void sr_survey_close(struct sr_survey_task *task); /* accepts a zeroed or closed task */

/* Does what is due, and reports its own errors. */
void sr_survey_step(struct sr_survey_task *task);

/* ---- objects.c: these fail with the target's error ---- */

/* How many manifests of one kind the check of the end tries, until it finds a valid one. */
#define SR_END_CANDIDATES_MAX 8

/* The objects of one superseded cluster at the target. It points into itself, so it must not be
 * copied. Release it with sr_superseded_close. */
struct sr_superseded {
    Strongroom__SupersededBackups entry;
    /* The full backups, as struct sr_retained in order of sequence. The retention rules decide on
     * the whole list. started_ms is 0 while the date is unknown. */
    struct sr_buf full;
    /* The sequences, as uint64_t, of the full backups whose manifest was deleted or overwritten in
     * a bucket with versions. */
    struct sr_buf replaced;
    /* While any incremental backup is left, the newest full one is kept, because its digest shows
     * that the backups are inherited. */
    uint64_t incrementals;
    /* The last manifests of each kind, highest sequence first. Unused elements have sequence 0. */
    struct sr_object_parts last_full[SR_END_CANDIDATES_MAX];
    struct sr_object_parts last_incremental[SR_END_CANDIDATES_MAX];
    bool has_removable_keys;
    /* Its soft-deleted head that expires last. The text is empty if it has none. */
    struct sr_subject_keys_name soft_deleted;
    /* The memory of the entry. */
    Strongroom__ManifestDigest *newest[SR_NEWEST_BACKUPS_MAX];
    Strongroom__ManifestDigest digests[SR_NEWEST_BACKUPS_MAX];
    uint8_t sha256[SR_NEWEST_BACKUPS_MAX][SR_SHA256_BYTES];
    char error[SR_BACKUP_REASON_BYTES_MAX];
};

/* @target is the name of the target, and is borrowed. */
void sr_superseded_init(struct sr_superseded *superseded, char *target, uint64_t cluster_id);
void sr_superseded_close(struct sr_superseded *superseded);
/* Lists the backups again, and gets the digests of the newest. Those that @catalog has are not
 * downloaded again, because they may be in cold storage by now. That does not apply to invalid
 * ones, or to those made for another target. After an error, the entry is incomplete, and must not
 * be reported, because it could hide a remainder. */
int sr_superseded_list(const struct sr_survey_task *task, const Strongroom__BackupCatalog *catalog,
                       struct sr_superseded *superseded, struct sr_err *err);
/* For an inherited cluster: deletes all versions of its subject keys. The caller must have checked
 * that this is safe. After an error, some may be left, and the call can be repeated. SR_EXISTS:
 * some are locked, the last of them until @ret_until_ms. */
int sr_superseded_delete_keys(const struct sr_survey_task *task, uint64_t cluster_id,
                              uint64_t *ret_until_ms, struct sr_err *err);
/* Likewise: deletes its expired backups, unless they are locked or the current catalog still lists
 * them, and its expired audit segments. @superseded is not updated, so list it again before
 * reporting it. */
int sr_superseded_expire(const struct sr_survey_task *task,
                         const Strongroom__BackupCatalog *catalog,
                         const struct sr_superseded *superseded, struct sr_err *err);

/* ---- expiry.c ---- */

/* Dates the full backups of a listed cluster, from @catalog or else from their manifests. One whose
 * manifest cannot be read, or may be forged, stays without a date. */
void sr_superseded_read_dates(const struct sr_survey_task *task,
                              const Strongroom__BackupCatalog *catalog,
                              struct sr_superseded *superseded);

/* What the retention rules decide about the backups of one inherited cluster. */
struct sr_expiry {
    struct sr_retained *full; /* those of sr_superseded.full, in that order; owned */
    size_t full_count;        /* their number */
    uint64_t now_ms;          /* the time of the decision */
    /* An incremental or consolidated backup has expired if it is before both. */
    int64_t before_revision;
    uint64_t before_ms;
};

/* Does no I/O. Close the result. */
struct sr_expiry sr_expiry_of(const struct sr_survey_task *task,
                              const Strongroom__BackupCatalog *catalog,
                              const struct sr_superseded *superseded);
void sr_expiry_close(struct sr_expiry *expiry);
/* Whether the incremental or consolidated archive @object, whose name has @parts, has expired. */
bool sr_expiry_includes(const struct sr_expiry *expiry, const struct sr_object_parts *parts,
                        const struct sr_target_object *object);

/* ---- end_check.c ---- */

/* Finds out whether the last heartbeat of @superseded, which must have stopped, shows backups
 * beyond both its listed ones and @end. Fails with the target's error. */
int sr_superseded_check_end(const struct sr_survey_task *task,
                            const struct sr_superseded *superseded,
                            const Strongroom__UncheckedEnd *end, bool *ret_is_missing,
                            struct sr_err *err);

/* ---- signed_clusters.c ---- */

/* Finds the clusters whose announcement a takeover key has signed, and that were never former key
 * holders. Fails with the target's error. */
int sr_survey_find_unlisted(const struct sr_survey_task *task, uint64_t ret[SR_ANNOUNCED_MAX],
                            size_t *ret_count, struct sr_err *err);

/* ---- kept.c ---- */

/* Compares the target with the inherited backups that @catalog lists there, and proposes the next
 * list, with any loss. @catalog must be from before the listings of the @count @clusters. Sets
 * @ret_is_current to false if the proposal has failed, and no backup may then be deleted. Fails
 * with the target's error. */
int sr_survey_update_kept(const struct sr_survey_task *task,
                          const Strongroom__BackupCatalog *catalog,
                          struct sr_superseded *const *clusters, size_t count, bool *ret_is_current,
                          struct sr_err *err);

/* ---- newest.c ---- */

/* The most manifests of one kind that a survey reads for one cluster, since a month can have
 * 260,000. If those do not show that the rest is inherited, it counts as a remainder. */
#define SR_SURVEY_MANIFESTS_MAX 1024

/* The last manifests of each kind in a listing. Zero it first. */
struct sr_manifest_names {
    struct sr_manifest_ring {
        struct sr_object_parts list[SR_SURVEY_MANIFESTS_MAX];
        size_t count; /* of all that were added */
        /* The highest revision of those that the ring has lost. Incremental backups from before the
         * last full one do not matter, so losing only those causes no remainder. */
        int64_t omitted_revision;
    } full, incremental;
};

/* Adds a manifest. Call it in the order of the listing, which is ascending, so that the ring keeps
 * the highest sequences. */
void sr_manifest_names_add(struct sr_manifest_names *names, const struct sr_object_parts *parts);
/* Fills the empty list superseded->entry.newest. Fails with the target's error. */
int sr_superseded_find_newest(const struct sr_survey_task *task,
                              const Strongroom__BackupCatalog *catalog,
                              const struct sr_manifest_names *names,
                              struct sr_superseded *superseded, struct sr_err *err);

#endif
