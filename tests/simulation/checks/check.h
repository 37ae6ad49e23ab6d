/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares the invariant checks. Some run after each event, others over the entire history at the
 * end.
 *
 *   durability.c       P1: every acknowledged write is on every member, despite all faults
 *   linearizability.c  P2: one order of operations matches real time and explains every response
 *   at_most_once.c     P3: a command takes effect at most once, and never if it was rejected
 *   determinism.c      P5: the same log yields the same state and the same results
 *   storage.c          one leader and one vote per term; logs match; an entry is applied only once
 *                      it is in the local log; durable data survives a restart and is consistent
 */
#ifndef SR_TESTS_SIMULATION_CHECK_H
#define SR_TESTS_SIMULATION_CHECK_H

#include "storage/mvcc/store.h"
#include "storage/raftlog/raftlog.h"

#define CHECK_MEMBERS_MAX 6

struct world;
struct member;

/* What has been observed at one log index; 0: nothing yet. */
struct check_index {
    uint64_t entry; /* hash of its content and term */
    uint64_t term;
    uint32_t type;
    struct sr_buf data;  /* only if the history can fork */
    uint64_t applied_ns; /* when the first member applied it */
    uint64_t state;      /* hash of the state after it was applied */
    uint64_t outcomes;   /* hash of its results */
    int64_t revision;
    int64_t model_revision; /* the model's revision after this entry */
    int64_t model_compacted;
    bool is_promotion;
};

struct check_member {
    uint64_t term; /* durable: must survive a crash */
    uint64_t voted_for;
    uint64_t written;  /* last index submitted to the log */
    uint64_t outcomes; /* running hash */
};

struct check {
    struct check_index *indexes;
    size_t index_count;
    uint64_t *leaders; /* indexed by term; 0: no leader yet */
    size_t leader_count;
    uint64_t last; /* the highest index that was applied anywhere */
    uint64_t reigns;
    struct check_member members[CHECK_MEMBERS_MAX];
};

struct check_entry {
    uint64_t index;
    uint64_t term;
    uint32_t type;
    struct sr_bytes data;
};

void check_close(struct check *check);
uint64_t check_hash(uint64_t hash, const void *data, size_t size); /* start with 0 */
/* Returns the record for @index, creating it if necessary. */
struct check_index *check_at(struct check *check, uint64_t index);

/* Checks that @member applies the same entry at this index as all other members. */
void check_entry(struct member *member, const struct check_entry *entry);
/* Checks that @member has the same state after the entry as all other members. */
void check_state(struct member *member);
/* Records the outcome of one command in the entry that is being applied. */
void check_outcome(struct member *member, const struct sr_outcome *outcome);

/* Records a command the first time that any member applies it. */
void check_once_applied(struct world *world, uint64_t index, struct sr_bytes command);
void check_once_outcome(struct world *world, const struct sr_outcome *outcome);
/* Records that the attempt at @position was rejected, so it must never take effect. */
void check_rejected(struct world *world, uint64_t position);

void check_storage_opened(struct member *member, const struct sr_raftlog_state *state);
/* Records that a snapshot replaces the state and the log. */
void check_storage_installs(struct member *member);
void check_storage_rolled_back(struct member *member);
void check_storage_voted(struct member *member, uint64_t term, uint64_t voted_for);
void check_storage_written(struct member *member, uint64_t index, unsigned count);
/* Records that the entries from @index on are about to be truncated. */
void check_storage_truncates(struct member *member, uint64_t index);
void check_storage_submitted(struct member *member, uint64_t index);
/* Checks a member after each iteration. */
void check_member(struct member *member);

/* Runs at the end, when all members are up and have converged. */
void check_durable(struct world *world);
void check_order(struct world *world);
void check_once(struct world *world);

#endif
