/* SPDX-License-Identifier: Apache-2.0
 *
 * Declarations shared by the source files of the restore planner.
 *
 *   plan.c            chooses the archives
 *   plan_base.c       chooses the full backup to start with
 *   plan_list.c       lists the objects, and checks chains
 *   plan_manifests.c  fetches and opens manifests
 *   plan_signer.c     decides which signers to trust
 *   plan_check.c      checks that the plan reaches the requested state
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
    struct sr_targets targets;
    struct sr_target *target; /* the first of them */
    const struct sr_restore_options *options;
    struct sr_plan *plan;
    struct sr_buf listed;         /* struct sr_object_parts for the manifests of all clusters */
    bool has_old_names;           /* the target has manifests that an earlier build named */
    struct sr_object_parts *full; /* of the chosen cluster, by sequence; points into listed */
    size_t full_count;
    struct sr_object_parts *incrementals; /* likewise, by revision */
    size_t incremental_count;
    struct sr_err unreadable;     /* why the newest unreadable manifest cannot be read; 0: none */
    int64_t unreadable_revision;  /* the revision in its name */
    struct sr_err foreign;        /* why the first manifest was skipped: its signer or its target */
    struct sr_err unknown_signer; /* an unknown signer, while none was pinned */
    struct sr_buf keys;           /* plan_signer.c: the signer, and the keys before and after it */
    uint8_t last_key[SR_SIGNING_BYTES]; /* the newest of these keys */
    bool has_retired;                   /* there was a key before it */
    bool has_unlisted_keys;             /* there may be more of those than its manifest lists */
    bool has_successor;                 /* the pinned signer has a successor */
    struct sr_buf referenced; /* SHA-256 that trusted manifests link to, still to be read */
    struct sr_buf links;      /* later manifests, read only for their links */
    bool is_linking;          /* manifests are now read only for their links */
    int64_t needed_revision;  /* the last backup that is needed ends here */
    uint64_t reached_ms;      /* the latest commit time in the steps so far */
};

void sr_plan_warn(struct sr_plan *plan, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* plan_list.c: lists the target, and selects the cluster. */
int sr_plan_list(struct sr_planner *planner, struct sr_err *err);
/* Adds a warning if the newest manifest of @chain links to others that are missing. */
void sr_plan_warn_missing(struct sr_plan *plan, enum sr_archive_kind kind,
                          const struct sr_manifest_chain *chain);
/* Check the chains of manifests of one kind, separately for each target. @list is sorted by
 * revision. Fails as sr_manifest_chain_check; ret->missing counts all targets. */
int sr_plan_check_chains(struct sr_manifest **list, size_t count, struct sr_manifest_chain *ret,
                         struct sr_err *err);
/* The same for a plan, with warnings. @has_older: older manifests exist that were not opened. */
int sr_plan_chain(struct sr_planner *planner, struct sr_manifest **list, size_t count,
                  bool has_older, struct sr_err *err);

/* plan_base.c: chooses the full backup. SR_NOT_FOUND: all are beyond the bound. */
int sr_plan_choose_base(struct sr_planner *planner, struct sr_err *err);

/* A gap between incremental backups. */
struct sr_plan_gap {
    int64_t after;
    int64_t until; /* 0: there is none */
};

/* plan_check.c. */

/* Find out how far the backups at the target go, if the plan ends earlier. */
int sr_plan_find_newest(struct sr_planner *planner, struct sr_err *err);
/* Whether the steps already reach the bound. */
bool sr_plan_reaches_bound(const struct sr_planner *planner);
/* Checks that the steps reach the requested state. @gap: where they end although there are later
 * backups. SR_REJECTED: stale. SR_CORRUPT: truncated. SR_NOT_FOUND: the bound cannot be reached. */
int sr_plan_check(struct sr_planner *planner, struct sr_plan_gap gap, struct sr_err *err);
/* Return @status, unless an unreadable manifest explains the failure, or would have led further.
 * Then return the reason why it is unreadable. */
int sr_plan_explain_unreadable(const struct sr_planner *planner, int status, struct sr_err *err);

/* plan_signer.c */

/* Determines the cluster's signer from the manifests of full backups in @list, sorted by sequence.
 * SR_REJECTED: there are two signers, and none was pinned. With an empty list every signer is
 * unknown. */
int sr_plan_choose_signer(struct sr_planner *planner, struct sr_manifest *const *list, size_t count,
                          struct sr_err *err);
enum sr_plan_signer sr_plan_signer(struct sr_planner *planner, const struct sr_manifest *manifest);
/* Whether @manifest is trusted: the signer signed it, or a trusted manifest links to it. */
bool sr_plan_is_trusted(struct sr_planner *planner, const struct sr_manifest *manifest);
/* Keeps the trusted manifests in @list, which is in listing order, and skips the others. Returns
 * how many are left. If there are several lists of incremental backups, start with the newest. */
size_t sr_plan_filter_trusted(struct sr_planner *planner, struct sr_manifest **list, size_t count);
/* Frees the untrusted @manifest. The first one adds a warning. */
void sr_plan_skip(struct sr_planner *planner, struct sr_manifest *manifest);
/* Returns SR_REJECTED for a @manifest by an unknown signer, when none was pinned. */
int sr_plan_reject_unknown_signer(const struct sr_planner *planner,
                                  const struct sr_manifest *manifest, struct sr_err *err);
/* Takes ownership of the next manifest after those that are needed, and records its link. False: it
 * is trusted itself, so no more are needed. */
bool sr_plan_add_link(struct sr_planner *planner, struct sr_manifest *manifest);
/* Applies the links that sr_plan_add_link recorded. Call it before sr_plan_filter_trusted for the
 * manifests that are needed. */
void sr_plan_resolve_links(struct sr_planner *planner);
void sr_plan_signer_close(struct sr_planner *planner);

/* plan_manifests.c. */

/* Fetches and opens the manifest named by @parts, without validating its signer. With SR_OK, *ret
 * may stay NULL for four reasons: it was deleted since the listing; the salvage option skips it; it
 * was made for another target (planner->foreign); or the target denies access to it
 * (planner->unreadable). The last one matters only if no other backup can replace it. */
int sr_plan_open(struct sr_planner *planner, const struct sr_object_parts *parts,
                 struct sr_manifest **ret, struct sr_err *err);
/* Takes ownership of the next manifest. False: no more are needed. */
typedef bool (*sr_plan_visit_cb)(struct sr_planner *planner, struct sr_manifest *manifest);
/* Call sr_plan_open for each of @list, in this order, until @visit needs no more. Manifests are
 * fetched ahead, on one thread for each target; the result is the same as if they were fetched one
 * by one. */
int sr_plan_open_each(struct sr_planner *planner, const struct sr_object_parts *list, size_t count,
                      sr_plan_visit_cb visit, struct sr_err *err);

#endif
