/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps copies of configuration entries from when they are appended until they are passed to the
 * state machine. libraft applies them internally, so a gap in the indexes that reach raft_fsm is
 * either a barrier (an empty entry of a new leader) or one of these entries.
 *
 * A configuration lists the members and their votes. The state machine stores the current one,
 * because a node that receives the state as a snapshot has no log from which to learn it.
 *
 * The list mirrors the log: it is sorted by index, and follows each append and truncation. A linked
 * list suffices, because configurations are rare.
 */
#include "base/alloc.h"
#include "node/consensus/core/internal.h"

void sr_core_changes_add(struct sr_core *core, uint64_t index, const void *data, size_t size)
{
    struct sr_core_changes *changes = &core->changes;
    struct sr_core_change *change = sr_zalloc(sizeof(*change));
    change->index = index;
    sr_buf_append(&change->data, data, size);
    struct sr_core_change **end = &changes->head;
    while (*end != NULL) {
        /* An index can be reused only after a truncation, which has removed its old copy. */
        sr_check((*end)->index < index);
        end = &(*end)->next;
    }
    *end = change;
}

static void free_list(struct sr_core_change *list)
{
    while (list != NULL) {
        struct sr_core_change *change = list;
        list = change->next;
        sr_buf_close(&change->data);
        sr_free(change);
    }
}

/* A new leader is replacing the entries from @index on. A copy that stayed could be applied in
 * place of a new barrier. changes.taken needs no correction, because only committed entries are
 * taken, and those are never replaced. */
void sr_core_changes_truncate(struct sr_core *core, uint64_t index)
{
    struct sr_core_change **end = &core->changes.head;
    while (*end != NULL && (*end)->index < index) {
        end = &(*end)->next;
    }
    free_list(*end);
    *end = NULL;
}

/* Moves the copy of committed entry @index to @ret_data. False means that the entry is a barrier.
 * Only the head can match, because the list is sorted. */
bool sr_core_changes_take(struct sr_core *core, uint64_t index, struct sr_buf *ret_data)
{
    struct sr_core_changes *changes = &core->changes;
    struct sr_core_change *change = changes->head;
    /* The caller visits the indexes in order. A skipped copy would block all later ones, which
     * would be applied as barriers. */
    sr_check(change == NULL || change->index >= index);
    if (change == NULL || change->index != index) {
        return false;
    }
    changes->head = change->next;
    changes->taken = index;
    /* The caller now owns the buffer, so only the list element is freed. */
    *ret_data = change->data;
    sr_free(change);
    return true;
}

/* Returns the index of the configuration that is in effect at @index. snapshots.c compares the
 * result with libraft's committed configuration, which can lag, so that no snapshot records the
 * wrong members. */
uint64_t sr_core_changes_last(const struct sr_core *core, uint64_t index)
{
    /* If no copy qualifies, the last configuration that left the list is still in effect. */
    uint64_t last = core->changes.taken;
    for (const struct sr_core_change *change = core->changes.head;
         change != NULL && change->index <= index; change = change->next) {
        last = change->index;
    }
    return last;
}

void sr_core_changes_close(struct sr_core *core)
{
    free_list(core->changes.head);
    core->changes.head = NULL;
}
