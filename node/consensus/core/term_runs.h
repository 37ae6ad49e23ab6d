/* SPDX-License-Identifier: Apache-2.0
 *
 * Records which process led each of the latest terms in a log (decision 0141). Raft assumes that
 * entries with the same index and term are equal. Voters that are rolled back together can elect a
 * second leader in a term, and only the leaders' random *runs* then distinguish the two logs.
 *
 * A run is a number that a process draws when it starts, and writes into each batch of commands
 * that it appends as the leader. Without it, a standby that was not rolled back would append the
 * new history to the old one, and diverge silently.
 *
 * The table is in memory only, and is rebuilt from the entries that are loaded at startup. A
 * missing record never causes a false conflict. The difference is then found only by the periodic
 * comparison of state hashes.
 */
#ifndef SR_NODE_CONSENSUS_CORE_TERM_RUNS_H
#define SR_NODE_CONSENSUS_CORE_TERM_RUNS_H

#include <stdint.h>

/* Beyond this many terms, the lowest is forgotten, and no longer checked. A leader's messages
 * usually continue from one of the latest. */
#define SR_TERM_RUNS_MAX 64

struct sr_term_run {
    uint64_t term;
    uint64_t run;
    /* The index of an entry with this term and run, which shows a truncation whether to remove the
     * record. Compaction keeps the record, because the entry remains part of the history. */
    uint64_t index;
};

/* Initialize to zero. One thread at a time. */
struct sr_term_runs {
    struct sr_term_run slots[SR_TERM_RUNS_MAX];
};

/* Records @entry, unless its run is 0 or its term is known. May evict the lowest term. Barriers and
 * configurations carry no run, and have 0. The first record of a term is kept, so that a truncation
 * of later entries does not remove it. */
void sr_term_runs_add(struct sr_term_runs *runs, struct sr_term_run entry);
/* Removes the records of the entries from @index on. Call it when the log is truncated, or entries
 * that are gone could still cause a conflict. */
void sr_term_runs_truncate(struct sr_term_runs *runs, uint64_t index);
/* Returns the record of @term, or zeros. A leader sends the run of the entry that precedes its
 * message, and the follower compares it with its own. A run of 0 means "unknown", and must not
 * count as a difference. */
struct sr_term_run sr_term_runs_find(const struct sr_term_runs *runs, uint64_t term);

#endif
