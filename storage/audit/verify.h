/* SPDX-License-Identifier: Apache-2.0
 *
 * Verifies copies of the audit log from nodes or exports against their checkpoints, each other, and
 * anchors (links that were stored externally). Holds one block of each copy in memory.
 */
#ifndef SR_STORAGE_AUDIT_VERIFY_H
#define SR_STORAGE_AUDIT_VERIFY_H

#include "storage/audit/checkpoint.h"

struct sr_audit_copy {
    const char *name;                      /* for errors */
    struct sr_audit_checkpoint checkpoint; /* opened */
    /* Gets the block after @at, valid until the next call. SR_CORRUPT includes the position. */
    int (*next)(struct sr_audit_copy *copy, struct sr_audit_block *ret, struct sr_err *err);
    bool is_current; /* it was fetched after the anchors, and must reach them all */
    bool has_gaps;   /* set by `next`: it may skip entries, and the caller then reports a failure */
    bool is_filtered;        /* set by `next`: an index may have excluded blocks before this one */
    bool is_partial;         /* an index has excluded blocks */
    struct sr_audit_link at; /* verified up to here */
    size_t link;             /* index of the next checkpoint link */
    size_t anchor;           /* index of the next anchor */
    uint64_t confirmed;      /* the last entry that an anchor has confirmed */
    uint64_t prune_entry;    /* entry that names the prune record; 0: none */
    struct sr_audit_block block; /* the last one read */
    bool is_pending;             /* @block waits for the other copies to reach it */
    bool is_linked;              /* @block was verified against the one before it */
};

struct sr_audit_anchor {
    struct sr_audit_link link;
    uint64_t time_ms; /* a copy with an older checkpoint need not reach it; 0: all must */
};

struct sr_audit_check {
    struct sr_audit_copy **copies;
    size_t copy_count;
    struct sr_audit_anchor *anchors; /* sorted in place */
    size_t anchor_count;
    /* Optional. Receives each block that any copy has, once and in order, before the rest is
     * verified. */
    int (*each)(void *arg, const struct sr_audit_block *block, struct sr_err *err);
    void *arg;
};

/* SR_CORRUPT: "NAME: at entry N: KIND: ...". Any other error is from `next` or `each`. */
int sr_audit_verify(const struct sr_audit_check *check, struct sr_err *err);

#endif
