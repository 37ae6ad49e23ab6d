/* SPDX-License-Identifier: Apache-2.0
 *
 * Plans a restore: lists a cluster's backups at a target, and chooses the archives that lead to the
 * requested state.
 *
 *   list ──► names ──► manifests, verified and chained ──► one full backup, then incremental ones
 *
 * The newest full backup within the bound is the best start, because every incremental backup that
 * follows an older one also follows the newer one. So all manifests of full backups are read. There
 * are many more incremental backups, and only those after the chosen full one are read.
 *
 * All trusted manifests count, even those outside the chain of the newest one. Retention may have
 * dropped an archive without being able to delete it, and the target may have had another name.
 * Only the chosen archives have to be readable.
 *
 * If a manifest is rejected, or one is missing between two others, the plan fails, so that the
 * operator learns of the problem before restoring. With options.salvage such manifests are skipped
 * with a warning.
 *
 * Blocks on the target. Use an object on one thread at a time.
 */
#ifndef SR_STORAGE_BACKUP_RESTORE_PLAN_H
#define SR_STORAGE_BACKUP_RESTORE_PLAN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "storage/backup/manifest.h"
#include "storage/backup/parallel.h"
#include "storage/backup/takeover/announcement.h"

/* The most clusters that a plan lists. There may be more under one prefix. */
#define SR_PLAN_CLUSTERS_MAX 64
#define SR_PLAN_WARNINGS_MAX 64

/* An archive that is known to be corrupt. */
struct sr_plan_exclusion {
    enum sr_archive_kind kind;
    uint64_t sequence;
};

/* What to restore. Zero or NULL: unspecified. Strings are borrowed for the call. */
struct sr_restore_options {
    uint64_t cluster_id;                   /* which cluster; 0: the only one, or the current one */
    const Strongroom__Generation *current; /* as the target announces it; NULL: unknown */
    const char *signed_by;     /* fingerprint of the required signer; manifests of others are
                                * skipped */
    const uint8_t *public_key; /* the same, as SR_SIGNING_BYTES */
    const char *target;        /* the name of this target in the configuration of the cluster */
    int64_t revision;          /* no later than this revision */
    uint64_t time_ms;          /* no later than the state at this time */
    int64_t revision_min;      /* this revision is known to be backed up; less is stale */
    uint64_t sequence;         /* start with this full backup */
    /* With cluster_id and sequence: the range of incremental sequences in the catalog, so that
     * those long before the full backup are not listed. 0: list all. */
    uint64_t oldest_incremental;
    uint64_t last_incremental;
    bool salvage;
    const struct sr_plan_exclusion *excluded; /* with salvage: treated as if they were not there */
    size_t excluded_count;
};

struct sr_plan_cluster {
    uint64_t id;
    size_t full_backups; /* manifests, by their names */
    size_t incrementals;
    int64_t newest_revision; /* likewise */
    uint64_t last_full;      /* the highest sequence of each kind; likewise */
    uint64_t last_incremental;
};

struct sr_plan {
    /* All clusters at the target, by id. This comes from names alone; nothing is opened. */
    struct sr_plan_cluster clusters[SR_PLAN_CLUSTERS_MAX];
    size_t cluster_count;

    /* The cluster that was chosen. */
    uint64_t cluster_id;
    char fingerprint[SR_FINGERPRINT_CHARS + 1]; /* of the signer */
    /* Of a signer whose manifests were skipped, although it succeeds that one, or may do so. They
     * can have later writes and changes of access. Empty: there is none. */
    char skipped_successor[SR_FINGERPRINT_CHARS + 1];
    /* It was chosen as the current one, and another has full backups whose signers share no key
     * rotation chain with its own. So only its announcement shows that it has replaced that one. */
    bool has_unrelated_cluster;
    struct sr_manifest **full; /* full backups, by revision */
    size_t full_count;
    struct sr_manifest **incrementals; /* incremental backups that were read, by revision */
    size_t incremental_count;
    int64_t newest_revision;              /* the last revision that the target has */
    uint64_t newest_ms;                   /* when it was written; 0: unknown */
    char newest_keys[SR_TARGET_NAME_MAX]; /* subject_keys of its manifest */
    const struct sr_manifest *newest;     /* the backup with the latest state, whatever the bound */
    struct sr_manifest *opened;           /* owned; read only to find that one; may be NULL */

    /* The archives to restore: steps[0] is a full backup, then incremental ones, in order. They
     * point into the lists above. */
    const struct sr_manifest **steps;
    size_t step_count;
    uint64_t bytes;         /* of all steps */
    int64_t revision;       /* the last one that the steps reach; with a time bound: at most */
    int64_t until_revision; /* as requested */
    uint64_t until_ms;      /* likewise */

    /* Messages about what is missing, and what was skipped and why. */
    char *warnings[SR_PLAN_WARNINGS_MAX];
    size_t warning_count;
    size_t warnings_dropped; /* beyond SR_PLAN_WARNINGS_MAX */
    size_t rejected;         /* with salvage: manifests that were rejected */
    size_t unreadable;       /* manifests that the target denies access to */
    /* Of the newest of those of each kind, as their names show them; 0: there is none. */
    uint64_t unreadable_full_sequence;
    int64_t unreadable_full_revision;
    int64_t unreadable_incremental_revision;
    size_t foreign; /* manifests by other signers, or for other targets */
};

/* Makes a plan for @target. Always free @ret with sr_plan_free: after a failure its clusters and
 * warnings show what was found. SR_NOT_FOUND: there are no backups, or none reaches the bound.
 * SR_INVALID: there are several clusters. SR_CORRUPT, SR_REJECTED, SR_FORMAT: see
 * storage/backup/manifest.h. Any other status comes from the target. */
int sr_plan_create(struct sr_target *target, const struct sr_restore_options *options,
                   struct sr_plan **ret, struct sr_err *err);
/* The same with several connections to one target, which fetch manifests concurrently. */
int sr_plan_create_parallel(struct sr_targets targets, const struct sr_restore_options *options,
                            struct sr_plan **ret, struct sr_err *err);
void sr_plan_free(struct sr_plan *plan); /* accepts NULL */
SR_DEFINE_AUTO_PTR(sr_plan_free, struct sr_plan *);

/* The full backup that the plan starts with. */
const struct sr_manifest *sr_plan_base(const struct sr_plan *plan);
/* The last step. */
const struct sr_manifest *sr_plan_last(const struct sr_plan *plan);
/* Whether the plan stops inside its last archive. Then the state hash in that manifest is not
 * reached. */
bool sr_plan_stops_within(const struct sr_plan *plan);
/* Whether the signer of one of its full backups is @key, or succeeds it. */
bool sr_plan_descends_from(const struct sr_plan *plan, const uint8_t key[SR_SIGNING_BYTES]);

/* The commit time of the last revision of an archive, or else when the archive was made. */
uint64_t sr_plan_time(const struct sr_manifest *manifest);
/* Whether @key decrypts the archive, according to @manifest. */
bool sr_plan_can_decrypt(const struct sr_manifest *manifest, const struct sr_recovery_public *key);
/* Check that @key decrypts all steps, according to their manifests. SR_KEY names the keys that
 * would. */
int sr_plan_check_key(const struct sr_plan *plan, const struct sr_recovery_public *key,
                      struct sr_err *err);
/* The same for the archive of @manifest. */
int sr_plan_check_archive_key(const struct sr_manifest *manifest,
                              const struct sr_recovery_public *key, struct sr_err *err);

#endif
