/* SPDX-License-Identifier: Apache-2.0
 *
 * Declarations shared by the source files of the restore planner (plan.h), and by the verification
 * of backups. The planner reads the signed manifests at a target, and chooses the steps: one full
 * backup, and the incremental backups up to the bound, which is the requested revision or time.
 *
 *   plan.c            chooses the archives
 *   plan_base.c       chooses the full backup to start with
 *   plan_consolidated.c  uses consolidated backups instead of incremental ones
 *   plan_continued.c  handles a cluster that has no full backup yet
 *   plan_names.c      lists the manifests
 *   plan_list.c       chooses the cluster, and checks chains
 *   plan_manifests.c  fetches and opens manifests
 *   plan_signer.c     decides which signers to trust
 *   plan_check.c      checks that the plan reaches the requested state
 *
 * The order is: list, open the full backups, choose the signer, filter, choose the base, open and
 * filter the incremental backups, and check. Each stage uses what the previous one has left in the
 * planner.
 *
 * The cluster rotates its signing key when it removes a member, but that member keeps the retired
 * key. So a manifest by a retired key is trusted only if a later trusted one links to it, which
 * means that it lists its digest. A signer is pinned if the caller has named it in the options.
 *
 * A planner belongs to one thread. Functions that read the target block.
 */
#ifndef SR_STORAGE_BACKUP_RESTORE_PLAN_INTERNAL_H
#define SR_STORAGE_BACKUP_RESTORE_PLAN_INTERNAL_H

#include "base/buf.h"
#include "storage/backup/restore/plan.h"

/* The trust in a manifest's signer. */
enum sr_plan_signer {
    SR_PLAN_SIGNER_TRUSTED,
    SR_PLAN_SIGNER_RETIRED, /* known to a removed member: needs a link from a trusted manifest */
    SR_PLAN_SIGNER_UNKNOWN  /* not in the cluster's key rotation chain */
};

struct sr_planner {
    /* Connections to one target, so that manifests can be fetched concurrently. */
    struct sr_targets targets;
    struct sr_target *target; /* the first of them */
    const struct sr_restore_options *options;
    struct sr_plan *plan;
    struct sr_buf listed; /* struct sr_object_parts for the manifests of all clusters */
    /* plan_names.c: struct sr_object_parts for the last archive in each run of
     * listed names that belong to one cluster. */
    struct sr_buf last_archives;
    /* The target has manifests that an earlier build named. The error then reports the old format,
     * and not that there are no backups. */
    bool has_old_names;
    bool has_old_versions; /* the plan has warned of a manifest that was deleted or overwritten */
    /* Whether the listing may omit the incremental backups before the first step. */
    bool may_omit_old;
    /* Whether it may choose a current cluster that has no full backup, but continues the backups of
     * its predecessor; and whether the chosen cluster is such a one. */
    bool may_continue;
    bool is_continuing;
    bool ignores_full; /* an earlier plan has found that none of its full backups is usable */
    /* That cluster cannot supply the requested state, but its predecessor alone may. */
    bool should_fall_back;
    /* For the plan of that predecessor: the backups at which it ends. NULL for any other plan. */
    const Strongroom__PredecessorBackups *linked;
    struct sr_buf partial; /* plan_names.c: the clusters of which it has omitted some */
    /* The orders differ because the signing keys are traced through the full backups as they were
     * made, whereas incremental ones are applied by revision. */
    struct sr_object_parts *full; /* of the chosen cluster, by sequence; points into listed */
    size_t full_count;
    struct sr_object_parts *incrementals; /* likewise, by revision */
    size_t incremental_count;
    struct sr_object_parts *consolidated; /* likewise */
    size_t consolidated_count;
    /* plan_consolidated.c: the trusted ones after the base, until they are merged into the plan. */
    struct sr_manifest **opened_consolidated;
    size_t opened_consolidated_count;
    struct sr_buf replaced; /* likewise: the incremental backups that they replace */
    /* Why the newest unreadable manifest cannot be read; status 0: there is none. It is reported
     * only if the plan turns out to need that manifest. */
    struct sr_err unreadable;
    int64_t unreadable_revision; /* the revision in its name */
    /* Reported if no full backup is left, because "there is no backup" would then mislead. */
    struct sr_err foreign; /* why the first manifest was skipped: its signer or its target */
    /* The error for an unknown signer, if none was pinned. A visitor cannot return it. */
    struct sr_err unknown_signer;
    struct sr_buf keys; /* plan_signer.c: the signer, and the keys before and after it */
    /* An unknown key counts as a successor only if its rotations lead back to this one. */
    uint8_t last_key[SR_SIGNING_BYTES]; /* the newest of these keys */
    /* There was a key before it. Otherwise the signer has signed every genuine manifest, so the
     * chains of links are not followed. */
    bool has_retired;
    /* The signer's list of retired keys is full, so any unknown key may be an older one. */
    bool has_unlisted_keys;
    /* The pinned signer has a successor, and the plan has warned of that. */
    bool has_successor;
    struct sr_buf referenced; /* SHA-256 that trusted manifests link to, still to be read */
    struct sr_buf links;      /* later manifests, read only for their links */
    /* The last manifest that is needed is not trusted yet, so later ones are read for their
     * links. */
    bool is_linking;
    /* While linking, a manifest that starts before this revision is kept whole, because it may have
     * to replace the untrusted one. */
    int64_t needed_revision; /* the last backup that is needed ends here */
    /* Compared with a time bound. The last step's time would not do, because a backup that adds no
     * revision may have none. */
    uint64_t reached_ms; /* the latest commit time in the steps so far */
};

static inline struct sr_object_parts *sr_plan_listed(const struct sr_planner *planner,
                                                     size_t *ret_count)
{
    *ret_count = planner->listed.size / sizeof(struct sr_object_parts);
    return (struct sr_object_parts *)(void *)planner->listed.data;
}

/* Frees what the stages have left in @planner, but not its plan. */
void sr_planner_close(struct sr_planner *planner);
/* Adds a warning to @plan. Beyond SR_PLAN_WARNINGS_MAX, it only counts them. */
void sr_plan_warn(struct sr_plan *plan, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* plan_names.c */

/* Appends the target's manifests to planner->listed, in no order. SR_LIMIT: there are too many.
 * Other errors are the target's. */
int sr_plan_list_names(struct sr_planner *planner, struct sr_err *err);
/* Returns the sequence from which on all incremental backups of @cluster_id are listed; 0: all. */
uint64_t sr_plan_listed_from(const struct sr_planner *planner, uint64_t cluster_id);
/* Appends the omitted incremental backups of @cluster_id from @sequence on. Errors as above. */
int sr_plan_list_omitted(struct sr_planner *planner, uint64_t cluster_id, uint64_t sequence,
                         struct sr_err *err);
/* After sr_plan_list: warns if the chosen cluster has an archive beyond all of its manifests. */
void sr_plan_note_last_archive(const struct sr_planner *planner);
/* Downloads a manifest, and accepts a valid signature by any key. *@ret is NULL after an error,
 * which is the target's, or as for sr_manifest_open. */
int sr_plan_open_untrusted(struct sr_target *target, const struct sr_object_parts *parts,
                           struct sr_manifest **ret, struct sr_err *err);
/* The same, but returns the manifest, or NULL after any error. It is for the
 * stages before a signer is chosen, in which a corrupt backup of another cluster must not fail the
 * plan. */
struct sr_manifest *sr_plan_read_untrusted(struct sr_target *target,
                                           const struct sr_object_parts *parts);

/* plan_list.c: lists the target, and selects the cluster. SR_NOT_FOUND: there are no backups.
 * SR_INVALID: the options select none of several clusters. SR_FORMAT: the names are those of an
 * earlier build. SR_LIMIT: there are too many. Other errors are the target's. */
int sr_plan_list(struct sr_planner *planner, struct sr_err *err);
/* After sr_plan_list: whether the incremental backups of the chosen cluster claim to continue those
 * of its predecessor. It downloads manifests until one does, and does not check their signer.
 * False after an outage of the target. */
bool sr_plan_claims_predecessor(const struct sr_planner *planner);
/* Lists the omitted incremental backups that may follow the trusted @base. Moves planner->full and
 * the other lists of names. Errors as for sr_plan_list_names. */
int sr_plan_list_after_base(struct sr_planner *planner, const struct sr_manifest *base,
                            struct sr_err *err);
/* Adds a warning if the newest manifest of @chain links to others that are missing. That is no
 * error, because retention deletes old backups routinely. */
void sr_plan_warn_missing(struct sr_plan *plan, enum sr_archive_kind kind,
                          const struct sr_manifest_chain *chain);
/* Checks the chains of manifests of one kind. A target that was renamed has a separate chain for
 * each name. A chain may lack the backups that consolidated ones replace. Sorts @list by revision.
 * Fails as sr_manifest_chain_check; ret->missing counts all chains. The verification of backups
 * calls this directly, because it records a fault and continues. */
int sr_plan_check_chains(const struct sr_planner *planner, struct sr_manifest **list, size_t count,
                         struct sr_manifest_chain *ret, struct sr_err *err);
/* The same for a plan and a list that is not empty, with warnings. With the salvage option,
 * SR_CORRUPT is only a warning too. @has_older: older manifests exist that were not opened, so
 * links to missing ones are expected. */
int sr_plan_chain(struct sr_planner *planner, struct sr_manifest **list, size_t count,
                  bool has_older, struct sr_err *err);

/* plan_base.c: chooses the full backup. SR_NOT_FOUND: all are beyond the bound, or none has
 * options.sequence. */
int sr_plan_choose_base(struct sr_planner *planner, struct sr_err *err);

/* plan_consolidated.c */

/* Opens the consolidated manifests that may add something to @base. Fails as sr_plan_open, or with
 * SR_REJECTED for an unknown signer. Call sr_plan_consolidated_close in any case. */
int sr_plan_open_consolidated(struct sr_planner *planner, const struct sr_manifest *base,
                              struct sr_err *err);
/* Records which incremental backups the trusted manifest @consolidated replaces. */
void sr_plan_note_replaced(struct sr_planner *planner, const struct sr_manifest *consolidated);
/* Whether one of those has the contents of the incremental backup that ends at @revision. */
bool sr_plan_is_replaced(const struct sr_planner *planner, uint64_t sequence, int64_t revision);
/* Returns the last incremental backup up to which the opened manifests replace all after @sequence,
 * which @base contains. Returns @sequence if they replace none. */
uint64_t sr_plan_skip_replaced(const struct sr_planner *planner, const struct sr_manifest *base,
                               uint64_t sequence);
/* Moves the opened manifests into plan->incrementals, which must have space for them. */
void sr_plan_merge_consolidated(struct sr_planner *planner);
void sr_plan_consolidated_close(struct sr_planner *planner);

/* plan_continued.c */

/* Opens all incremental manifests, determines their signer, and sets plan->continuation. Fails as
 * sr_plan_open and sr_plan_choose_signer. SR_REJECTED or SR_CORRUPT: no trusted one names the
 * predecessor. SR_NOT_FOUND: the bound precedes the takeover. */
int sr_plan_open_continuation(struct sr_planner *planner, struct sr_err *err);
/* Starts the steps with those of plan->predecessor, whose planning has returned @status and set
 * @err. SR_CORRUPT: they do not lead to this cluster. Any other failure is passed on. */
int sr_plan_start_with_predecessor(struct sr_planner *planner, int status, struct sr_err *err);
/* Starts the steps with plan->continuation instead. SR_CORRUPT: it is not the cluster's first
 * backup, unless the salvage option is set. */
int sr_plan_start_without_predecessor(struct sr_planner *planner, struct sr_err *err);

/* Whether the caller has all changes up to the end of @manifest, so that a gap before it is none.
 */
static inline bool sr_plan_is_known(const struct sr_planner *planner,
                                    const struct sr_manifest *manifest)
{
    const struct sr_plan_known *known = &planner->options->known;
    return manifest->body->index <= known->index &&
           manifest->body->until_revision <= known->revision;
}

/* A gap between incremental backups. */
struct sr_plan_gap {
    int64_t after;
    int64_t until; /* 0: there is none */
};

/* plan_check.c. */

/* Finds out how far the backups at the target go, even if the plan ends earlier, because a restore
 * takes users and erasures from the newest state. Call it after the steps are chosen. */
int sr_plan_find_newest(struct sr_planner *planner, struct sr_err *err);
/* Whether the steps already reach the bound. Without a bound it is false, so that the plan takes
 * every backup. */
bool sr_plan_reaches_bound(const struct sr_planner *planner);
/* Checks that the steps reach the requested state. @gap: where they end although there are later
 * backups. SR_REJECTED: stale. SR_CORRUPT: truncated. SR_NOT_FOUND: the bound cannot be reached. */
int sr_plan_check(struct sr_planner *planner, struct sr_plan_gap gap, struct sr_err *err);
/* Returns @status, unless an unreadable manifest explains the failure, or would have led further.
 * It then returns the reason why that is unreadable. Call it for SR_OK too, or the plan could
 * silently end at an earlier state. With the salvage option, @status always stands. */
int sr_plan_explain_unreadable(const struct sr_planner *planner, int status, struct sr_err *err);

/* plan_signer.c */

/* Determines the cluster's signer from the manifests of full backups in @list, sorted by sequence.
 * SR_REJECTED: there are two signers, and none was pinned. With an empty list every signer is
 * unknown. */
int sr_plan_choose_signer(struct sr_planner *planner, struct sr_manifest *const *list, size_t count,
                          struct sr_err *err);
/* Instead, trusts no signer, but only planner->linked and the manifests that it leads to. */
void sr_plan_trust_links(struct sr_planner *planner);
/* Classifies the signer of @manifest. Unless a signer is pinned, this also adopts a successor of
 * the last known key. A cluster that was lost just after a rotation has signed only incremental
 * backups with that key. */
enum sr_plan_signer sr_plan_signer(struct sr_planner *planner, const struct sr_manifest *manifest);
/* Whether @manifest is trusted: the signer signed it, or a trusted manifest links to it. Only the
 * links that have been recorded so far count. sr_plan_filter_trusted consumes them, so do not call
 * this for a manifest that it has kept. */
bool sr_plan_is_trusted(struct sr_planner *planner, const struct sr_manifest *manifest);
/* Keeps the trusted manifests in @list, which is in listing order, and skips the others. Returns
 * how many are left. If there are several lists of incremental backups, start with the newest.
 * Links point backward, so an older list would otherwise lack those that make it trusted. */
size_t sr_plan_filter_trusted(struct sr_planner *planner, struct sr_manifest **list, size_t count);
/* Frees the untrusted @manifest. The first one adds a warning. There can be thousands, which would
 * displace all other warnings. */
void sr_plan_skip(struct sr_planner *planner, struct sr_manifest *manifest);
/* Returns SR_REJECTED for a @manifest by an unknown signer, when none was pinned. Nothing then
 * shows which of the two keys is the cluster's, so the operator must choose. */
int sr_plan_reject_unknown_signer(const struct sr_planner *planner,
                                  const struct sr_manifest *manifest, struct sr_err *err);
/* Takes ownership of the next manifest after those that are needed, and records its link. False: it
 * is trusted itself, so no more are needed. */
bool sr_plan_add_link(struct sr_planner *planner, struct sr_manifest *manifest);
/* Applies the links that sr_plan_add_link recorded. This is a separate step because manifests are
 * read from the oldest, whereas trust passes from the newest. Call it before
 * sr_plan_filter_trusted, which needs those links. */
void sr_plan_resolve_links(struct sr_planner *planner);
void sr_plan_signer_close(struct sr_planner *planner);

/* plan_manifests.c. */

/* Fetches and opens the manifest named by @parts, without validating its signer, which can be
 * chosen only after all full backups are open. *ret must be NULL at first. With SR_OK, it may stay
 * NULL for four reasons: it was deleted since the listing; the salvage option skips it; it was made
 * for another target (planner->foreign); or the target denies access to it (planner->unreadable).
 * The last one matters only if no other backup can replace it. */
int sr_plan_open(struct sr_planner *planner, const struct sr_object_parts *parts,
                 struct sr_manifest **ret, struct sr_err *err);
/* Takes ownership of the next manifest. False: no more are needed. */
typedef bool (*sr_plan_visit_cb)(struct sr_planner *planner, struct sr_manifest *manifest);
/* Calls sr_plan_open for each of @list, in this order, until @visit needs no more. Manifests are
 * fetched ahead, on one thread for each connection; the result is the same as if they were fetched
 * one by one. */
int sr_plan_open_each(struct sr_planner *planner, const struct sr_object_parts *list, size_t count,
                      sr_plan_visit_cb visit, struct sr_err *err);

#endif
