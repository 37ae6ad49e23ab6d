/* SPDX-License-Identifier: Apache-2.0
 *
 * Collects the control rows that one cluster has backed up at one target (decision 0202). A control
 * row is a fact about access, such as a user, a legal hold, or an erasure. A takeover, which
 * replaces a cluster by a new one, merges the rows of all sources, so that none of those facts
 * rolls back. Rows change without a new revision, so positions here are Raft log indexes.
 *
 * The newest full backup has all rows, and each later incremental one has those that changed. So a
 * takeover reads the start of the first, and of those others whose manifests count any rows.
 *
 * Rows decide who may read the records, and anyone who can write to a target can store a backup
 * that the recovery keys decrypt. So rows count only if their signer is known to the caller.
 */
#ifndef SR_STORAGE_BACKUP_TAKEOVER_CONTROL_FETCH_H
#define SR_STORAGE_BACKUP_TAKEOVER_CONTROL_FETCH_H

#include "proto/member.h"
#include "storage/backup/restore/plan.h"
#include "storage/backup/takeover/delete_markers.h"
#include "storage/state/backup/remainder.h"

/* As sr_target_open, but without a rate limit, and with short timeouts: an operator is waiting, and
 * a target that was lost with its region never responds. */
int sr_takeover_open_target(struct sr_target_config settings, struct sr_target **ret,
                            struct sr_err *err);

/* All is borrowed. */
struct sr_control_source {
    /* Connections to one target. A fetch can need thousands of manifests, which several connections
     * download concurrently. */
    struct sr_targets targets;
    uint64_t cluster_id;
    /* The backups must be signed by one of these keys, or by a successor in its rotation chain.
     * There are two because a promoted cluster continues its parent's chain, whereas a restored one
     * starts its own. Each has SR_SIGNING_BYTES, or is NULL. */
    const uint8_t *signers[2];
    /* Skips that check. This is for `takeover merge`, where the operator reviews each change. */
    bool trusts_any_signer;
    /* The fingerprint that the operator has required, or NULL. With it, manifests of other signers
     * are skipped, and do not fail the plan. */
    const char *signed_by; /* as in struct sr_restore_options */
    /* Each is tried, because the keys may have changed between backups. */
    const struct sr_archive_keyring *keyrings;
    size_t keyring_count;
    /* Backups up to this log index are not read, because the caller has their rows. */
    uint64_t skipped_index;
    /* Optional: one of those backups. Not even the manifests before it are read. */
    struct sr_plan_known known;
    /* Those up to this one are read if possible. The caller has reached that index, but perhaps in
     * another history, as with entries that were never committed. A failure to read one of them is
     * no error by itself. */
    uint64_t reached_index;
};

/* A member as a manifest lists it. The strings are copies, because the manifest is freed. */
struct sr_fetched_member {
    char name[SR_NAME_BYTES_MAX + 1];
    char zone[SR_NAME_BYTES_MAX + 1];
    char region[SR_NAME_BYTES_MAX + 1];
    char peer_address[SR_ADDRESS_BYTES_MAX + 1];
    bool is_voter;
    bool is_standby;
};

/* The backups of one cluster that a fetch has found at a target. */
struct sr_fetched_backups {
    uint64_t cluster_id;
    /* The highest sequence of each kind, as the names show it; 0: there is none. A later listing is
     * compared with these, to find the backups that have arrived since. */
    uint64_t last_full;
    uint64_t last_incremental;
    /* The same, as the verified manifests show it. The search for hidden backups starts there,
     * because an attacker can add a higher name. */
    struct sr_known_backups known;
    /* The rest is zero unless the caller now has all of their rows. The digests are of the newest
     * manifest of each kind. The new cluster compares them with what it finds at the target
     * (SupersededBackups.newest). Revisions would not do, because disks that were rolled back reuse
     * them. */
    uint8_t digests[SR_NEWEST_BACKUPS_MAX][SR_SHA256_BYTES];
    size_t digest_count;
    /* The log index of the latest state in them. A second fetch passes it as skipped_index. */
    uint64_t index;
    uint64_t term;     /* of that log entry */
    bool has_all_rows; /* the fetch has returned even those that the caller had */
    /* The caller looks up this revision and its commit time in its own history, to determine
     * whether it also has the records. Another history can reuse the revision alone. */
    int64_t revision;                           /* likewise */
    uint64_t commit_ms;                         /* of that revision; 0: unknown */
    char fingerprint[SR_FINGERPRINT_CHARS + 1]; /* of their signer, for the operator to review */
    uint64_t keys_folder_id; /* of the subject keys that they name; 0: they name none */
    /* The clusters whose last backups this one lacks, and has not discarded. */
    uint64_t missing_backups_of[SR_MISSING_BACKUPS_MAX];
    size_t missing_count;
    /* The digests of the manifests of earlier clusters that a takeover has trusted on the way to
     * this one. Those that it has only merged or discarded are left out. */
    uint8_t trusted[SR_INHERITED_MAX][SR_SHA256_BYTES];
    size_t trusted_count;
    /* As its manifests have signed it, whereas any writer of a target can announce another. */
    Strongroom__Generation generation;
    struct sr_fetched_member members[SR_MEMBERS_MAX]; /* of the newest manifest */
    size_t member_count;                              /* 0: that is of feature level 1 */
};

/* Appends the rows of @source to the list @out, which the caller merges, and describes the backups
 * in @ret. Succeeds if the target has no backup of that cluster. An error means that rows after
 * reached_index may be missing, and @out then has those that could be read. They have passed the
 * check of the signer, so a caller that accepts the loss still merges them. SR_REJECTED: the signer
 * is unknown, or the backups of a possible successor were skipped. SR_IO: one of the last manifests
 * cannot be read. Other errors are those of sr_plan_create and archive_start.h. Blocks. */
int sr_control_fetch(const struct sr_control_source *source, struct sr_buf *out,
                     struct sr_fetched_backups *ret, struct sr_err *err);
/* Describes the backups of the complete @plan, which has no bound, for a caller that restores it.
 * That caller gets the rows with the records, and needs no fetch, but the new cluster must still
 * record those backups as read. */
void sr_fetched_backups_of(const struct sr_plan *plan, struct sr_fetched_backups *ret);
/* Adds the digests of @fetched to @inherited, as trusted: rejected backups have none. @has_records:
 * the new cluster has their records as well as their rows, and so may delete the old cluster's
 * subject keys. */
void sr_inherited_add_fetched(struct sr_inherited *inherited,
                              const struct sr_fetched_backups *fetched, bool has_records);

/* What the newest names at a target show. */
struct sr_newest_names {
    /* A target without any full backup may be the wrong place, such as an empty mount point, where
     * the lack of later backups shows nothing. */
    size_t full_count;
    bool has_later; /* than the given sequences */
};

/* Finds out whether @target has backups of @cluster_id after @last_full or @last_incremental. It
 * may list all of the cluster's backups, because sequence numbers can skip any distance, as when a
 * target is removed and added again. Fails with the target's error. Blocks. A restore or a recovery
 * calls it after it has announced itself, because the old cluster may have backed up a change until
 * then. */
int sr_list_all_names(struct sr_target *target, uint64_t cluster_id, uint64_t last_full,
                      uint64_t last_incremental, struct sr_newest_names *ret, struct sr_err *err);
/* The same for a promotion, which has only seconds. If the target has @last_incremental, it takes
 * at most three short listings, and misses an incremental backup beyond the block of
 * SR_BLOCK_SEQUENCES numbers that follows that of @last_incremental. */
int sr_list_newest_names(struct sr_target *target, uint64_t cluster_id, uint64_t last_full,
                         uint64_t last_incremental, struct sr_newest_names *ret,
                         struct sr_err *err);

#endif
