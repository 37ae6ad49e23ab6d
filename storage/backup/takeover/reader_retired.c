/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps a stolen, retired takeover key from vouching for a cluster (decision 0498). An old backup
 * needs the old recovery key, so the operator supplies it, and the parent's policy may still list
 * it. Its thief can announce a cluster with any generation and any policy. So before rows are
 * merged, a cluster is compared with the others, which object to it in two cases:
 *
 * 1. The last policy before it lists none of its keys. That cluster would have ignored it too.
 * 2. A later cluster lists none of its keys, and no takeover that led to it has trusted
 *    its backups. The thief could otherwise choose a generation from before the retirement. That
 *    it has inherited them shows nothing, because an operator discards forged backups too.
 *
 * A key that the operator has named passes both. The thief cannot forge the parent, or a cluster
 * that was promoted from it, so their objection rejects the cluster. It may still be genuine, so
 * its backups are a loss, and become an unread remainder. Any other objector rests on a signature
 * too, and may itself be the forgery. That is a dispute, which only the operator can decide.
 */
#include "storage/backup/takeover/reader_retired.h"

#include <string.h>

#include "base/alloc.h"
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

/* The signing key is compared too, because the thief can sign the generation of a genuine cluster
 * with a signing key of its own. */
static bool is_same_takeover(const struct sr_trust_signatures *a,
                             const struct sr_trust_signatures *b)
{
    return sr_generation_equals(&a->generation, &b->generation) &&
           memcmp(a->signing_key, b->signing_key, SR_SIGNING_BYTES) == 0;
}

/* A cluster without backups may list no key, and its successor can then have signed with any. */
static bool accepts(const struct sr_takeover_keys *listed,
                    const struct sr_trust_signatures *signatures)
{
    return listed->count == 0 || sr_trust_signatures_count(signatures, listed);
}

/* Case 1. Sets @ret to the objector, or to NULL for the parent. */
static bool has_earlier_objection(const struct sr_takeover_reader *reader,
                                  const struct sr_reader_item *item,
                                  const struct sr_reader_item **ret)
{
    struct sr_control_stamp start = start_of(&item->signatures.generation);
    struct sr_control_stamp latest = reader->parent.policy_stamp;
    struct sr_takeover_keys listed = sr_takeover_keys_of(reader->parent.policy);
    *ret = NULL;
    for (const struct sr_reader_item *other = reader->items; other != NULL; other = other->next) {
        /* A forger chooses its stamps, so two forged clusters could otherwise precede each other.
         */
        if (is_earlier(other, item) && sr_control_stamp_compare(other->policy_stamp, latest) > 0 &&
            sr_control_stamp_compare(other->policy_stamp, start) < 0) {
            latest = other->policy_stamp;
            listed = other->takeover_keys;
            *ret = other;
        }
    }
    return !accepts(&listed, &item->signatures);
}

/* Digests are compared, because a forger can use the ID of a genuine cluster. */
static bool has_trusted(const struct sr_fetched_backups *heir,
                        const struct sr_fetched_backups *backups)
{
    for (size_t i = 0; i < heir->trusted_count; i++) {
        for (size_t k = 0; k < backups->digest_count; k++) {
            if (memcmp(heir->trusted[i], backups->digests[k], SR_SHA256_BYTES) == 0) {
                return true;
            }
        }
    }
    return false;
}

/* Case 2. Returns an objector, or NULL. */
static const struct sr_reader_item *find_later_objector(const struct sr_takeover_reader *reader,
                                                        const struct sr_reader_item *item)
{
    struct sr_control_stamp start = start_of(&item->signatures.generation);
    const struct sr_reader_item *objector = NULL;
    for (const struct sr_reader_item *other = reader->items; other != NULL; other = other->next) {
        /* A genuine cluster, or one promoted from it, may retire the key that has signed it. */
        if (other->has_retired_key || is_same_takeover(&other->signatures, &item->signatures)) {
            continue;
        }
        /* Only the objector's own inheritance counts. Any other heir may be forged too. */
        if (has_trusted(&other->read.fetched, &item->read.fetched)) {
            continue;
        }
        /* An objector that needs no signature is preferred, because it decides. */
        if (sr_control_stamp_compare(other->policy_stamp, start) > 0 &&
            !accepts(&other->takeover_keys, &item->signatures) &&
            (objector == NULL || other->signatures.count == 0)) {
            objector = other;
        }
    }
    return objector;
}

/* Whether @item has read backups that an announcement vouches for. If it has read none, there is
 * nothing to lose, or its own failure is the loss. */
static bool needs_signature(const struct sr_reader_item *item)
{
    return item->signatures.count > 0 && item->has_content && !item->has_retired_key;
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

/* Returns whether the objection of @objector, which is NULL for the parent, has rejected @item. */
static bool settle(struct sr_takeover_reader *reader, struct sr_reader_item *item,
                   const struct sr_reader_item *objector)
{
    /* The rows of an earlier round are merged already, so only a new run can omit them. */
    if (item->is_pending && (objector == NULL || objector->signatures.count == 0)) {
        reject(item);
        return true;
    }
    if (reader->dispute.status == SR_OK) {
        char own[SR_GENERATION_TEXT_BYTES];
        char other[SR_GENERATION_TEXT_BYTES];
        bool is_parent = objector == NULL || objector->is_of_parent;
        (void)sr_err_set(
            &reader->dispute, SR_REJECTED,
            "%s or %s may be forged: the second does not list the key that has signed the first. "
            "Pass the one that you do not know as --distrust, or, if you know both, that key as "
            "--takeover-key",
            sr_generation_text(&item->generation, own),
            sr_generation_text(is_parent ? &reader->parent.generation : &objector->generation,
                               other));
    }
    return false;
}

/* NULL: none is left. */
static struct sr_reader_item *lowest_unchecked(const struct sr_takeover_reader *reader)
{
    struct sr_reader_item *lowest = NULL;
    for (struct sr_reader_item *item = reader->items; item != NULL; item = item->next) {
        if (!item->is_checked && (lowest == NULL || is_earlier(item, lowest))) {
            lowest = item;
        }
    }
    return lowest;
}

void sr_reader_reject_retired(struct sr_takeover_reader *reader)
{
    const struct sr_reader_item *objector = NULL;
    for (struct sr_reader_item *item = reader->items; item != NULL; item = item->next) {
        item->is_checked = false;
        item->has_content |= item->read.rows.size > 0 || item->read.fetched.digest_count > 0;
    }
    /* The lowest comes first, so that the policy of a rejected cluster has no effect. */
    for (struct sr_reader_item *item = NULL; (item = lowest_unchecked(reader)) != NULL;) {
        item->is_checked = true;
        if (needs_signature(item) && has_earlier_objection(reader, item, &objector)) {
            (void)settle(reader, item, objector);
        }
        sr_reader_note_policy(item);
    }
    /* This starts again after a rejection, because that cluster may have inherited another. */
    for (struct sr_reader_item *item = reader->items; item != NULL;) {
        objector = needs_signature(item) ? find_later_objector(reader, item) : NULL;
        item = objector != NULL && settle(reader, item, objector) ? reader->items : item->next;
    }
}

/* Whether the takeover with @signatures counts. @is_signed: a known key has made one of them. */
static bool trusts(const struct sr_takeover_reader *reader, struct sr_trust_signatures signatures,
                   bool is_signed)
{
    /* It has no backups that a cluster could have inherited. */
    const struct sr_reader_item announced = {.signatures = signatures};
    const struct sr_reader_item *objector = NULL;
    bool is_accepted = false;
    for (const struct sr_reader_item *item = reader->items; item != NULL; item = item->next) {
        if (is_same_takeover(&item->signatures, &announced.signatures)) {
            if (item->has_retired_key) {
                return false;
            }
            is_accepted |= item->has_content;
        }
    }
    return is_accepted || (is_signed && !has_earlier_objection(reader, &announced, &objector) &&
                           find_later_objector(reader, &announced) == NULL);
}

bool sr_takeover_reader_trusts(const struct sr_takeover_reader *reader,
                               const Strongroom__SignedGeneration *restored)
{
    return trusts(reader, sr_trust_signatures_of(&reader->trust, restored),
                  sr_trust_is_signed(&reader->trust, reader->parent.policy, restored));
}

/* Adds @key, which may be NULL, for the cluster of @generation. Several targets can show that. */
static void add_signer(struct sr_later_signers *signers, const Strongroom__Generation *generation,
                       const uint8_t *key)
{
    struct sr_later_signer added = {.start = start_of(generation)};
    if (key == NULL) {
        return;
    }
    sr_fingerprint(key, added.fingerprint);
    for (size_t i = 0; i < signers->count; i++) {
        if (sr_control_stamp_compare(signers->list[i].start, added.start) == 0 &&
            strcmp(signers->list[i].fingerprint, added.fingerprint) == 0) {
            return;
        }
    }
    signers->list = sr_realloc(signers->list, (signers->count + 1) * sizeof(added));
    signers->list[signers->count++] = added;
}

/* Applies the rules for the reader's own clusters to one that it has not seen. */
static void add_announced(struct sr_later_signers *signers, const struct sr_takeover_reader *reader,
                          const struct sr_announcement *announcement)
{
    const Strongroom__Generation *parent = &reader->parent.generation;
    const Strongroom__Generation *generation = announcement->body->generation;
    const Strongroom__SignedGeneration *restored = announcement->body->lineage->restored;
    if (generation->store_id != parent->store_id || !sr_generation_is_higher(generation, parent) ||
        sr_trust_excludes(&reader->trust, generation->cluster_id)) {
        return;
    }
    if (!sr_trust_excludes(&reader->trust, parent->cluster_id)) {
        add_signer(signers, generation, reader->parent.signing_key);
    }
    if (restored != NULL && sr_generation_is_higher(restored->generation, parent) &&
        sr_takeover_reader_trusts(reader, restored)) {
        add_signer(signers, generation,
                   sr_trust_announced_signer(&reader->trust, reader->parent.policy, announcement));
    }
}

/* Completes @signer from the latest backups of its cluster whose rows were all read. */
static void describe_backups(const struct sr_takeover_reader *reader,
                             struct sr_later_signer *signer)
{
    for (const struct sr_reader_item *item = reader->items; item != NULL; item = item->next) {
        const struct sr_fetched_backups *fetched = &item->read.fetched;
        if (item->read.source.cluster_id == signer->start.cluster_id && fetched->digest_count > 0 &&
            fetched->index > signer->rows_index) {
            signer->rows_index = fetched->index;
            signer->folder_id = fetched->keys_folder_id;
        }
    }
}

struct sr_later_signers sr_takeover_reader_list_signers(const struct sr_takeover_reader *reader,
                                                        const struct sr_announcement *other)
{
    struct sr_later_signers signers = {0};
    if (other->body != NULL) {
        add_announced(&signers, reader, other);
    }
    for (const struct sr_reader_item *item = reader->items; item != NULL; item = item->next) {
        if (item->is_of_parent || item->read.is_distrusted) {
            continue;
        }
        /* A promoted cluster continues the parent's signer. A restored one has its own, and an item
         * has that only if a known key has signed its takeover. */
        add_signer(&signers, &item->generation, item->read.source.signers[0]);
        if (item->signatures.count > 0 && trusts(reader, item->signatures, true)) {
            add_signer(&signers, &item->generation, item->read.source.signers[1]);
        }
    }
    for (size_t i = 0; i < signers.count; i++) {
        describe_backups(reader, &signers.list[i]);
    }
    return signers;
}

bool sr_takeover_reader_parent_signer(const struct sr_takeover_reader *reader,
                                      struct sr_later_signer *ret)
{
    const struct sr_reader_parent *parent = &reader->parent;
    uint64_t cluster_id = parent->generation.cluster_id;
    if (parent->signing_key == NULL || sr_trust_excludes(&reader->trust, cluster_id)) {
        return false;
    }
    /* Only the backups can show that the keys have nothing new. A disk's log index cannot, because
     * it may be of another history. */
    *ret = (struct sr_later_signer){.start = start_of(&parent->generation)};
    describe_backups(reader, ret);
    sr_fingerprint(parent->signing_key, ret->fingerprint);
    return true;
}

const struct sr_reader_item *
sr_takeover_reader_last_trusted(const struct sr_takeover_reader *reader)
{
    const struct sr_reader_item *last = NULL;
    for (const struct sr_reader_item *item = reader->items; item != NULL; item = item->next) {
        if (!item->is_of_parent && item->target->is_readable &&
            item->read.fetched.digest_count > 0 &&
            (last == NULL || sr_generation_is_higher(&item->generation, &last->generation))) {
            last = item;
        }
    }
    return last;
}
