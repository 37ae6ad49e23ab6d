/* SPDX-License-Identifier: Apache-2.0
 *
 * Batches that went to the leader and got no answer, mostly because the link broke. The leader's
 * log may hold them or not, and the leader may be dead. They wait until the log tells.
 *
 *   lost ─ its entry is applied ──────────────────────► done: the state answers
 *        ─ an entry of a later term is applied first ─► it never will be: own again
 *        ─ its time is up ────────────────────────────► TIMED_OUT_LEADER, outcome unknown
 *
 * The second case is safe. The leader takes a batch only in the term that the batch names, so its
 * entry has that term. Terms in a log never go down. So no entry of this term follows an applied
 * entry of a later term, and all entries before it have been applied already. Each new leader
 * begins with an entry of its own, so the wait is as long as the election.
 *
 * While the same leader stays, only the link was bad. Then a batch that did not arrive waits until
 * its time is up.
 */
#include <string.h>

#include "node/consensus/core/internal.h"
#include "proto/batch.h"

void sr_core_unknown_outcome_link_lost(struct sr_core *core, uint64_t member)
{
    for (struct sr_core_batch *batch = core->batches.list; batch != NULL; batch = batch->next) {
        if (!batch->appended && !batch->lost && batch->member == member) {
            batch->lost = true;
            core->batches.forwards--;
        }
    }
}

/* Whether an entry is @batch. All commands of a batch share one entry, and each command is unique.
 * So it is enough to look for the first one. */
static bool entry_contains(const uint8_t *data, size_t size, const struct sr_core_batch *batch)
{
    const struct sr_proposal *first = sr_container(batch->proposals.head, struct sr_proposal, msg);
    struct sr_bytes wanted = {first->command.data, first->command.size};
    struct sr_batch_reader reader;
    struct sr_bytes command;
    if (sr_batch_open(&reader, data, size, NULL) != SR_OK) {
        return false; /* it is no batch: the state ignores it, too */
    }
    while (sr_batch_next(&reader, &command)) {
        if (sr_bytes_equal(command, wanted)) {
            return true;
        }
    }
    return false;
}

/* The latest batch comes first in the list. So earlier commands stand before later ones again. Look
 * at all batches, not only at lost ones: the leader's answer may get lost while the link stays up.
 * If the entry were not recognised now, the batch would later seem never to have happened. */
void sr_core_unknown_outcome_applied(struct sr_core *core, uint64_t term, const uint8_t *data,
                                     size_t size)
{
    struct sr_core_batch *next = NULL;
    for (struct sr_core_batch *batch = core->batches.list; batch != NULL; batch = next) {
        next = batch->next;
        if (batch->proposals.head == NULL || term < batch->term) {
            continue;
        }
        if (term > batch->term) { /* also if placed: its index lies behind this entry */
            sr_core_list_prepend(&core->batches.own, &batch->proposals);
        } else if (!batch->appended && entry_contains(data, size, batch)) {
            sr_core_batch_committed(core, batch);
        } else {
            continue;
        }
        core->batches.forwards -= !batch->lost && !batch->appended;
        core->batches.in_flight -= batch->queued;
        sr_core_batch_drop(core, batch);
    }
}
