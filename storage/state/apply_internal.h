/* SPDX-License-Identifier: Apache-2.0
 *
 * What applying an entry (apply.c) shares with executing its commands (execute.c).
 */
#ifndef SR_STORAGE_STATE_APPLY_INTERNAL_H
#define SR_STORAGE_STATE_APPLY_INTERNAL_H

#include "base/alloc.h"
#include "proto/author.h"
#include "proto/command.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/audit/audit_apply.h"
#include "storage/state/erasure/erasure_state.h"
#include "storage/state/kv/cost.h"
#include "storage/state/policy/policy_state.h"

/* What the apply thread keeps between entries. */
struct sr_apply_context {
    struct sr_arena arena; /* one command, unpacked */
    struct sr_statehash *hash;
    struct sr_audit_context audit;
    struct sr_subject_patterns patterns;
    struct sr_policy_cache policy;
    struct sr_access *access;    /* permissions at this point of the log */
    struct sr_outcome *outcomes; /* the entry's wanted outcomes, held until it is visible */
    size_t outcome_count;
    size_t outcome_capacity;
    size_t body_bytes;   /* of all of them */
    struct sr_cost cost; /* of the current command */
    size_t entry_cost;   /* of the entry's earlier commands */
    /* For the control rows that the current command changes. */
    const char *author; /* borrowed, usually from the next field; NULL: none */
    char author_text[SR_AUTHOR_CHARS];
    uint64_t change_ms;
};

/* Returns store->apply_context, which the first call allocates. */
struct sr_apply_context *sr_apply_context_of(struct sr_store *store);

/* ---- execute.c ---- */

/* Executes @command, or finds its original result, and fills @outcome. @wanted: a caller on this
 * node is waiting for it. A rejection is reported in @outcome; any status but SR_OK must fail the
 * store. */
int sr_execute_once(struct sr_store *store, const Strongroom__Command *command, bool wanted,
                    struct sr_outcome *outcome, struct sr_err *err);

#endif
