/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the hidden subjects in a treap (base/treap.h), whose summaries have the next deadlines.
 * struct sr_hidden_set is never defined: a set is the root of its tree.
 *
 * A hidden subject is a person whose erasure can still be canceled. Reads must skip their records,
 * and the leader must find the next grace period that ends, without visiting all of them.
 *
 * Apply changes the set while other threads read it. So nothing in a set is ever modified: a change
 * returns a new root, which shares the untouched nodes with the old one. Each element is one
 * allocation with its strings, and lasts as long as any set or undo record refers to it.
 */
#include "storage/erasure/hidden_set.h"

#include <stdatomic.h>
#include <string.h>

#include "base/alloc.h"
#include "base/treap.h"
#include "proto/limits.h"
#include "storage/encryption/aead.h"

/* The memory of an element and its node, without the strings. */
#define OVERHEAD_BYTES 256

struct element {
    struct sr_hidden_subject hidden;
    atomic_uint references;
    char strings[];
};

/* ---- Elements ---- */

const struct sr_hidden_subject *sr_hidden_subject_new(const struct sr_hidden_subject *from)
{
    size_t size = strlen(from->requester) + 1;
    size_t reason_size = strlen(from->reason) + 1;
    struct element *element = sr_alloc(sizeof(*element) + size + reason_size + from->prefix.size);
    atomic_init(&element->references, 1);
    element->hidden = *from;
    element->hidden.requester = memcpy(element->strings, from->requester, size);
    element->hidden.reason = memcpy(element->strings + size, from->reason, reason_size);
    element->hidden.prefix.data =
        memcpy(element->strings + size + reason_size, from->prefix.data, from->prefix.size);
    return &element->hidden;
}

const struct sr_hidden_subject *sr_hidden_subject_ref(const struct sr_hidden_subject *hidden)
{
    struct element *element = sr_unconst(hidden);
    if (element != NULL) {
        atomic_fetch_add(&element->references, 1);
    }
    return hidden;
}

void sr_hidden_subject_unref(const struct sr_hidden_subject *hidden)
{
    struct element *element = sr_unconst(hidden);
    if (element != NULL && atomic_fetch_sub(&element->references, 1) == 1) {
        sr_free(element);
    }
}

size_t sr_hidden_subject_cost(const struct sr_hidden_subject *hidden)
{
    size_t size = hidden->prefix.size;
    /* Long strings cost a multiple of their size. That bounds their total, and with it the size of
     * a page (SR_SUBJECT_PAGE_BYTES_MAX), even if one page has them all. */
    size_t excess = size > SR_HIDDEN_LONG_BYTES ? size - SR_HIDDEN_LONG_BYTES : 0;
    size_t text_size = strlen(hidden->requester) + strlen(hidden->reason);
    excess += text_size > SR_HIDDEN_LONG_TEXT_BYTES ? text_size - SR_HIDDEN_LONG_TEXT_BYTES : 0;
    return OVERHEAD_BYTES + text_size + size + excess * SR_HIDDEN_LONG_FACTOR;
}

/* ---- Changing ---- */

static void element_ref(const void *hidden)
{
    sr_hidden_subject_ref(hidden);
}

static void element_unref(const void *hidden)
{
    sr_hidden_subject_unref(hidden);
}

static const struct sr_hidden_subject *first_of(const struct sr_hidden_subject *a,
                                                const struct sr_hidden_subject *b,
                                                bool prefers_newer_clock)
{
    /* Deadlines on different clocks cannot be compared. */
    if (a->clock_id != b->clock_id) {
        return (a->clock_id > b->clock_id) == prefers_newer_clock ? a : b;
    }
    if (a->deadline_ms != b->deadline_ms) {
        return a->deadline_ms < b->deadline_ms ? a : b;
    }
    /* The shape of the tree is random, and differs between members. Without this last rule, they
     * could choose different subjects. */
    return sr_bytes_compare(a->prefix, b->prefix) < 0 ? a : b;
}

static void summarize(const struct sr_treap *node, void *out)
{
    const struct sr_hidden_subject *hidden = node->element;
    struct sr_hidden_summary *summary = out;
    *summary = (struct sr_hidden_summary){.count = 1,
                                          .cost = sr_hidden_subject_cost(hidden),
                                          .has_begun = hidden->deleted > 0,
                                          .first_to_start = hidden,
                                          .first_due = hidden};
    for (size_t side = 0; side < 2; side++) {
        const struct sr_hidden_summary *below = sr_treap_summary(node->children[side]);
        if (below != NULL) {
            summary->count += below->count;
            summary->cost += below->cost;
            summary->has_begun |= below->has_begun;
            summary->first_to_start =
                first_of(below->first_to_start, summary->first_to_start, false);
            summary->first_due = first_of(below->first_due, summary->first_due, true);
        }
    }
}

static const struct sr_treap_type tree_type = {
    .summary_size = sizeof(struct sr_hidden_summary),
    .ref = element_ref,
    .unref = element_unref,
    .summarize = summarize,
    .random_bytes = sr_random_bytes,
};

struct sr_hidden_set *sr_hidden_set_ref(struct sr_hidden_set *set)
{
    return (struct sr_hidden_set *)sr_treap_ref((struct sr_treap *)set);
}

void sr_hidden_set_unref(struct sr_hidden_set *set)
{
    sr_treap_unref(&tree_type, (struct sr_treap *)set);
}

struct sr_hidden_set *sr_hidden_set_with(struct sr_hidden_set *set, struct sr_bytes prefix,
                                         const struct sr_hidden_subject *hidden)
{
    /* The tree borrows the key, and the caller's @prefix may not last. */
    struct sr_bytes key = hidden != NULL ? hidden->prefix : prefix;
    return (struct sr_hidden_set *)sr_treap_with(&tree_type, (struct sr_treap *)set, key, hidden);
}

/* ---- Finding ---- */

struct sr_hidden_summary sr_hidden_set_summary(const struct sr_hidden_set *set)
{
    const struct sr_hidden_summary *summary = sr_treap_summary((const struct sr_treap *)set);
    return summary != NULL ? *summary : (struct sr_hidden_summary){0};
}

const struct sr_hidden_subject *sr_hidden_set_find(const struct sr_hidden_set *set,
                                                   struct sr_bytes key)
{
    return sr_treap_find_prefix((const struct sr_treap *)set, key);
}

const struct sr_hidden_subject *sr_hidden_set_seek(const struct sr_hidden_set *set,
                                                   struct sr_bytes key)
{
    return sr_treap_seek_prefix((const struct sr_treap *)set, key);
}

const struct sr_hidden_subject *sr_hidden_set_after(const struct sr_hidden_set *set,
                                                    struct sr_bytes key)
{
    return sr_treap_after((const struct sr_treap *)set, key);
}

/* Returns the first node from @key on whose erasure has begun, or NULL. A subtree that is entirely
 * after @key is entered only if it has one, which ends the search. So this follows two paths. */
static const struct sr_treap *first_begun(const struct sr_treap *node, struct sr_bytes key)
{
    const struct sr_hidden_summary *summary = sr_treap_summary(node);
    if (node == NULL || !summary->has_begun) {
        return NULL;
    }
    if (sr_bytes_compare(node->key, key) >= 0) {
        const struct sr_hidden_subject *hidden = node->element;
        const struct sr_treap *lower = first_begun(node->children[0], key);
        if (lower != NULL || hidden->deleted > 0) {
            return lower != NULL ? lower : node;
        }
    }
    return first_begun(node->children[1], key);
}

/* The subjects that begin with @prefix are consecutive, so the first result decides. */
bool sr_hidden_set_has_begun(const struct sr_hidden_set *set, struct sr_bytes prefix)
{
    const struct sr_treap *first = first_begun((const struct sr_treap *)set, prefix);
    return first != NULL && first->key.size >= prefix.size &&
           sr_bytes_equal((struct sr_bytes){first->key.data, prefix.size}, prefix);
}
