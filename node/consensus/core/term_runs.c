/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the runs of terms in an unsorted array. A free slot has term 0.
 */
#include "node/consensus/core/term_runs.h"

#include <stddef.h>

void sr_term_runs_add(struct sr_term_runs *runs, struct sr_term_run entry)
{
    if (entry.run == 0 || sr_term_runs_find(runs, entry.term).run != 0) {
        return;
    }
    struct sr_term_run *lowest = runs->slots;
    for (size_t i = 1; i < SR_TERM_RUNS_MAX; i++) {
        lowest = runs->slots[i].term < lowest->term ? &runs->slots[i] : lowest;
    }
    *lowest = entry;
}

void sr_term_runs_truncate(struct sr_term_runs *runs, uint64_t index)
{
    for (size_t i = 0; i < SR_TERM_RUNS_MAX; i++) {
        if (runs->slots[i].index >= index) {
            runs->slots[i] = (struct sr_term_run){0};
        }
    }
}

struct sr_term_run sr_term_runs_find(const struct sr_term_runs *runs, uint64_t term)
{
    for (size_t i = 0; i < SR_TERM_RUNS_MAX; i++) {
        if (runs->slots[i].term == term) {
            return runs->slots[i];
        }
    }
    return (struct sr_term_run){0};
}
