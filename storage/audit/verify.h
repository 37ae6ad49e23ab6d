/* SPDX-License-Identifier: Apache-2.0
 *
 * Verifies copies of the audit log, from nodes or exports: each against its proof, all against each
 * other, and against anchors, which are links that were kept elsewhere. It holds one block at a
 * time.
 */
#ifndef SR_STORAGE_AUDIT_VERIFY_H
#define SR_STORAGE_AUDIT_VERIFY_H

#include "storage/audit/checkpoint.h"

struct sr_audit_copy {
    const char *name;                      /* for errors */
    struct sr_audit_checkpoint checkpoint; /* opened */
    /* Get the block after @at, valid until the next call. SR_CORRUPT names the place. */
    int (*next)(struct sr_audit_copy *copy, struct sr_audit_block *ret, struct sr_err *err);
    bool is_current;         /* it was fetched after the anchors, and must reach them all */
    struct sr_audit_link at; /* verified up to here */
    size_t link;             /* the next of its proof */
    size_t anchor;           /* likewise */
    uint64_t confirmed;      /* the last entry that an anchor has confirmed */
    uint64_t prune_entry;    /* the one that names its mark; 0: none */
};

struct sr_audit_anchor {
    struct sr_audit_link link;
    uint64_t time_ms; /* a copy whose proof is older need not reach it; 0: all must */
};

struct sr_audit_check {
    struct sr_audit_copy **copies;
    size_t copy_count;
    struct sr_audit_anchor *anchors; /* they get sorted */
    size_t anchor_count;
    /* Gets each block of the first copy, before the rest is verified. NULL: nobody. */
    int (*each)(void *arg, const struct sr_audit_block *block, struct sr_err *err);
    void *arg;
};

/* SR_CORRUPT: "NAME: at entry N: KIND: ...". Any other error is from `next` or `each`. */
int sr_audit_verify(const struct sr_audit_check *check, struct sr_err *err);

#endif
