/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps a stolen, retired takeover key from vouching for a cluster (decision 0498). An old backup
 * needs the old recovery key, so the operator supplies it, and the parent's policy may still list
 * it. Its thief can announce a cluster with any generation. So before rows are merged:
 *
 * 1. From the lowest generation upward, a cluster is rejected unless the last policy before it
 *    lists one of its keys. That cluster would have ignored it too. A rejected cluster's policy
 *    counts for nothing, so it cannot get a genuine one rejected.
 * 2. A cluster is rejected if a later one lists none of its keys, unless a later one has inherited
 *    its backups. The thief could otherwise choose a generation from before the retirement.
 *
 * A key that the operator has named passes both. A rejected cluster may still be genuine, so its
 * backups are a loss, and become an unread remainder.
 */
#include "storage/backup/takeover/reader_retired.h"

#include <string.h>

#include "storage/state/control/values.h"

/* Returns a stamp below those of all rows that the cluster of @generation has changed. */
static struct sr_control_stamp start_of(const Strongroom__Generation *generation)
{
    return (struct sr_control_stamp){.generation = generation->number,
                                     .start_ms = generation->start_ms,
                                     .cluster_id = generation->cluster_id};
}

/* Whether @a comes before @b. A cluster that was promoted from a restored one counts as that,
 * because only that generation is signed. The parent's items have none, and so come first. */
static bool is_earlier(const struct sr_reader_item *a, const struct sr_reader_item *b)
{
    return sr_control_stamp_compare(
               start_of(a->signatures.count > 0 ? &a->signatures.generation : &a->generation),
               start_of(b->signatures.count > 0 ? &b->signatures.generation : &b->generation)) < 0;
}

void sr_reader_note_policy(struct sr_reader_item *item)
{
    SR_AUTO(sr_policy_close) struct sr_policy policy = {0};
    struct sr_control_stamp stamp = item->policy_stamp;
    if (item->read.rows.size == 0) {
        return;
    }
    /* The item keeps the earlier versions of its rows, which show what two histories share. */
    SR_AUTO(sr_buf_wipe) struct sr_buf rows = {0};
    sr_buf_append(&rows, item->read.rows.data, item->read.rows.size);
    sr_control_merge(&rows);
    if (sr_control_later_policy(sr_buf_bytes(&rows), &stamp, &policy)) {
        item->policy_stamp = stamp;
        item->takeover_keys = sr_takeover_keys_of(&policy);
    }
}

/* Step 1. */
static bool is_listed_before(const struct sr_takeover_reader *reader,
                             const struct sr_trust_signatures *signatures)
{
    struct sr_control_stamp latest = reader->parent.policy_stamp;
    struct sr_takeover_keys listed = sr_takeover_keys_of(reader->parent.policy);
    for (const struct sr_reader_item *item = reader->items; item != NULL; item = item->next) {
        if (sr_control_stamp_compare(item->policy_stamp, latest) > 0 &&
            sr_control_stamp_compare(item->policy_stamp, start_of(&signatures->generation)) < 0) {
            latest = item->policy_stamp;
            listed = item->takeover_keys;
        }
    }
    return sr_trust_signatures_count(signatures, &listed);
}

/* Digests are compared, because a forger can use the ID of a genuine cluster. */
static bool has_inherited(const struct sr_fetched_backups *heir,
                          const struct sr_fetched_backups *backups)
{
    for (size_t i = 0; i < heir->inherited_count; i++) {
        for (size_t k = 0; k < backups->digest_count; k++) {
            if (memcmp(heir->inherited[i], backups->digests[k], SR_SHA256_BYTES) == 0) {
                return true;
            }
        }
    }
    return false;
}

/* Step 2. */
static bool is_retired_later(const struct sr_takeover_reader *reader,
                             const struct sr_reader_item *item)
{
    const Strongroom__Generation *generation = &item->signatures.generation;
    bool is_retired = false;
    for (const struct sr_reader_item *other = reader->items; other != NULL; other = other->next) {
        /* A genuine cluster, or one promoted from it, may retire the key that has signed it. */
        if (other->has_retired_key ||
            sr_generation_equals(&other->signatures.generation, generation)) {
            continue;
        }
        /* Two forged clusters could otherwise inherit each other. */
        if (is_earlier(item, other) && has_inherited(&other->read.fetched, &item->read.fetched)) {
            return false;
        }
        is_retired |= sr_control_stamp_compare(other->policy_stamp, start_of(generation)) > 0 &&
                      !sr_trust_signatures_count(&item->signatures, &other->takeover_keys);
    }
    return is_retired;
}

/* Whether @item has just read backups that an announcement vouches for. If it has read none, there
 * is nothing to lose, or its own failure is the loss. */
static bool needs_signature(const struct sr_reader_item *item)
{
    return item->is_pending && item->signatures.count > 0 &&
           (item->read.rows.size > 0 || item->read.fetched.digest_count > 0);
}

/* Leaves @item as the backups of an unknown signer would: nothing that they claim counts. */
static void reject(struct sr_reader_item *item)
{
    struct sr_fetched_backups *fetched = &item->read.fetched;
    *fetched = (struct sr_fetched_backups){.cluster_id = fetched->cluster_id,
                                           .last_full = fetched->last_full,
                                           .last_incremental = fetched->last_incremental,
                                           .known = fetched->known};
    sr_buf_wipe(&item->read.rows);
    item->missing = (struct sr_backups_end){0};
    item->policy_stamp = (struct sr_control_stamp){0};
    item->has_retired_key = true;
    (void)sr_err_set(&item->read.failure, SR_REJECTED,
                     "their takeover is signed by a key that is retired or was never listed, and "
                     "may be stolen: pass it as --takeover-key only if you know that takeover");
}

/* NULL: none is left. */
static struct sr_reader_item *lowest_unchecked(const struct sr_takeover_reader *reader)
{
    struct sr_reader_item *lowest = NULL;
    for (struct sr_reader_item *item = reader->items; item != NULL; item = item->next) {
        if (item->is_pending && !item->is_checked && (lowest == NULL || is_earlier(item, lowest))) {
            lowest = item;
        }
    }
    return lowest;
}

void sr_reader_reject_retired(struct sr_takeover_reader *reader)
{
    for (struct sr_reader_item *item = reader->items; item != NULL; item = item->next) {
        item->is_checked = false;
    }
    for (struct sr_reader_item *item = NULL; (item = lowest_unchecked(reader)) != NULL;) {
        item->is_checked = true;
        if (needs_signature(item) && !is_listed_before(reader, &item->signatures)) {
            reject(item);
        } else {
            sr_reader_note_policy(item);
        }
    }
    /* This starts again after a rejection, because that cluster may have inherited another. */
    for (struct sr_reader_item *item = reader->items; item != NULL;) {
        if (needs_signature(item) && is_retired_later(reader, item)) {
            reject(item);
            item = reader->items;
        } else {
            item = item->next;
        }
    }
}

bool sr_takeover_reader_trusts(const struct sr_takeover_reader *reader,
                               const Strongroom__SignedGeneration *restored)
{
    struct sr_trust_signatures signatures = sr_trust_signatures_of(&reader->trust, restored);
    for (const struct sr_reader_item *item = reader->items; item != NULL; item = item->next) {
        if (item->has_retired_key &&
            sr_generation_equals(&item->signatures.generation, &signatures.generation)) {
            return false;
        }
    }
    return sr_trust_is_signed(&reader->trust, reader->parent.policy, restored) &&
           is_listed_before(reader, &signatures);
}
