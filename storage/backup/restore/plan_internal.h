/* SPDX-License-Identifier: Apache-2.0
 *
 * What the source files of a plan share.
 *
 *   plan.c            chooses the archives
 *   plan_base.c       chooses the full backup to start with
 *   plan_list.c       reads names, and checks chains
 *   plan_manifests.c  fetches and opens manifests
 *   plan_signer.c     decides whose manifests to trust
 *   plan_clock.c      judges the times in manifests
 *   plan_check.c      checks that the plan reaches its goal
 */
#ifndef SR_STORAGE_BACKUP_RESTORE_PLAN_INTERNAL_H
#define SR_STORAGE_BACKUP_RESTORE_PLAN_INTERNAL_H

#include "base/buf.h"
#include "storage/backup/restore/plan.h"

/* When the changes of an incremental backup were written. */
struct sr_plan_timestamp {
    uint64_t latest_ms; /* at the latest; UINT64_MAX: not known */
    uint64_t skew_ms;   /* how far the clock behind these times was slow */
    bool is_unreliable; /* these times mean nothing */
};

/* Who signed a manifest. */
enum sr_plan_signer {
    SR_PLAN_SIGNER_TRUSTED, /* believed */
    SR_PLAN_SIGNER_RETIRED, /* a key that a removed member knows: trusted only where trusted
                             * manifests lead to it */
    SR_PLAN_SIGNER_UNKNOWN  /* somebody else, as far as one can tell */
};

struct sr_planner {
    struct sr_targets targets;
    struct sr_target *target; /* the first of them */
    const struct sr_restore_options *options;
    struct sr_plan *plan;
    struct sr_buf listed;         /* struct sr_object_parts for the manifests of all clusters */
    struct sr_object_parts *full; /* of the chosen cluster, by sequence; points into listed */
    size_t full_count;
    struct sr_object_parts *incrementals; /* likewise, by revision */
    size_t incremental_count;
    struct sr_err unreadable;     /* why the newest unreadable manifest cannot be read; 0: none */
    int64_t unreadable_revision;  /* the revision in its name */
    struct sr_err foreign;        /* why the first manifest was skipped: its signer or its target */
    struct sr_err unknown_signer; /* an unknown signer, while the caller asked for none */
    struct sr_buf keys;           /* plan_signer.c: the signer, and the keys before and after it */
    uint8_t last_key[SR_SIGNING_BYTES]; /* the newest of these keys */
    bool has_retired;                   /* there was a key before it */
    bool has_successor;                 /* the signer that was asked for has a successor */
    struct sr_buf referenced;           /* SHA-256 that trusted manifests name, still to be read */
    struct sr_buf links;                /* later manifests, read only for what they name */
    bool is_linking;                    /* only vouchers are read now */
    int64_t needed_revision;            /* the last backup that is needed ends here */
    int64_t from_revision;              /* incremental backups after it are opened */
    size_t past_bound;                  /* with a time bound: this many in a row are later */
    struct sr_plan_timestamp *times;    /* of plan->changes */
    uint64_t reached_ms;                /* by the steps so far; UINT64_MAX: the next is too late */
};

void sr_plan_warn(struct sr_plan *plan, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* plan_list.c: list the target, and decide which cluster is meant. */
int sr_plan_list(struct sr_planner *planner, struct sr_err *err);
/* Add a note if the newest manifest of @chain names others that are missing. */
void sr_plan_warn_missing(struct sr_plan *plan, enum sr_archive_kind kind,
                          const struct sr_manifest_chain *chain);
/* Check the chains of manifests of one kind, separately for each target. @list is sorted by
 * revision. Fails as sr_manifest_chain_check; ret->missing counts all targets. */
int sr_plan_check_chains(struct sr_manifest **list, size_t count, struct sr_manifest_chain *ret,
                         struct sr_err *err);
/* The same for a plan, with notes. @has_older: older manifests exist that were not opened. */
int sr_plan_chain(struct sr_planner *planner, struct sr_manifest **list, size_t count,
                  bool has_older, struct sr_err *err);

/* plan_base.c: before incremental backups are read, and once their clocks are judged. */

/* Choose by the time that each full backup says. SR_NOT_FOUND: all are beyond the bound. */
int sr_plan_choose_base(struct sr_planner *planner, struct sr_err *err);
/* With a time bound, choose again by the times of the incremental backups. Adds a note if no full
 * one is certain to be within the bound. */
void sr_plan_revise_base(struct sr_planner *planner);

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
/* Check that the steps reach what was wanted. @gap: where they end although there are later
 * backups. SR_REJECTED: stale. SR_CORRUPT: truncated. SR_NOT_FOUND: the bound cannot be reached. */
int sr_plan_check(struct sr_planner *planner, struct sr_plan_gap gap, struct sr_err *err);
/* Return @status, unless an unreadable manifest explains the failure, or would have led further.
 * Then return the reason why it is unreadable. */
int sr_plan_explain_unreadable(const struct sr_planner *planner, int status, struct sr_err *err);

/* plan_clock.c: fill planning->times. Adds a note if clocks ran backwards. */
void sr_plan_correct_clocks(struct sr_planner *planner);
/* The latest time at which @full can have been made, by its own manifest and the incremental ones
 * around it. */
uint64_t sr_plan_latest_ms(const struct sr_planner *planner, const struct sr_manifest *full);

/* plan_signer.c: whom to trust. */

/* Decide who signs for the cluster, by the manifests of full backups in @list, sorted by sequence.
 * SR_REJECTED: there are two signers, and the caller asked for none. An empty list is fine: then
 * every signer is a stranger. */
int sr_plan_choose_signer(struct sr_planner *planner, struct sr_manifest *const *list, size_t count,
                          struct sr_err *err);
enum sr_plan_signer sr_plan_signer(struct sr_planner *planner, const struct sr_manifest *manifest);
/* Whether @manifest is trusted: the signer signed it, or a trusted manifest names it. */
bool sr_plan_is_trusted(struct sr_planner *planner, const struct sr_manifest *manifest);
/* Keep the trusted manifests in @list, and skip the others. Returns how many are left. @list has
 * the order of listings. If there are several lists of incremental backups, begin with the
 * newest. */
size_t sr_plan_filter_trusted(struct sr_planner *planner, struct sr_manifest **list, size_t count);
/* Release @manifest, which is not trusted. The first one leaves a note. */
void sr_plan_skip(struct sr_planner *planner, struct sr_manifest *manifest);
/* SR_REJECTED: a stranger signed @manifest, and the caller asked for no signer. */
int sr_plan_reject_unknown_signer(const struct sr_planner *planner,
                                  const struct sr_manifest *manifest, struct sr_err *err);
/* Take ownership of the next manifest after those that are needed, and remember what it names.
 * False: it is trusted itself, so no more are needed. */
bool sr_plan_add_link(struct sr_planner *planner, struct sr_manifest *manifest);
/* Use what sr_plan_add_link has remembered. Call it before sr_plan_filter_trusted for the manifests
 * that are needed. */
void sr_plan_resolve_links(struct sr_planner *planner);
void sr_plan_signer_close(struct sr_planner *planner);

/* plan_manifests.c. */

/* Fetch and open the manifest named by @parts. Its signer is not judged yet. With SR_OK, *ret may
 * stay NULL for four reasons: it has been removed since the listing; the salvage option leaves it
 * out; it was made for another target (planning->foreign); or the target refuses to return it
 * (planning->unreadable). The last one matters only if no other backup makes up for it. */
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
