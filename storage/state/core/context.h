/* SPDX-License-Identifier: Apache-2.0
 *
 * Holds what the apply thread keeps between commands, as store->apply_context.
 *
 * sr_store_open creates it, so it also exists in a store without threads, as during a restore. Each
 * feature defines the type of its own part. Those parts are owned pointers, never NULL, so that
 * this header does not depend on the features that use it.
 */
#ifndef SR_STORAGE_STATE_CORE_CONTEXT_H
#define SR_STORAGE_STATE_CORE_CONTEXT_H

#include "base/alloc.h"
#include "proto/author.h"
#include "proto/command.h"
#include "storage/state/core/change.h"

/* Only the apply thread uses this, so it has no lock. It is not stored, and a node can restart
 * between any two log entries. So what an earlier entry has left here may serve only as a cache of
 * the stored state. Otherwise a restarted node would get other results than its peers. */
struct sr_apply_context {
    /* Holds the unpacked command, and is reset after it. Copy what must live longer. */
    struct sr_arena arena;
    /* Computes the links of the state hash, which members compare. The hash is in store->apply. */
    struct sr_statehash *hash;
    /* The audit entry of the current command, and the unfinished block of entries. They are here
     * because the features add details to the entry while they execute, and one block collects the
     * entries of several commands. The block is stored at the end of each log entry, so that no
     * change becomes durable without its audit entry. */
    struct sr_audit_context *audit;
    /* Which keys belong to a subject, and so have encrypted values. Cached from the erasure
     * state. */
    struct sr_subject_patterns *patterns;
    /* The parsed policy, so that it is not parsed for each command. */
    struct sr_policy_cache *policy;
    /* The permissions at this point of the log. The published ones lack the entry's earlier
     * commands, which may have revoked one. */
    struct sr_access *access;
    /* The results for this node's clients. They are held until the entry is visible, or a client
     * could fail to read its own write. If the entry fails, they are dropped. The array is reused
     * for the next entry. */
    struct sr_outcome *outcomes;
    size_t outcome_count;
    size_t outcome_capacity;
    /* The size of their responses, which share one limit because all are in memory at once. */
    size_t body_bytes;
    /* The current command's budget of work. A command that exceeds it is rejected, because a
     * request of a few bytes can name any amount of data, and would block all other writes. */
    struct sr_cost cost;
    /* What the entry's earlier commands have cost. Beyond a limit, only small commands still run,
     * which bounds the time and memory of one entry. */
    size_t entry_cost;
    /* Who sent the current command. It is recorded in the control rows that the command changes,
     * which are the facts that a restore must not roll back, such as users and grants. NULL: none.
     * It is borrowed from author_text or from the command, so apply clears it before the command is
     * freed. */
    const char *author;
    /* Holds an author that is composed of a user and a certificate, or a copy of one. A copy is
     * needed because a command can free the original, such as the requester of an erasure that it
     * finishes. */
    char author_text[SR_AUTHOR_CHARS];
    /* The caller of the current command, which owns it. NULL: there is none. */
    const struct Strongroom__Caller *caller;
    /* The time for those rows, since 1970. It is from the command, so that all nodes agree. */
    uint64_t change_ms;
    /* Measurements that pace the steps of indexes (policy_change/index_command.h). Unlike the rest,
     * they are for other threads, and affect no result. */
    _Atomic uint64_t index_step_ns;
    _Atomic uint64_t index_step_flush; /* the log index that should be durable before the next */
    /* How often members have requested the keys of each issuer. These affect no result either. */
    _Atomic uint64_t key_requests[SR_ISSUERS_MAX];
};

/* Whether authentication is enabled. A new store has no record of users. The flag is cached because
 * every command needs it. Apply thread only: it reads the unpublished record, so that enabling
 * authentication affects the next command of the same entry. */
static inline bool sr_users_auth_enabled(const struct sr_store *store)
{
    const struct sr_system_record *users = store->system_records[SR_SYSTEM_USERS];
    return users != NULL && users->cached.is_auth_enabled;
}

/* Returns the cluster's feature level at this point of the log, or 0 without a membership. Below
 * the level of a feature, apply must treat it exactly as the release that lacked it. */
static inline unsigned sr_apply_feature_level(const struct sr_store *store)
{
    const struct sr_system_record *membership = store->system_records[SR_SYSTEM_MEMBERSHIP];
    return membership != NULL ? membership->cached.feature_level : 0;
}

#endif
