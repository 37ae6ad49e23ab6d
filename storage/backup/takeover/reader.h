/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads what the backup targets have of the clusters that a takeover supersedes (decision 0390).
 *
 * A restore, a recovery, or a promotion gets its records from one old cluster, the parent. Control
 * rows are facts about access, such as users, legal holds, and erasures. They must not roll back,
 * so they are read from the backups of the parent and of the later clusters, at every target. Lower
 * generations are not read. The parent's own takeover has read them, and whatever they have written
 * since may be an attacker's.
 *
 *   add the targets ──► run ──► list the losses ──► (announce ──► read again) ──► list the
 * inherited
 *
 * A target may have been lost in the same disaster as the cluster, so none can fail a run. Each
 * reason why rows may be missing becomes a loss instead. The reader writes nothing.
 *
 * Use a reader on one thread at a time, which may block.
 */
#ifndef SR_STORAGE_BACKUP_TAKEOVER_READER_H
#define SR_STORAGE_BACKUP_TAKEOVER_READER_H

#include <pthread.h>
#include <stdatomic.h>

#include "storage/backup/restore/subject_keys_fetch.h"
#include "storage/backup/takeover/cluster_read.h"
#include "storage/backup/takeover/trust.h"
#include "storage/mvcc/control/rows.h"

/* Those of the old policy, of the configuration, and of the later policies, and the source. */
#define SR_READER_TARGETS_MAX ((2 + SR_LATER_POLICIES_MAX) * SR_BACKUP_TARGETS_MAX + 1)
/* There can be two thousand incremental backups after the last scheduled one. With this many
 * connections, their manifests take two seconds at 60 ms each. */
#define SR_PROMOTION_CONNECTIONS 64
/* A command has no deadline, and may be limited to 1,024 open files for all of its targets. */
#define SR_COMMAND_CONNECTIONS 16

/* A cluster of a higher generation than the parent. Any writer of a target can forge one. */
struct sr_later_cluster {
    Strongroom__Generation generation;
    bool has_signer; /* it descends from a genuine restore or recovery after the parent */
    uint8_t signer[SR_SIGNING_BYTES];
    struct sr_trust_signatures signatures; /* of that takeover; only with has_signer */
};

struct sr_reader_target {
    /* The caller may set these until the target is read. Strings are borrowed. */
    struct sr_target_config settings;
    /* Its subject_keys_url, where the heartbeats are too, because they must be deletable. NULL:
     * they are with the backups. */
    const char *keys_url;
    bool is_source; /* a restore gets its records from here */
    /* The parent's policy, or a later one, names it, so it should have backups. A target that only
     * the new configuration names may rightly be empty. */
    bool is_in_policy;
    /* Selects its known backups in a standby's catalog. NULL: every backup counts as later. */
    const char *catalog_name;

    /* Why it cannot be read or, with is_readable, written. A caller that sets this before the run
     * keeps the reader from contacting it. The caller also records its own later failures here. */
    struct sr_err err;
    bool is_readable;

    /* Results. */
    size_t index;                  /* in the reader's list */
    struct sr_announced announced; /* the store's announcements */
    /* The highest generation number, including displaced and hidden ones. */
    uint64_t highest_number;
    int64_t newest_revision; /* the end of the parent's backups; 0 at the source, or without any */
    struct sr_err markers;   /* the first finding or failure of a search for delete markers */
    /* If it is readable, the caller may use these between the reader's calls, except in a
     * promotion. */
    struct sr_target *connections[SR_PROMOTION_CONNECTIONS];
    struct sr_target *keys; /* likewise, to the location of the heartbeats; NULL before its visit */

    /* Private. */
    const struct sr_takeover_reader *reader;
    struct sr_later_cluster later[SR_ANNOUNCED_MAX];
    size_t later_count;
    struct sr_err end_err; /* why the end of the backups was not compared with a heartbeat */
    bool has_nothing;
    bool announces_restore; /* or a recovery, after the parent */
    bool is_visited;
    size_t clusters_read; /* this many of the reader's later clusters */
    pthread_t thread;
    bool has_thread;
    uint64_t started_ms;
    _Atomic(uint64_t) heartbeat_deadline_ms; /* monotonic; 0: none is being read */
    atomic_bool has_responded;
    atomic_bool is_done;
};

/* The backups of one cluster at one target. */
struct sr_reader_item {
    struct sr_reader_item *next;
    struct sr_reader_target *target;
    bool is_of_parent;
    Strongroom__Generation generation; /* of an announced cluster; otherwise zero */
    struct sr_cluster_read read;       /* its rows have moved to the reader */
    /* Private. */
    bool is_pending;
    struct sr_trust_signatures signatures; /* that vouch for its signer; count 0: it needs none */
    bool is_checked;                       /* they were compared with the earlier policies */
    bool has_content;                      /* it has read rows or backups, in any round */
    bool has_retired_key;                  /* they do not count, so its rows were dropped */
    /* Of the latest policy in its rows; zero if they have none. */
    struct sr_control_stamp policy_stamp;
    struct sr_takeover_keys takeover_keys;
    /* The end of these backups according to the cluster's last heartbeat, if the target lacks it.
     */
    struct sr_backups_end {
        int64_t revision; /* 0: nothing is missing */
        uint64_t index;   /* of the Raft log */
    } missing;
    bool has_checked_end;
    bool is_compared;       /* that check has found a heartbeat with an end, and has succeeded */
    bool is_abandoned;      /* its failure has made the target unreadable, whose loss covers it */
    bool has_diverged;      /* it has another history than some other source */
    struct sr_buf rows;     /* a merged list, until the end of the run */
    struct sr_buf erasures; /* its rows of that kind, unsorted */
};

/* What a standby knows. A failover must take seconds, so the reader then differs in these ways:
 *
 * - It compares the newest names with the catalog, and opens backups only if one is later.
 * - A target has 5 seconds to respond, and 30 in all. The read of a heartbeat has 3.
 * - A later restore or recovery is a loss, because the standby cannot decrypt its backups.
 * - A target has at most one loss, because the new cluster's first log entry must hold them all. */
struct sr_reader_standby {
    struct sr_store *store;
    const Strongroom__BackupCatalog *catalog;
    /* The clusters that were promoted from the parent, although its log has none of their entries.
     */
    uint64_t later_clusters[SR_PROMOTIONS_MAX];
    size_t later_count;
    const atomic_bool *stopping; /* optional; cancels the unfinished reads, which become losses */
};

/* What the caller has of the parent. All is borrowed for the run, and the private keys for as long
 * as the reader is used. */
struct sr_reader_parent {
    Strongroom__Generation generation;
    /* Its current signing key; NULL: it has none. Only that and its successors count, because a
     * removed member has the retired ones. */
    const uint8_t *signing_key;
    const struct sr_archive_keyring *keyrings; /* tried before the operator's keys */
    size_t keyring_count;                      /* at most SR_RECOVERY_KEYS_MAX */
    uint64_t skipped_index, reached_index;     /* as in struct sr_control_source */
    int64_t revision;                          /* the last one that the caller has */
    const struct sr_policy *policy;            /* its takeover keys verify later clusters */
    struct sr_control_stamp policy_stamp;      /* a policy with a higher one is later */
    const struct sr_reader_standby *standby;   /* NULL, except in a promotion */
};

struct sr_reader_hooks {
    /* Adds the targets of a later @policy, with the caller's means of reaching them. The policy
     * lives as long as the reader. */
    void (*add_targets)(void *arg, const struct sr_policy *policy);
    /* Optional, and not for a promotion. Runs on the thread of @target, between the listing of its
     * announcements and its first backup. An error makes it unreadable. */
    int (*inspect)(void *arg, struct sr_reader_target *target, struct sr_err *err);
    void *arg;
};

/* Zero it first, and close it. It must not move. */
struct sr_takeover_reader {
    /* Set by the caller. */
    struct sr_trust trust;
    /* Optional. Sees the rows of @read before they are merged. An error drops them, and is a loss.
     */
    int (*review)(void *arg, const struct sr_cluster_read *read, struct sr_err *err);
    void *review_arg;

    /* Results. */
    struct sr_buf rows; /* a merged list */
    /* Those of sr_takeover_reader_read_again. The state has been built with the others by then. */
    struct sr_buf later_rows;
    struct sr_reader_target *targets[SR_READER_TARGETS_MAX];
    size_t target_count;
    struct sr_reader_item *items; /* the last one first */
    struct sr_policy later_policies[SR_LATER_POLICIES_MAX];
    size_t later_policy_count;
    /* SR_REJECTED: one of two clusters may be forged, and nothing shows which. The rows must not be
     * used. The text names both, and the option that chooses. A promotion never has one. */
    struct sr_err dispute;

    /* Private. */
    struct sr_reader_parent parent;
    const struct sr_reader_hooks *hooks;  /* during the run */
    struct sr_control_stamp policy_stamp; /* of the latest policy that was found */
    bool has_moved_too_often;
    struct sr_later_cluster *clusters;
    size_t cluster_count;
};

/* Returns the target at the location of @settings, which is added if it is new. Names would not do,
 * because a later policy can rename a target, or move it under the same name. */
struct sr_reader_target *sr_takeover_reader_add_target(struct sr_takeover_reader *reader,
                                                       const struct sr_target_config *settings);
/* Before the run of a restore: reads the parent's backups at @target, its source, over the
 * connections of @source, which must outlive the reader. With @plan, the restore itself reads all
 * of those rows, and they are only recorded as read. */
void sr_takeover_reader_read_source(struct sr_takeover_reader *reader,
                                    struct sr_reader_target *target,
                                    const struct sr_control_source *source,
                                    const struct sr_plan *plan);
/* Reads all targets in parallel, and those of each later policy that it finds. Call it once. */
void sr_takeover_reader_run(struct sr_takeover_reader *reader,
                            const struct sr_reader_parent *parent,
                            const struct sr_reader_hooks *hooks);
/* After the announcement of a restore or a recovery: reads the backups that have arrived since the
 * run. That can add losses. SR_REJECTED: there is a later policy, or there are later writes of
 * another cluster than @running_cluster_id, which may be 0, or there is a dispute. Or the target's
 * error. */
int sr_takeover_reader_read_again(struct sr_takeover_reader *reader, uint64_t running_cluster_id,
                                  struct sr_err *err);
void sr_takeover_reader_close(struct sr_takeover_reader *reader);

/* ---- reader_retired.c ---- */

/* After the run: whether the valid @restored, which is later than the parent, is signed by a known
 * key that does not count as retired (decision 0498). */
bool sr_takeover_reader_trusts(const struct sr_takeover_reader *reader,
                               const Strongroom__SignedGeneration *restored);
/* After the run: returns the highest later cluster whose backups were read and trusted, or NULL. */
const struct sr_reader_item *
sr_takeover_reader_last_trusted(const struct sr_takeover_reader *reader);
/* After the run: returns the later clusters whose rows would count, once for each key that may sign
 * for one. That includes those without any backups. @other is an announcement from a location
 * that is none of the reader's targets, and may be empty. The parent's key and policy must still
 * exist. The caller frees the list with sr_free. */
struct sr_later_signers sr_takeover_reader_list_signers(const struct sr_takeover_reader *reader,
                                                        const struct sr_announcement *other);
/* After the run: the same for the parent itself. False: it is distrusted, or has no signing key. */
bool sr_takeover_reader_parent_signer(const struct sr_takeover_reader *reader,
                                      struct sr_later_signer *ret);

/* ---- reader_results.c; these do no I/O at a target ---- */

/* Calls @each with every loss so far, in an order that does not depend on timing. The loss of a
 * distrusted cluster repeats for each target. */
void sr_takeover_reader_list_losses(const struct sr_takeover_reader *reader, sr_loss_cb each,
                                    void *arg);
/* Whether a target that the old cluster used has nothing of it. It may be a mount point without its
 * disk, which has later changes. */
bool sr_reader_target_is_empty(const struct sr_reader_target *target);

/* The records of the new cluster. */
struct sr_reader_history {
    struct sr_store *store;
    /* The revision that it continues, and its commit time, which @store may no longer have. The
     * revision is 0 if only @store counts. */
    int64_t revision;
    uint64_t commit_ms;
};
/* Adds the backups whose rows were all read to @inherited. All others become unread remainders.
 * Also adds the clusters whose last backups are missing, and the parent if a target could not show
 * whether its own are. */
void sr_takeover_reader_list_inherited(const struct sr_takeover_reader *reader,
                                       const struct sr_reader_history *history,
                                       struct sr_inherited *inherited);
/* Sets the empty @out to a merged list of the erasures in the backups of @cluster_id. */
void sr_takeover_reader_list_erasures(const struct sr_takeover_reader *reader, uint64_t cluster_id,
                                      struct sr_buf *out);

#endif
