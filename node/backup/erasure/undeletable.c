/* SPDX-License-Identifier: Apache-2.0
 *
 * Relates the heads that stay to erasures by the epoch and the log index in their names. In case of
 * doubt, a head counts as having the erased key.
 *
 * In docs/erasure-path.md, which follows an erasure through all folders, this is part of step 6.
 */
#include "node/backup/erasure/undeletable.h"

#include <inttypes.h>
#include <string.h>

#include "base/rfc3339.h"

#define SOFT_DELETE_REASON "soft delete keeps old subject keys until "
#define LOCK_REASON        "object lock keeps old subject keys until "

/* Returns a lower bound for the number of erasures up to @epoch, given that there were @number up
 * to @known_epoch. Each erasure starts an epoch, but so do other changes. */
static uint64_t erasures_until(uint32_t epoch, uint64_t number, uint32_t known_epoch)
{
    uint64_t between = known_epoch > epoch ? known_epoch - epoch : 0;
    return number > between ? number - between : 0;
}

/* Returns the number up to which the erasures are certain to precede this cluster's @head. */
static uint64_t erasures_before(const Strongroom__ErasureState *state,
                                const struct sr_subject_keys_name *head)
{
    uint32_t epoch = head->point.epoch;
    uint64_t number = erasures_until(epoch, state->erasures, state->key_epoch);
    bool follows_listed = true;
    for (size_t i = 0; i < state->n_pending; i++) {
        const Strongroom__ErasureEntry *entry = state->pending[i];
        uint64_t bound = erasures_until(epoch, entry->number, entry->key_epoch);
        number = bound > number ? bound : number;
        follows_listed = follows_listed && entry->key_epoch <= epoch;
    }
    /* The state has no epochs for the erasures that did not fit into its list. Without the index,
     * those would wait for as long as sweeps keep starting epochs. */
    return follows_listed && head->index >= state->erasure_index ? state->erasures : number;
}

void sr_undeletable_keep_last(struct sr_subject_keys_name *last,
                              const struct sr_subject_keys_name *name)
{
    if (name->expires_ms > last->expires_ms ||
        (name->expires_ms == last->expires_ms && strcmp(name->text, last->text) > 0)) {
        *last = *name;
    }
}

void sr_undeletable_add(void *arg, const struct sr_subject_keys_name *name)
{
    struct sr_undeletable *found = arg;
    /* The epochs of another cluster prove nothing, and neither do those of a history that was lost
     * in a rollback. The operator deletes that history together with its notice, which has the
     * cluster ID 0, and so stands for it here. A former location is a key holder until it is empty.
     */
    bool is_comparable = !found->is_former_location &&
                         name->cluster_id == found->stored->cluster_id &&
                         name->point.epoch <= found->stored->point.epoch;
    uint64_t waiting =
        found->state->erasures - (is_comparable ? erasures_before(found->state, name) : 0);
    if (waiting == 0) {
        return;
    }
    sr_undeletable_keep_last(&found->last, name);
    if (waiting > found->waiting ||
        (waiting == found->waiting && name->expires_ms > found->first_expires_ms)) {
        found->waiting = waiting;
        found->first_expires_ms = name->expires_ms;
    }
}

/* The time comes first, because the text may be truncated. */
void sr_undeletable_describe(const struct sr_subject_keys_name *name, struct sr_err *ret)
{
    char until[SR_RFC3339_CHARS];
    (void)sr_rfc3339_text(name->expires_ms, until);
    if (name->copy == SR_TARGET_COPY_SOFT_DELETED) {
        (void)sr_err_set(ret, SR_EXISTS, SOFT_DELETE_REASON "%s: %s of %s", until,
                         sr_target_copy_text(name->copy), name->text);
    } else {
        (void)sr_err_set(ret, SR_EXISTS, LOCK_REASON "%s: %s", until, name->text);
    }
}

void sr_undeletable_explain(const struct sr_undeletable *found, struct sr_err *ret)
{
    uint64_t first = found->state->erasures - found->waiting + 1;
    char until[SR_RFC3339_CHARS];
    struct sr_err all = {0};
    sr_undeletable_describe(&found->last, &all);
    if (first > found->state->completed && found->first_expires_ms < found->last.expires_ms) {
        (void)sr_err_set(ret, SR_EXISTS, "%s; erasure %" PRIu64 " waits only until %s", all.text,
                         first, sr_rfc3339_text(found->first_expires_ms, until));
    } else {
        *ret = all;
    }
}

bool sr_undeletable_is_reason(const char *text)
{
    return strncmp(text, SOFT_DELETE_REASON, strlen(SOFT_DELETE_REASON)) == 0 ||
           strncmp(text, LOCK_REASON, strlen(LOCK_REASON)) == 0;
}
