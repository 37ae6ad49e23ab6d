/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the legal holds in two levels of treaps (base/treap.h), whose summaries have their digest
 * and guide the searches by revision:
 *
 *    subject ──► the tree of its cases, which is never empty
 *    case    ──► struct element
 *
 * So the search for the holds on a key does not depend on the number of cases. struct sr_hold_set
 * is never defined: a set is the root of the tree of subjects.
 *
 * A legal hold blocks the erasure of a subject (a key prefix) and the removal of its history, on
 * behalf of a case. A treap is a search tree that is balanced by random priorities. These are
 * immutable: a change copies one path and shares the rest, so other threads can keep using an
 * earlier set.
 *
 * The shape of a tree differs between members. No result may depend on it, or they would
 * disagree on what to compact or erase.
 */
#include "storage/mvcc/history/hold_set.h"

#include <stdatomic.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/treap.h"
#include "proto/limits.h"
#include "proto/message.h"
#include "proto/subject.h"
#include "storage/encryption/aead.h"
#include "storage/encryption/curves.h"

struct element {
    Strongroom__V1__LegalHold hold; /* first, so that a pointer to an element is one to its hold */
    atomic_uint references;
    size_t cost;
    uint64_t digest;
    char strings[];
};

/* The extremes let a search skip subtrees, or stop, when no hold can match. */
struct subtree_summary {
    struct sr_hold_summary totals;
    int64_t revision_max;
    uint64_t time_ms_min;
    size_t subject_size_min;
};

/* ---- Elements ---- */

/* Every member keeps all holds in memory, so their total cost is limited. The overhead is a
 * constant, and not a sizeof, so all members reject the same hold. */
size_t sr_hold_cost(const Strongroom__V1__LegalHold *hold)
{
    return SR_HOLD_OVERHEAD_BYTES + hold->subject.len + strlen(hold->reason) +
           strlen(hold->requester) + strlen(hold->case_name) + hold->known_erasures.len +
           hold->release_stamp.len;
}

/* The policy record stores the combined digest, which reveals a lost or changed hold at startup. */
static uint64_t digest_of(const Strongroom__V1__LegalHold *hold)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf packed = {0};
    uint8_t digest[SR_SHA256_BYTES];
    sr_check(sr_sha256(sr_message_append(&packed, &hold->base), digest, NULL) == SR_OK);
    return sr_get_u64(digest);
}

/* Copies @bytes to @to, and makes it point there. Returns the end of the copy. */
static uint8_t *move_bytes(ProtobufCBinaryData *bytes, uint8_t *to)
{
    if (bytes->len > 0) {
        memcpy(to, bytes->data, bytes->len);
    }
    bytes->data = to;
    return to + bytes->len;
}

/* The element has no reference until a node takes one. */
static struct element *element_new(const Strongroom__V1__LegalHold *from)
{
    size_t reason_size = strlen(from->reason) + 1;
    size_t requester_size = strlen(from->requester) + 1;
    size_t case_size = strlen(from->case_name) + 1;
    size_t bytes_size = from->subject.len + from->known_erasures.len + from->release_stamp.len;
    struct element *element =
        sr_alloc(sizeof(*element) + case_size + reason_size + requester_size + bytes_size);
    Strongroom__V1__LegalHold *hold = &element->hold;
    atomic_init(&element->references, 0);
    *hold = *from;
    /* The copy outlives @from, so it must keep no pointer into it. */
    hold->base.n_unknown_fields = 0;
    hold->base.unknown_fields = NULL;
    hold->reason = memcpy(element->strings, from->reason, reason_size);
    hold->requester = memcpy(element->strings + reason_size, from->requester, requester_size);
    hold->case_name = memcpy(hold->requester + requester_size, from->case_name, case_size);
    uint8_t *end = move_bytes(&hold->subject, (uint8_t *)hold->case_name + case_size);
    end = move_bytes(&hold->known_erasures, end);
    (void)move_bytes(&hold->release_stamp, end);
    element->cost = sr_hold_cost(hold);
    element->digest = digest_of(hold);
    return element;
}

static void element_ref(const void *arg)
{
    struct element *element = sr_unconst(arg);
    atomic_fetch_add(&element->references, 1);
}

static void element_unref(const void *arg)
{
    struct element *element = sr_unconst(arg);
    if (atomic_fetch_sub(&element->references, 1) == 1) {
        sr_free(element);
    }
}

/* ---- Changing ---- */

static void summarize_child(struct subtree_summary *summary, const struct subtree_summary *child)
{
    summary->totals.count += child->totals.count;
    summary->totals.cost += child->totals.cost;
    /* XOR makes the digest independent of the shape of the tree. */
    summary->totals.digest ^= child->totals.digest;
    if (child->revision_max > summary->revision_max) {
        summary->revision_max = child->revision_max;
    }
    if (child->time_ms_min < summary->time_ms_min) {
        summary->time_ms_min = child->time_ms_min;
    }
    if (child->subject_size_min < summary->subject_size_min) {
        summary->subject_size_min = child->subject_size_min;
    }
}

static void summarize_children(const struct sr_treap *node, struct subtree_summary *summary)
{
    for (size_t side = 0; side < 2; side++) {
        if (node->children[side] != NULL) {
            summarize_child(summary, sr_treap_summary(node->children[side]));
        }
    }
}

static void summarize_case(const struct sr_treap *node, void *out)
{
    const struct element *element = node->element;
    struct subtree_summary *summary = out;
    summary->totals = (struct sr_hold_summary){1, element->cost, element->digest};
    summary->revision_max = element->hold.revision;
    summary->time_ms_min = element->hold.time_ms;
    summary->subject_size_min = element->hold.subject.len;
    summarize_children(node, summary);
}

static const struct sr_treap_type cases_type = {
    .summary_size = sizeof(struct subtree_summary),
    .ref = element_ref,
    .unref = element_unref,
    .summarize = summarize_case,
    .random_bytes = sr_random_bytes,
};

static void cases_ref(const void *cases)
{
    (void)sr_treap_ref(sr_unconst(cases));
}

static void cases_unref(const void *cases)
{
    sr_treap_unref(&cases_type, sr_unconst(cases));
}

static void summarize_subject(const struct sr_treap *node, void *out)
{
    const struct sr_treap *cases = node->element;
    memcpy(out, cases->summary, sizeof(struct subtree_summary));
    summarize_children(node, out);
}

static const struct sr_treap_type tree_type = {
    .summary_size = sizeof(struct subtree_summary),
    .ref = cases_ref,
    .unref = cases_unref,
    .summarize = summarize_subject,
    .random_bytes = sr_random_bytes,
};

struct sr_hold_set *sr_hold_set_ref(struct sr_hold_set *set)
{
    return (struct sr_hold_set *)sr_treap_ref((struct sr_treap *)set);
}

void sr_hold_set_unref(struct sr_hold_set *set)
{
    sr_treap_unref(&tree_type, (struct sr_treap *)set);
}

/* Returns the tree of the cases that hold exactly @subject, or NULL. */
static const struct sr_treap *cases_of(const struct sr_hold_set *set, struct sr_bytes subject)
{
    const struct sr_treap *node = sr_treap_node((const struct sr_treap *)set, subject);
    return node != NULL ? node->element : NULL;
}

/* @element is NULL to remove the hold. Otherwise, @case_name is the element's own copy. */
static void replace(struct sr_hold_set **set, struct sr_bytes subject, const char *case_name,
                    const struct element *element)
{
    struct sr_treap *before = (struct sr_treap *)*set;
    struct sr_treap *cases = sr_treap_with(&cases_type, sr_unconst(cases_of(*set, subject)),
                                           sr_bytes_of(case_name), element);
    if (cases != NULL) { /* the tree borrows its key, which must outlive a removed hold */
        const struct element *kept = cases->element;
        subject = sr_bytes_from(kept->hold.subject);
    }
    /* Without any case left, `cases` is NULL, which removes the subject. The old set is released
     * last, because the arguments may point into one of its holds. */
    *set = (struct sr_hold_set *)sr_treap_with(&tree_type, before, subject, cases);
    sr_treap_unref(&cases_type, cases);
    sr_treap_unref(&tree_type, before);
}

void sr_hold_set_put(struct sr_hold_set **set, const Strongroom__V1__LegalHold *hold)
{
    const struct element *element = element_new(hold);
    replace(set, sr_bytes_from(element->hold.subject), element->hold.case_name, element);
}

void sr_hold_set_remove(struct sr_hold_set **set, struct sr_bytes subject, const char *case_name)
{
    replace(set, subject, case_name, NULL);
}

/* ---- Finding ---- */

static const struct sr_treap *tree_of(const struct sr_hold_set *set)
{
    return (const struct sr_treap *)set;
}

static const struct sr_hold_set *child_of(const struct sr_hold_set *set, size_t side)
{
    return (const struct sr_hold_set *)tree_of(set)->children[side];
}

struct sr_hold_summary sr_hold_set_summary(const struct sr_hold_set *set)
{
    const struct subtree_summary *summary = sr_treap_summary(tree_of(set));
    return summary != NULL ? summary->totals : (struct sr_hold_summary){0};
}

/* Returns the hold with the smallest case name, or NULL if @cases is NULL. The root would be
 * cheaper, but is not the same on all members. */
static const Strongroom__V1__LegalHold *first_case(const struct sr_treap *cases)
{
    while (cases != NULL && cases->children[0] != NULL) {
        cases = cases->children[0];
    }
    return cases != NULL ? cases->element : NULL;
}

const Strongroom__V1__LegalHold *sr_hold_set_get(const struct sr_hold_set *set,
                                                 struct sr_bytes subject, const char *case_name)
{
    const struct sr_treap *node = sr_treap_node(cases_of(set, subject), sr_bytes_of(case_name));
    return node != NULL ? node->element : NULL;
}

const Strongroom__V1__LegalHold *sr_hold_set_first(const struct sr_hold_set *set,
                                                   struct sr_bytes subject)
{
    return first_case(cases_of(set, subject));
}

const Strongroom__V1__LegalHold *sr_hold_set_next(const struct sr_hold_set *set,
                                                  struct sr_bytes subject, const char *case_name)
{
    const Strongroom__V1__LegalHold *next =
        sr_treap_after(cases_of(set, subject), sr_bytes_of(case_name));
    return next != NULL ? next : sr_hold_set_after(set, subject);
}

static size_t common_size(struct sr_bytes a, struct sr_bytes b)
{
    size_t size = 0;
    while (size < a.size && size < b.size && a.data[size] == b.data[size]) {
        size++;
    }
    return size;
}

/* If holds are nested, the outer one need not be on the path to @key. One descent would then find
 * it on some members only. But each subject that is a prefix of @key is also a prefix of the last
 * subject up to @key, so the search continues with what those two have in common. Each round that
 * does not return shortens @key, so the loop ends. */
const Strongroom__V1__LegalHold *sr_hold_of(const struct sr_hold_set *set, struct sr_bytes key)
{
    const struct subtree_summary *summary = sr_treap_summary(tree_of(set));
    while (summary != NULL && key.size >= summary->subject_size_min) {
        const Strongroom__V1__LegalHold *hold = first_case(sr_treap_up_to(tree_of(set), key));
        if (hold == NULL) {
            return NULL;
        }
        key.size = common_size(key, sr_bytes_from(hold->subject));
        if (key.size == hold->subject.len) {
            return hold;
        }
    }
    return NULL;
}

const Strongroom__V1__LegalHold *sr_hold_next_covering(const struct sr_hold_set *set,
                                                       const Strongroom__V1__LegalHold *hold)
{
    struct sr_bytes subject = sr_bytes_from(hold->subject);
    const Strongroom__V1__LegalHold *next =
        sr_treap_after(cases_of(set, subject), sr_bytes_of(hold->case_name));
    if (next != NULL || subject.size == 0) {
        return next;
    }
    /* Without its last byte, the subject matches only the holds on shorter prefixes. */
    return sr_hold_of(set, (struct sr_bytes){subject.data, subject.size - 1});
}

/* All longer subjects with this prefix sort directly after it, so the first one decides. */
bool sr_hold_set_has_within(const struct sr_hold_set *set, struct sr_bytes prefix)
{
    const Strongroom__V1__LegalHold *next = sr_hold_set_after(set, prefix);
    return next != NULL && common_size(prefix, sr_bytes_from(next->subject)) == prefix.size;
}

/* An erasure destroys the encryption key of the entire subject, so a hold on any part blocks it. */
bool sr_hold_set_protects(const struct sr_hold_set *set, struct sr_bytes subject)
{
    return sr_hold_of(set, subject) != NULL || sr_hold_set_has_within(set, subject);
}

const Strongroom__V1__LegalHold *sr_hold_set_after(const struct sr_hold_set *set,
                                                   struct sr_bytes key)
{
    return first_case(sr_treap_after(tree_of(set), key));
}

/* As sr_hold_set_subtract, for two trees of the cases of one subject. */
static void subtract_cases(const struct sr_treap *node, const struct sr_treap *other,
                           void (*visit)(void *arg, const Strongroom__V1__LegalHold *hold),
                           void *arg)
{
    const struct sr_treap *match = node != NULL ? sr_treap_node(other, node->key) : NULL;
    if (match == node) {
        return;
    }
    const struct element *element = node->element;
    const struct element *other_element = match != NULL ? match->element : NULL;
    subtract_cases(node->children[0], other, visit, arg);
    /* Sets that were built separately, as in a restore, have equal holds at different addresses. So
     * the digests are compared. */
    if (other_element == NULL || other_element->digest != element->digest) {
        visit(arg, &element->hold);
    }
    subtract_cases(node->children[1], other, visit, arg);
}

/* The flush finds released holds this way, so that compaction can return to their history. Skipping
 * shared subtrees keeps a few changes cheap in a large set. */
void sr_hold_set_subtract(const struct sr_hold_set *set, const struct sr_hold_set *other,
                          void (*visit)(void *arg, const Strongroom__V1__LegalHold *hold),
                          void *arg)
{
    const struct sr_treap *node = tree_of(set);
    const struct sr_treap *match = node != NULL ? sr_treap_node(tree_of(other), node->key) : NULL;
    if (match == node) { /* both have this subtree, or it is empty */
        return;
    }
    sr_hold_set_subtract(child_of(set, 0), other, visit, arg);
    subtract_cases(node->element, match != NULL ? match->element : NULL, visit, arg);
    sr_hold_set_subtract(child_of(set, 1), other, visit, arg);
}

/* Summarizes the holds on the subject at the root of @set, which is not empty. They all have the
 * same revision, because a new hold gets that of the others (sr_retention_hold). */
static const struct subtree_summary *root_summary(const struct sr_hold_set *set)
{
    const struct sr_treap *cases = tree_of(set)->element;
    return (const void *)cases->summary;
}

/* A read as of @time_ms needs the revisions from which the holds of that time retain history,
 * because compaction may have removed the events that would date those revisions. */
int64_t sr_hold_set_latest_by(const struct sr_hold_set *set, uint64_t time_ms, int64_t revision)
{
    const struct subtree_summary *summary = sr_treap_summary(tree_of(set));
    if (summary == NULL || summary->revision_max <= revision || summary->time_ms_min > time_ms) {
        return revision;
    }
    const struct subtree_summary *root = root_summary(set);
    if (root->time_ms_min <= time_ms && root->revision_max > revision) {
        revision = root->revision_max;
    }
    /* The tree is not ordered by revision or time, so both sides are searched. Their order does not
     * affect the result. */
    revision = sr_hold_set_latest_by(child_of(set, 1), time_ms, revision);
    return sr_hold_set_latest_by(child_of(set, 0), time_ms, revision);
}

/* If this is true, a pattern that retains @keys from @revision must outlast its removal from the
 * policy. The hold alone retains less, so the held keys would lose history. */
bool sr_hold_set_overlaps(const struct sr_hold_set *set, struct sr_bytes keys, int64_t revision)
{
    const struct subtree_summary *summary = sr_treap_summary(tree_of(set));
    if (summary == NULL || summary->revision_max <= revision) {
        return false;
    }
    return (root_summary(set)->revision_max > revision &&
            sr_key_patterns_overlap(keys, tree_of(set)->key)) ||
           sr_hold_set_overlaps(child_of(set, 0), keys, revision) ||
           sr_hold_set_overlaps(child_of(set, 1), keys, revision);
}
