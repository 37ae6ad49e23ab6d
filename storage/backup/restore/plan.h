/* SPDX-License-Identifier: Apache-2.0
 *
 * Plans a restore: lists a cluster's backups at a target (a bucket or a directory), and chooses the
 * archives that lead to the requested state. Each backup is an encrypted archive and a signed
 * manifest, which describes it and has the digest of the previous manifest. A plan reads only
 * manifests, so it needs no private key. Its bound is the revision or the time at which to stop, if
 * any.
 *
 *   list ──► names ──► manifests, verified and chained ──► one full backup, then incremental ones
 *
 * The newest full backup within the bound is the best start, because it needs the fewest
 * incremental backups, and no gap before it matters. The manifests of all full backups are read,
 * even beyond the bound, because the latest ones show which signing keys are retired. There are
 * many more incremental backups, and only those after the chosen full one are read. Where a
 * consolidated backup has their changes, the plan uses that instead.
 *
 * A manifest is trusted if the cluster's signer has signed it, or if a trusted one lists its
 * digest. A retired key is not enough, because a removed member still has it. All trusted manifests
 * count, even those outside the chain of the newest one. Retention may have dropped an archive
 * without being able to delete it, and the target may have had another name. Only the chosen
 * archives have to be readable.
 *
 * If a manifest is rejected, or the chain of incremental backups is broken, the plan fails, so that
 * the operator learns of the problem before restoring. With options.salvage such manifests are
 * skipped with a warning.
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

/* The most clusters that a plan lists. Each takeover adds one at the same target, so there may be
 * more. The plan then keeps those with the lowest IDs, warns, and sets has_unrelated_cluster. Any
 * other must be selected with options.cluster_id. */
#define SR_PLAN_CLUSTERS_MAX 64
#define SR_PLAN_WARNINGS_MAX 64

/* An archive that is known to be corrupt. Only its download shows that, so the caller then plans
 * again without it. */
struct sr_plan_exclusion {
    enum sr_archive_kind kind;
    uint64_t sequence;
    uint64_t cluster_id; /* 0: any */
};

/* An incremental backup up to which the caller has the cluster's history. Zero: there is none. */
struct sr_plan_known {
    uint64_t sequence;
    int64_t revision;
    uint64_t index; /* of the Raft log */
};

/* What to restore. Zero or NULL: unspecified. Strings are borrowed for the call. Set at most one of
 * revision and time_ms. Any writer of the target can store well-formed backups, and only signed_by
 * or public_key rules those out. */
struct sr_restore_options {
    uint64_t cluster_id; /* which cluster; 0: the only one, or the current one */
    /* Chooses among several clusters. Their revisions cannot, because a promotion that was undone
     * may have the highest ones. */
    const Strongroom__Generation *current; /* as the target announces it; NULL: unknown */
    /* There are two forms because an operator has recorded a fingerprint, whereas a node has its
     * cluster's key. */
    const char *signed_by;     /* fingerprint of the required signer; manifests of others are
                                * skipped */
    const uint8_t *public_key; /* the same, as SR_SIGNING_BYTES */
    /* Manifests that name another target are skipped. A renamed target keeps the backups of its
     * earlier name, which have their own sequence numbers. */
    const char *target; /* the name of this target in the configuration of the cluster */
    int64_t revision;   /* no later than this revision */
    uint64_t time_ms;   /* no later than the state at this time */
    /* The plan fails if the backups end before this revision. A target whose newest backups were
     * deleted looks consistent, so only such outside knowledge detects that. */
    int64_t revision_min;
    /* A restore test must test one particular backup, which need not be the newest. */
    uint64_t sequence; /* start with this full backup */
    /* With cluster_id and sequence: the range of incremental sequences in the catalog, so that
     * those long before the full backup are not listed. 0: list all. */
    uint64_t oldest_incremental;
    uint64_t last_incremental;
    /* Skip corrupt manifests, and stop at a gap, with a warning instead of an error. */
    bool salvage;
    const struct sr_plan_exclusion *excluded; /* with salvage: treated as if they were not there */
    size_t excluded_count;
    /* For a caller that needs only the cluster's own changes of access. If the cluster has no full
     * backup yet, the steps then start with an incremental one, and cannot be restored. */
    bool omits_predecessor;
    /* Likewise. The incremental backups before this one are not read, so the steps have a gap. */
    struct sr_plan_known known;
};

/* What the names show of one cluster. This lets the operator choose among clusters, and a takeover
 * detect backups that arrive later. */
struct sr_plan_cluster {
    uint64_t id;
    size_t full_backups; /* manifests, by their names */
    size_t incrementals;
    size_t consolidated;
    /* Not all incremental backups before this sequence were listed and counted; 0: all were. */
    uint64_t listed_from;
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
     * rotation chain with its own. So only its announcement shows that it has replaced that one. An
     * announcement can be forged, so the command then requires the operator's signature or
     * consent. */
    bool has_unrelated_cluster;
    /* With that: the recovery keys for which all of those backups are encrypted. Any other key may
     * have been retired. A forger can only remove keys from this list, unless it deletes backups.
     */
    uint8_t common_key_ids[SR_RECOVERY_KEYS_MAX][SR_KEY_ID_BYTES];
    size_t common_key_count;
    struct sr_manifest **full; /* full backups, by revision */
    size_t full_count;
    /* The incremental and consolidated backups that were read, by revision. */
    struct sr_manifest **incrementals;
    size_t incremental_count;
    int64_t newest_revision; /* the last revision that the target has */
    uint64_t newest_ms;      /* when it was written; 0: unknown */
    /* The name of the subject keys, which encrypt each person's records, in the manifest of that
     * revision. It can be empty if that is a full backup, whose manifest is in @full anyway. Even a
     * restore to an earlier point needs keys that are this new, because older ones could undo an
     * erasure. */
    char newest_keys[SR_TARGET_NAME_MAX];
    /* The backup with the latest state, whatever the bound. The bound selects only the records, so
     * a restore takes the policy from this one. */
    const struct sr_manifest *newest;
    struct sr_manifest *opened; /* owned; read only to find that one; may be NULL */

    /* Only if the cluster has no full backup yet, and continues the backups of its predecessor
     * (decision 0388): its first incremental backup, and the plan of the steps before that. */
    const struct sr_manifest *continuation;
    struct sr_plan *predecessor; /* owned; NULL with options.omits_predecessor */
    /* The end of the backups of such a cluster, if corruption has left only its predecessor; or 0.
     */
    int64_t skipped_revision;

    /* The archives to restore: steps[0] is a full backup, then incremental ones, in order. They
     * point into the lists above, or into those of the predecessor's plan. */
    const struct sr_manifest **steps;
    size_t step_count;
    uint64_t bytes;         /* of all steps */
    int64_t revision;       /* the last one that the steps reach; with a time bound: at most */
    int64_t until_revision; /* as requested */
    uint64_t until_ms;      /* likewise */
    bool is_salvaged;       /* likewise: the steps may have skipped backups */

    /* Messages about what is missing, and what was skipped and why. */
    char *warnings[SR_PLAN_WARNINGS_MAX];
    size_t warning_count;
    size_t warnings_dropped; /* beyond SR_PLAN_WARNINGS_MAX */
    /* A plan can succeed without some manifests. These counts let a verification report them as
     * faults, and show a takeover that it may lack changes of access. */
    size_t rejected;    /* with salvage: manifests that were rejected */
    size_t unsupported; /* those of them that have the format of a later version */
    size_t unreadable;  /* manifests whose read was denied, or failed with an I/O error */
    /* The newest unreadable manifest of each kind, as its name shows it; 0: there is none. A
     * manifest in cold storage fails only a plan that needs its revisions, so callers use these to
     * detect that they may miss other changes. */
    uint64_t unreadable_full_sequence;
    int64_t unreadable_full_revision;
    int64_t unreadable_incremental_revision;
    size_t foreign; /* manifests by other signers, or for other targets */
};

/* Makes a plan for @target. Always free @ret with sr_plan_free: after a failure its clusters and
 * warnings show what was found. SR_NOT_FOUND: there are no backups, or none reaches the bound.
 * SR_INVALID: there are several clusters, and the options select none. SR_CORRUPT: a manifest is
 * invalid, or backups are missing before later ones. SR_REJECTED: a manifest is swapped, the
 * signers are unrelated or not the required one, or the backups end before revision_min. SR_FORMAT:
 * this build cannot read them. SR_LIMIT: there are too many manifests to list. Any other status
 * comes from the target. */
int sr_plan_create(struct sr_target *target, const struct sr_restore_options *options,
                   struct sr_plan **ret, struct sr_err *err);
/* The same with several connections to one target, which fetch manifests concurrently. A plan can
 * need thousands, so the target's latency would otherwise dominate. */
int sr_plan_create_parallel(struct sr_targets targets, const struct sr_restore_options *options,
                            struct sr_plan **ret, struct sr_err *err);
void sr_plan_free(struct sr_plan *plan); /* accepts NULL */
SR_DEFINE_AUTO_PTR(sr_plan_free, struct sr_plan *);

/* The full backup that the plan starts with. NULL: the plan failed before it chose one. */
const struct sr_manifest *sr_plan_base(const struct sr_plan *plan);
/* The manifest that states the cluster's name and generation: that of its newest full backup, or
 * else plan->continuation. NULL: the plan failed before it found one. */
const struct sr_manifest *sr_plan_identity(const struct sr_plan *plan);
/* The last archive to restore, or likewise NULL. */
const struct sr_manifest *sr_plan_last(const struct sr_plan *plan);
/* Whether the plan stops inside its last archive. The manifest has the state hash only for the
 * archive's end, so the restore must then not compare its own with it. The plan must have a
 * step. */
bool sr_plan_stops_within(const struct sr_plan *plan);
/* Whether the signer of one of its full backups is @key, or succeeds it through key rotations. This
 * shows that the backups come from a holder of @key. Incremental backups do not count, because a
 * genuine one could follow a full backup that was forged with a retired key. In a cluster
 * without a full backup, they have determined the signer, and so do count. */
bool sr_plan_descends_from(const struct sr_plan *plan, const uint8_t key[SR_SIGNING_BYTES]);

/* The commit time of the last revision of an archive, or else the end of the backup. All of its
 * changes precede that, so it is safe to compare with a time bound. */
uint64_t sr_plan_time(const struct sr_manifest *manifest);
/* Whether @manifest lists @key among the recovery keys for which its archive is encrypted. */
bool sr_plan_can_decrypt(const struct sr_manifest *manifest, const struct sr_recovery_public *key);
/* Checks that @key decrypts all steps, according to their manifests, so that a wrong key fails
 * before the download. SR_KEY names the keys that would. */
int sr_plan_check_key(const struct sr_plan *plan, const struct sr_recovery_public *key,
                      struct sr_err *err);
/* The same for the archive of @manifest. A restore with several recovery keys checks each step
 * separately, because the keys may have changed between backups. */
int sr_plan_check_archive_key(const struct sr_manifest *manifest,
                              const struct sr_recovery_public *key, struct sr_err *err);

#endif
