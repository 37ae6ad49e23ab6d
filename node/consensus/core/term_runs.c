/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the runs of terms in an unsorted array. A free slot has term 0.
 *
 * A *run* is the random number of the process that led a term. If all voters are rolled back, they
 * can elect a second leader in that term, and only the run then shows that two logs differ
 * (decision 0141). A term without a record is not checked, so losing a record causes no false
 * conflict. The array is small, and is searched linearly.
 */
#include "node/consensus/core/term_runs.h"

#include <stddef.h>

void sr_term_runs_add(struct sr_term_runs *runs, struct sr_term_run entry)
{
    /* Barriers and configurations carry no run. A known term keeps its first record, so that
     * truncating its later entries does not remove it. */
    if (entry.run == 0 || sr_term_runs_find(runs, entry.term).run != 0) {
        return;
    }
    /* This finds a free slot if there is one. Otherwise the oldest term goes, because a leader's
     * messages usually continue from the newest. @entry is stored even if it is older still: a
     * leader adds an old term from the disk just before it sends that run to a lagging follower. */
    struct sr_term_run *lowest = runs->slots;
    for (size_t i = 1; i < SR_TERM_RUNS_MAX; i++) {
        lowest = runs->slots[i].term < lowest->term ? &runs->slots[i] : lowest;
    }
    *lowest = entry;
}

/* A record must not outlive its entry, or this node would report a conflict with an entry that it
 * no longer has. */
void sr_term_runs_truncate(struct sr_term_runs *runs, uint64_t index)
{
    for (size_t i = 0; i < SR_TERM_RUNS_MAX; i++) {
        if (runs->slots[i].index >= index) {
            runs->slots[i] = (struct sr_term_run){0};
        }
    }
}

/* A run of 0 in the result means "unknown". That also holds for term 0, which matches a free
 * slot. */
struct sr_term_run sr_term_runs_find(const struct sr_term_runs *runs, uint64_t term)
{
    for (size_t i = 0; i < SR_TERM_RUNS_MAX; i++) {
        if (runs->slots[i].term == term) {
            return runs->slots[i];
        }
    }
    return (struct sr_term_run){0};
}
