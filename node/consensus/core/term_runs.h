/* SPDX-License-Identifier: Apache-2.0
 *
 * Records which process led each of the latest terms in a log (decision 0141). Raft assumes that
 * entries with the same index and term are equal. Voters that are rolled back together can elect a
 * second leader in a term, and only the leaders' random *runs* then distinguish the two logs.
 */
#ifndef SR_NODE_CONSENSUS_CORE_TERM_RUNS_H
#define SR_NODE_CONSENSUS_CORE_TERM_RUNS_H

#include <stdint.h>

#define SR_TERM_RUNS_MAX 64

struct sr_term_run {
    uint64_t term;
    uint64_t run;
    uint64_t index; /* of an entry that has both */
};

/* Initialize to zero. One thread at a time. */
struct sr_term_runs {
    struct sr_term_run slots[SR_TERM_RUNS_MAX];
};

/* Records @entry, unless its run is 0 or its term is known. May evict the lowest term. */
void sr_term_runs_add(struct sr_term_runs *runs, struct sr_term_run entry);
/* Removes the records of the entries from @index on. */
void sr_term_runs_truncate(struct sr_term_runs *runs, uint64_t index);
/* Returns the record of @term, or zeros. */
struct sr_term_run sr_term_runs_find(const struct sr_term_runs *runs, uint64_t term);

#endif
