/* SPDX-License-Identifier: Apache-2.0
 *
 * Surveys the objects of superseded clusters at one target, and deletes those that this cluster has
 * inherited (decision 0205, storage/state/backup/remainder.h):
 *
 *   survey.c    finds the clusters, decides whether a deletion is safe, and reports to the catalog
 *   objects.c   lists and deletes the objects of one cluster
 *   newest.c    finds the manifests that stand for all of its backups
 *
 * It has a thread of its own, so that neither a backup nor a proposal without a quorum delays it.
 * All members do this independently, because each step can be repeated. Private to node/backup;
 * blocks.
 */
#ifndef SR_NODE_BACKUP_REMAINDER_SURVEY_H
#define SR_NODE_BACKUP_REMAINDER_SURVEY_H

#include "node/backup/context.h"
#include "node/backup/takeover/announcer.h"
#include "storage/backup/manifest.h"
#include "storage/state/backup/remainder.h"

struct sr_survey_task {
    const struct sr_backup_context *context;
    const struct sr_config_target *config;
    const struct sr_announcer *announcer; /* of the same target */
    struct sr_target *target;
    struct sr_target *separate_target; /* its subject_keys_url; NULL: it has none */
    /* When each step is due, by the monotonic clock. */
    uint64_t survey_ns;
    uint64_t late_keys_ns;
    /* What a deletion depends on. A change makes a survey due at once. */
    struct sr_survey_inputs {
        uint64_t inherited; /* counts the entries, and again those with records */
        uint64_t backup_sequence;
        bool are_others_silent;
        bool are_erasures_witnessed;
    } inputs;
    bool has_failed; /* the last survey, which was logged */
};

/* Opens the target of @announcer without connecting. Errors are those of sr_target_open. Always
 * close @task. */
int sr_survey_open(struct sr_survey_task *task, const struct sr_backup_context *context,
                   const struct sr_announcer *announcer, struct sr_err *err);
void sr_survey_cancel(struct sr_survey_task *task); /* any thread */
void sr_survey_close(struct sr_survey_task *task);  /* accepts a zeroed or closed task */

/* Does what is due, and reports its own errors. */
void sr_survey_step(struct sr_survey_task *task);

/* ---- objects.c: these fail with the target's error ---- */

/* The objects of one superseded cluster at the target. It points into itself. Close it. */
struct sr_superseded {
    Strongroom__SupersededBackups entry;
    struct sr_buf full; /* struct sr_retained, by sequence */
    uint64_t incrementals;
    /* The memory of the entry. */
    Strongroom__ManifestDigest *newest[SR_NEWEST_BACKUPS_MAX];
    Strongroom__ManifestDigest digests[SR_NEWEST_BACKUPS_MAX];
    uint8_t sha256[SR_NEWEST_BACKUPS_MAX][SR_SHA256_BYTES];
    char error[SR_BACKUP_REASON_BYTES_MAX];
};

void sr_superseded_init(struct sr_superseded *superseded, char *target, uint64_t cluster_id);
void sr_superseded_close(struct sr_superseded *superseded);
/* Lists the backups again, and gets the digests of the newest. Those that @catalog has are not
 * downloaded again, unless they were made for another target. */
int sr_superseded_list(const struct sr_survey_task *task, const Strongroom__BackupCatalog *catalog,
                       struct sr_superseded *superseded, struct sr_err *err);
/* For an inherited cluster: deletes all versions of its subject keys. */
int sr_superseded_delete_keys(const struct sr_survey_task *task, uint64_t cluster_id,
                              struct sr_err *err);
/* Likewise: deletes its expired backups, unless they are locked, and its expired audit segments. */
int sr_superseded_expire(const struct sr_survey_task *task,
                         const Strongroom__BackupCatalog *catalog,
                         const struct sr_superseded *superseded, struct sr_err *err);

/* ---- newest.c ---- */

/* The most manifests of one kind that a survey reads for one cluster. */
#define SR_SURVEY_MANIFESTS_MAX 1024

/* The last manifests of each kind in a listing. Zero it first. */
struct sr_manifest_names {
    struct sr_manifest_ring {
        struct sr_object_parts list[SR_SURVEY_MANIFESTS_MAX];
        size_t count;             /* of all that were added */
        int64_t omitted_revision; /* the highest of those that the ring has lost */
    } full, incremental;
};

/* Adds a manifest. Call it in the order of the listing. */
void sr_manifest_names_add(struct sr_manifest_names *names, const struct sr_object_parts *parts);
/* Fills the empty list superseded->entry.newest. Fails with the target's error. */
int sr_superseded_find_newest(const struct sr_survey_task *task,
                              const Strongroom__BackupCatalog *catalog,
                              const struct sr_manifest_names *names,
                              struct sr_superseded *superseded, struct sr_err *err);

#endif
