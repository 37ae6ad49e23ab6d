/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the set of hidden subjects as a treap (Seidel and Aragon, "Randomized search trees",
 * 1996). A change copies the path from the root. The shape of the tree differs between members, but
 * no result depends on it.
 */
#include "storage/erasure/hidden_set.h"

#include <stdatomic.h>
#include <string.h>

#include "base/alloc.h"
#include "proto/limits.h"
#include "storage/encryption/aead.h"

/* The memory of an element and its node, without the strings. */
#define OVERHEAD_BYTES 256

struct element {
    struct sr_hidden_subject hidden;
    atomic_uint references;
    char strings[];
};

struct sr_hidden_set {
    atomic_uint references;
    uint32_t priority; /* at least those of its children */
    const struct sr_hidden_subject *hidden;
    struct sr_hidden_set *children[2]; /* the lower prefixes, and the higher */
    struct sr_hidden_summary summary;
};

/* ---- Elements ---- */

const struct sr_hidden_subject *sr_hidden_subject_new(const struct sr_hidden_subject *from)
{
    size_t size = strlen(from->requester) + 1;
    struct element *element = sr_alloc(sizeof(*element) + size + from->prefix.size);
    atomic_init(&element->references, 1);
    element->hidden = *from;
    element->hidden.requester = memcpy(element->strings, from->requester, size);
    element->hidden.prefix.data =
        memcpy(element->strings + size, from->prefix.data, from->prefix.size);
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
    size_t excess = size > SR_HIDDEN_LONG_BYTES ? size - SR_HIDDEN_LONG_BYTES : 0;
    return OVERHEAD_BYTES + strlen(hidden->requester) + size + excess * SR_HIDDEN_LONG_FACTOR;
}

/* ---- Changing ---- */

struct sr_hidden_set *sr_hidden_set_ref(struct sr_hidden_set *set)
{
    if (set != NULL) {
        atomic_fetch_add(&set->references, 1);
    }
    return set;
}

void sr_hidden_set_unref(struct sr_hidden_set *set)
{
    if (set != NULL && atomic_fetch_sub(&set->references, 1) == 1) {
        sr_hidden_subject_unref(set->hidden);
        sr_hidden_set_unref(set->children[0]);
        sr_hidden_set_unref(set->children[1]);
        sr_free(set);
    }
}

/* @a may be NULL. */
static const struct sr_hidden_subject *first_of(const struct sr_hidden_subject *a,
                                                const struct sr_hidden_subject *b,
                                                bool prefers_newer_clock)
{
    if (a == NULL) {
        return b;
    }
    if (a->clock_id != b->clock_id) {
        return (a->clock_id > b->clock_id) == prefers_newer_clock ? a : b;
    }
    if (a->deadline_ms != b->deadline_ms) {
        return a->deadline_ms < b->deadline_ms ? a : b;
    }
    return sr_bytes_compare(a->prefix, b->prefix) < 0 ? a : b;
}

static struct sr_hidden_set *node_new(const struct sr_hidden_subject *hidden, uint32_t priority,
                                      struct sr_hidden_set *const children[2])
{
    struct sr_hidden_set *node = sr_alloc(sizeof(*node));
    atomic_init(&node->references, 1);
    node->priority = priority;
    node->hidden = sr_hidden_subject_ref(hidden);
    node->summary = (struct sr_hidden_summary){1, sr_hidden_subject_cost(hidden), hidden, hidden};
    for (size_t side = 0; side < 2; side++) {
        struct sr_hidden_summary below = sr_hidden_set_summary(children[side]);
        node->children[side] = sr_hidden_set_ref(children[side]);
        node->summary.count += below.count;
        node->summary.cost += below.cost;
        node->summary.first_to_start =
            first_of(below.first_to_start, node->summary.first_to_start, false);
        node->summary.first_due = first_of(below.first_due, node->summary.first_due, true);
    }
    return node;
}

/* Copies @node with another @child, whose reference it takes. */
static struct sr_hidden_set *with_child(const struct sr_hidden_set *node, size_t side,
                                        struct sr_hidden_set *child)
{
    struct sr_hidden_set *children[2] = {node->children[0], node->children[1]};
    children[side] = child;
    struct sr_hidden_set *copy = node_new(node->hidden, node->priority, children);
    sr_hidden_set_unref(child);
    return copy;
}

static struct sr_hidden_set *join(struct sr_hidden_set *low, struct sr_hidden_set *high)
{
    if (low == NULL || high == NULL) {
        return sr_hidden_set_ref(low != NULL ? low : high);
    }
    return low->priority > high->priority ? with_child(low, 1, join(low->children[1], high))
                                          : with_child(high, 0, join(low, high->children[0]));
}

struct sr_hidden_set *sr_hidden_set_with(struct sr_hidden_set *set, struct sr_bytes prefix,
                                         const struct sr_hidden_subject *hidden)
{
    if (set == NULL) {
        struct sr_hidden_set *const none[2] = {NULL, NULL};
        uint32_t priority;
        sr_random_bytes(&priority, sizeof(priority));
        return hidden == NULL ? NULL : node_new(hidden, priority, none);
    }
    int order = sr_bytes_compare(prefix, set->hidden->prefix);
    if (order == 0) {
        return hidden == NULL ? join(set->children[0], set->children[1])
                              : node_new(hidden, set->priority, set->children);
    }
    size_t side = order > 0;
    struct sr_hidden_set *child = sr_hidden_set_with(set->children[side], prefix, hidden);
    if (child == NULL || child->priority <= set->priority) {
        return with_child(set, side, child);
    }
    struct sr_hidden_set *inner = sr_hidden_set_ref(child->children[1 - side]);
    struct sr_hidden_set *rotated = with_child(child, 1 - side, with_child(set, side, inner));
    sr_hidden_set_unref(child);
    return rotated;
}

/* ---- Finding ---- */

struct sr_hidden_summary sr_hidden_set_summary(const struct sr_hidden_set *set)
{
    return set != NULL ? set->summary : (struct sr_hidden_summary){0};
}

/* Compares @key with the range of keys that begin with @prefix. */
static int compare(struct sr_bytes key, struct sr_bytes prefix)
{
    key.size = key.size < prefix.size ? key.size : prefix.size;
    return sr_bytes_compare(key, prefix);
}

static const struct sr_hidden_subject *search(const struct sr_hidden_set *set, struct sr_bytes key,
                                              bool skips_own)
{
    const struct sr_hidden_subject *found = NULL;
    while (set != NULL) {
        int order = compare(key, set->hidden->prefix);
        bool is_later = order > 0 || (order == 0 && skips_own);
        found = is_later ? found : set->hidden;
        set = set->children[is_later];
    }
    return found;
}

const struct sr_hidden_subject *sr_hidden_set_find(const struct sr_hidden_set *set,
                                                   struct sr_bytes key)
{
    const struct sr_hidden_subject *next = search(set, key, false);
    return next != NULL && compare(key, next->prefix) == 0 ? next : NULL;
}

const struct sr_hidden_subject *sr_hidden_set_seek(const struct sr_hidden_set *set,
                                                   struct sr_bytes key)
{
    return search(set, key, false);
}

const struct sr_hidden_subject *sr_hidden_set_after(const struct sr_hidden_set *set,
                                                    struct sr_bytes key)
{
    return search(set, key, true);
}
