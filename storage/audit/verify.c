/* SPDX-License-Identifier: Apache-2.0
 *
 * Verifies copies in lockstep: the copy that lags most reads the next block, so that the copies can
 * be compared at every block boundary.
 *
 * An attacker who controls a copy can compute a new chain for edited entries. A consistent chain
 * therefore proves little, and each block is checked against everything else that is known:
 *
 *   1. It must continue the chain of its copy.
 *   2. It must agree with the other copies, with its signed checkpoint, and with the anchors.
 *   3. At the head, the chain must have recorded its own pruning, and have reached the anchors.
 *
 * No copy is more than one block ahead of the slowest one that has not ended, so the memory does
 * not depend on the length of the log. A block is passed on only after all copies have reached it.
 */
#include "storage/audit/verify.h"

#include <inttypes.h>
#include <stdlib.h>

static int by_number(const void *a, const void *b)
{
    uint64_t left = ((const struct sr_audit_anchor *)a)->link.number;
    uint64_t right = ((const struct sr_audit_anchor *)b)->link.number;
    return (left > right) - (left < right);
}

/* Checks @copy, which has reached or passed @link, against that link from @source. */
static int check_link(const struct sr_audit_copy *copy, const struct sr_audit_link *link,
                      uint64_t confirmed, const char *source, struct sr_err *err)
{
    if (!sr_audit_link_equal(&copy->at, link)) {
        return sr_err_set(
            err, SR_CORRUPT,
            "at entry %" PRIu64
            ": forked: the chain differs from that of %s; they agree up to entry %" PRIu64,
            link->number, source, confirmed);
    }
    return SR_OK;
}

static int check_anchors(const struct sr_audit_check *check, struct sr_audit_copy *copy,
                         struct sr_err *err)
{
    for (; copy->anchor < check->anchor_count &&
           check->anchors[copy->anchor].link.number <= copy->at.number;
         copy->anchor++) {
        const struct sr_audit_link *link = &check->anchors[copy->anchor].link;
        if (link->number < copy->checkpoint.prune_record.base.number) {
            continue; /* pruned */
        }
        if (check_link(copy, link, copy->confirmed, "an anchor", err) != SR_OK) {
            return SR_CORRUPT;
        }
        copy->confirmed = link->number;
    }
    return SR_OK;
}

static int check_checkpoint(struct sr_audit_copy *copy, struct sr_err *err)
{
    const struct sr_audit_link *link = &copy->checkpoint.links[copy->link];
    if (link->number > copy->at.number) {
        return SR_OK;
    }
    uint64_t confirmed =
        copy->link > 0 ? link[-1].number : copy->checkpoint.prune_record.base.number;
    copy->link++;
    return check_link(copy, link, confirmed, "its checkpoint", err);
}

static int check_other_copies(const struct sr_audit_check *check, const struct sr_audit_copy *copy,
                              uint64_t first, struct sr_err *err)
{
    for (size_t i = 0; i < check->copy_count; i++) {
        const struct sr_audit_copy *other = check->copies[i];
        /* Equal chains have the same block boundaries. So a copy that stands within this block
         * differs too, and not only one with another hash at its end. */
        if (other->at.number >= first && other->at.number <= copy->at.number &&
            !sr_audit_link_equal(&other->at, &copy->at)) {
            return sr_err_set(err, SR_CORRUPT,
                              "at entry %" PRIu64 ": forked: %s has a different block", first,
                              other->name);
        }
    }
    return SR_OK;
}

/* Any key can sign a prune record, so it is trusted only if the chain names it and its signer. */
static void find_prune_entry(void *arg, const struct sr_audit_entry *entry)
{
    struct sr_audit_copy *copy = arg;
    const char *operation =
        sr_audit_checkpoint_omits_moved(&copy->checkpoint) ? "audit.move" : "audit.prune";
    if (sr_bytes_equal(entry->fields[SR_AUDIT_OPERATION], sr_bytes_of(operation)) &&
        sr_bytes_equal(entry->fields[SR_AUDIT_DETAIL],
                       sr_bytes_of(copy->checkpoint.prune_record.detail))) {
        copy->prune_entry = entry->number;
    }
}

static int check_ends(const struct sr_audit_check *check, const struct sr_audit_copy *copy,
                      struct sr_err *err)
{
    /* A copy that has skipped blocks may have skipped that entry. */
    if (copy->checkpoint.prune_record.base.number > 0 && copy->prune_entry == 0 &&
        !copy->is_partial && !copy->has_gaps) {
        return sr_audit_corrupt(
            err, copy->checkpoint.prune_record.base.number,
            "deleted: the log starts after this entry, but no entry records the pruning");
    }
    /* Otherwise a forger could start the log after the last anchor, and so escape them all. */
    if (copy->anchor > 0 && copy->confirmed <= copy->checkpoint.prune_record.base.number) {
        return sr_audit_corrupt(
            err, copy->checkpoint.prune_record.base.number + 1,
            "unanchored: the log starts here, and no anchor confirms any of it");
    }
    for (size_t i = copy->anchor; i < check->anchor_count; i++) {
        /* An export from before an anchor was made cannot have reached it. */
        if (check->anchors[i].time_ms < copy->checkpoint.message->time_ms ||
            check->anchors[i].time_ms == 0 || copy->is_current) {
            return sr_err_set(err, SR_CORRUPT,
                              "at entry %" PRIu64
                              ": truncated: an anchor shows that the log reached entry %" PRIu64,
                              copy->at.number + 1, check->anchors[i].link.number);
        }
    }
    return SR_OK;
}

/* The hash before a block that follows a gap is unknown, so the chain starts again after it. */
static int advance(const struct sr_audit_check *check, struct sr_audit_copy *copy,
                   const struct sr_audit_block *block, struct sr_err *err)
{
    copy->is_linked = !(copy->has_gaps || copy->is_filtered) || block->first <= copy->at.number + 1;
    if (copy->is_linked) {
        return sr_audit_link_advance(&copy->at, block, err);
    }
    /* The anchors and the links within the gap cannot be checked, and would be reported as forks.
     * The last link stays, because it is the head. */
    while (copy->anchor < check->anchor_count &&
           check->anchors[copy->anchor].link.number < block->first) {
        copy->anchor++;
    }
    while (copy->link + 1 < copy->checkpoint.message->n_links &&
           copy->checkpoint.links[copy->link].number < block->first) {
        copy->link++;
    }
    copy->is_partial |= copy->is_filtered;
    copy->at = block->end;
    return SR_OK;
}

static int step(const struct sr_audit_check *check, struct sr_audit_copy *copy, struct sr_err *err)
{
    struct sr_audit_block block;
    SR_TRY(check_anchors(check, copy, err)); /* those at its base */
    SR_TRY(copy->next(copy, &block, err));
    SR_TRY(advance(check, copy, &block, err));
    SR_TRY(check_other_copies(check, copy, block.first, err));
    SR_TRY(check_checkpoint(copy, err));
    SR_TRY(check_anchors(check, copy, err));
    SR_TRY(sr_audit_block_each(&block, find_prune_entry, copy, err));
    copy->block = block;
    copy->is_pending = check->each != NULL;
    return copy->at.number == copy->checkpoint.head.number ? check_ends(check, copy, err) : SR_OK;
}

static struct sr_audit_copy *slowest_copy(const struct sr_audit_check *check)
{
    struct sr_audit_copy *found = NULL;
    for (size_t i = 0; i < check->copy_count; i++) {
        struct sr_audit_copy *copy = check->copies[i];
        if (copy->at.number < copy->checkpoint.head.number &&
            (found == NULL || copy->at.number < found->at.number)) {
            found = copy;
        }
    }
    return found;
}

/* Finds the oldest pending block that every copy has reached or skipped. Of two with the same hash,
 * only a linked one is known to have the true content. */
static struct sr_audit_copy *next_pending(const struct sr_audit_check *check)
{
    const struct sr_audit_copy *slowest = slowest_copy(check);
    struct sr_audit_copy *found = NULL;
    for (size_t i = 0; i < check->copy_count; i++) {
        struct sr_audit_copy *copy = check->copies[i];
        if (copy->is_pending && (slowest == NULL || copy->at.number <= slowest->at.number) &&
            (found == NULL || copy->at.number < found->at.number ||
             (copy->at.number == found->at.number && copy->is_linked))) {
            found = copy;
        }
    }
    return found;
}

/* Passes on the pending blocks after entry @last, and advances it. */
static int deliver(const struct sr_audit_check *check, uint64_t *last, struct sr_err *err)
{
    struct sr_audit_copy *copy = NULL;
    while ((copy = next_pending(check)) != NULL) {
        copy->is_pending = false;
        /* Several copies have the same block, and it is passed on only once. */
        if (copy->block.first > *last) {
            SR_TRY(check->each(check->arg, &copy->block, err));
        } else if (copy->at.number != *last) {
            return sr_audit_corrupt(err, *last, "forked: the copies have different blocks");
        }
        *last = copy->at.number;
    }
    return SR_OK;
}

int sr_audit_verify(const struct sr_audit_check *check, struct sr_err *err)
{
    struct sr_audit_copy *copy = NULL;
    uint64_t delivered = 0;
    if (check->anchor_count > 0) {
        qsort(check->anchors, check->anchor_count, sizeof(*check->anchors), by_number);
    }
    for (size_t i = 0; i < check->copy_count; i++) {
        copy = check->copies[i];
        copy->at = copy->checkpoint.prune_record.base;
        copy->link = copy->anchor = 0;
        copy->confirmed = copy->prune_entry = 0;
        copy->is_partial = copy->is_pending = false;
    }
    while ((copy = slowest_copy(check)) != NULL) {
        if (step(check, copy, err) != SR_OK || deliver(check, &delivered, err) != SR_OK) {
            return sr_err_prefix(err, "%s", copy->name);
        }
    }
    return SR_OK;
}
