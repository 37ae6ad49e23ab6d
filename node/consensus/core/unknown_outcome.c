/* SPDX-License-Identifier: Apache-2.0
 *
 * Resolves batches whose outcome is unknown, usually because the link failed before the reply. The
 * leader may or may not have appended them, and may be down, so they wait until the log shows their
 * outcome.
 *
 * A *batch* is a group of commands that a follower has sent to the leader, or that this node has
 * appended while it was the leader. Sending it again at once could apply it twice, and failing it
 * at once would fail writes at every election. Waiting for the log avoids both without a table of
 * past commands (decision 0007).
 *
 *   lost ─ its entry is applied ──────────────────────► done: apply posts the results
 *        ─ an entry of a later term is applied first ─► it never will be: requeued
 *        ─ it times out ──────────────────────────────► fails with "outcome unknown"
 *
 * The second case is safe. The leader accepts a batch only in the term that the batch names, so its
 * entry has that term. Terms in a log never decrease, so no entry of this term follows an applied
 * entry of a later term, and all earlier entries have already been applied. Each new leader appends
 * an entry of its own, so the wait lasts only as long as the election.
 *
 * If only the link failed and the leader is unchanged, a batch that did not arrive waits until it
 * times out.
 */
#include <string.h>

#include "node/consensus/core/internal.h"
#include "proto/batch.h"

void sr_core_unknown_outcome_link_lost(struct sr_core *core, uint64_t member)
{
    for (struct sr_core_batch *batch = core->batches.list; batch != NULL; batch = batch->next) {
        /* A batch with a reply is tracked by its index, and does not depend on the link. */
        if (!batch->appended && !batch->lost && batch->member == member) {
            batch->lost = true;
            /* Only a few batches may await a reply. This one frees its slot, or lost batches would
             * block forwarding to the next leader. */
            sr_check(core->batches.forwards > 0);
            core->batches.forwards--;
        }
    }
}

/* Whether an entry contains @batch. All commands of a batch share one entry and each command is
 * unique, so checking the first is enough. A command includes its proposer's random ID and a
 * sequence number. */
static bool entry_contains(const uint8_t *data, size_t size, const struct sr_core_batch *batch)
{
    const struct sr_proposal *first = sr_container(batch->proposals.head, struct sr_proposal, msg);
    struct sr_bytes wanted = {first->command.data, first->command.size};
    struct sr_batch_reader reader;
    struct sr_bytes command;
    if (sr_batch_open(&reader, data, size, NULL) != SR_OK) {
        /* Its commands are not applied here: the state machine skips a malformed batch, and stops
         * the node at one of a newer format. */
        return false;
    }
    while (sr_batch_next(&reader, &command)) {
        if (sr_bytes_equal(command, wanted)) {
            return true;
        }
    }
    return false;
}

/* Called for each committed entry of commands, in log order. Skipping one could requeue a batch
 * that it contains. The list is newest first, so prepending restores the order of the commands. All
 * batches are checked, not only lost ones, because a reply can be lost while the link stays up. If
 * the entry were not recognized now, the batch would later appear never to have been applied. */
void sr_core_unknown_outcome_applied(struct sr_core *core, uint64_t term, const uint8_t *data,
                                     size_t size)
{
    struct sr_core_batch *next = NULL;
    for (struct sr_core_batch *batch = core->batches.list; batch != NULL; batch = next) {
        next = batch->next;
        /* A batch without proposals has no waiting client, and nothing to propose again. An entry
         * of an earlier term shows nothing about a batch. */
        if (batch->proposals.head == NULL || term < batch->term) {
            continue;
        }
        if (term > batch->term) { /* even if appended: its index is after this entry */
            sr_core_list_prepend(&core->batches.own, &batch->proposals);
        } else if (!batch->appended && entry_contains(data, size, batch)) {
            /* Only a batch without a reply is recognized by its content. The caller has already
             * matched the others by their index. */
            sr_core_batch_committed(core, batch);
        } else {
            continue;
        }
        /* Free the slot that the batch still occupies, if any: among the forwarded batches without
         * a reply, or among the entries that this node appended as the leader. */
        core->batches.forwards -= !batch->lost && !batch->appended;
        core->batches.in_flight -= batch->queued;
        sr_core_batch_drop(core, batch);
    }
}
