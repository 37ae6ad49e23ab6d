/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the set of legal holds as a treap (Seidel and Aragon, "Randomized search trees",
 * 1996). A change copies the path from the root, and shares all other nodes. The shape of the tree
 * differs between members, but no result depends on it.
 */
#include "storage/mvcc/history/hold_set.h"

#include <stdatomic.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "proto/limits.h"
#include "proto/message.h"
#include "proto/subject.h"
#include "storage/encryption/aead.h"
#include "storage/encryption/curves.h"

struct element {
    Strongroom__V1__LegalHold hold;
    atomic_uint references;
    size_t cost;
    uint64_t digest;
    char strings[];
};

struct sr_hold_set {
    atomic_uint references;
    uint32_t priority; /* at least those of its children */
    struct element *element;
    struct sr_hold_set *children[2]; /* the lower subjects, and the higher */
    /* Of this node and all below it. */
    struct sr_hold_summary summary;
    int64_t revision_max;
    uint64_t time_ms_min;
};

/* ---- Elements ---- */

size_t sr_hold_cost(const Strongroom__V1__LegalHold *hold)
{
    return SR_HOLD_OVERHEAD_BYTES + hold->subject.len + strlen(hold->reason) +
           strlen(hold->requester);
}

static uint64_t digest_of(const Strongroom__V1__LegalHold *hold)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf packed = {0};
    uint8_t digest[SR_SHA256_BYTES];
    sr_check(sr_sha256(sr_message_append(&packed, &hold->base), digest, NULL) == SR_OK);
    return sr_get_u64(digest);
}

/* The element has no reference until a node takes one. */
static struct element *element_new(const Strongroom__V1__LegalHold *from)
{
    size_t reason_size = strlen(from->reason) + 1;
    size_t requester_size = strlen(from->requester) + 1;
    struct element *element =
        sr_alloc(sizeof(*element) + reason_size + requester_size + from->subject.len);
    Strongroom__V1__LegalHold *hold = &element->hold;
    atomic_init(&element->references, 0);
    *hold = *from;
    hold->base.n_unknown_fields = 0;
    hold->base.unknown_fields = NULL;
    hold->reason = memcpy(element->strings, from->reason, reason_size);
    hold->requester = memcpy(element->strings + reason_size, from->requester, requester_size);
    hold->subject.data = (uint8_t *)element->strings + reason_size + requester_size;
    if (from->subject.len > 0) {
        memcpy(hold->subject.data, from->subject.data, from->subject.len);
    }
    element->cost = sr_hold_cost(hold);
    element->digest = digest_of(hold);
    return element;
}

static struct sr_bytes subject_of(const struct sr_hold_set *node)
{
    return sr_bytes_from(node->element->hold.subject);
}

/* ---- Changing ---- */

struct sr_hold_set *sr_hold_set_ref(struct sr_hold_set *set)
{
    if (set != NULL) {
        atomic_fetch_add(&set->references, 1);
    }
    return set;
}

void sr_hold_set_unref(struct sr_hold_set *set)
{
    if (set != NULL && atomic_fetch_sub(&set->references, 1) == 1) {
        if (atomic_fetch_sub(&set->element->references, 1) == 1) {
            sr_free(set->element);
        }
        sr_hold_set_unref(set->children[0]);
        sr_hold_set_unref(set->children[1]);
        sr_free(set);
    }
}

static void summarize_child(struct sr_hold_set *node, const struct sr_hold_set *child)
{
    node->summary.count += child->summary.count;
    node->summary.cost += child->summary.cost;
    node->summary.digest ^= child->summary.digest;
    if (child->revision_max > node->revision_max) {
        node->revision_max = child->revision_max;
    }
    if (child->time_ms_min < node->time_ms_min) {
        node->time_ms_min = child->time_ms_min;
    }
}

static struct sr_hold_set *node_new(struct element *element, uint32_t priority,
                                    struct sr_hold_set *const children[2])
{
    struct sr_hold_set *node = sr_alloc(sizeof(*node));
    atomic_init(&node->references, 1);
    atomic_fetch_add(&element->references, 1);
    node->priority = priority;
    node->element = element;
    node->summary = (struct sr_hold_summary){1, element->cost, element->digest};
    node->revision_max = element->hold.revision;
    node->time_ms_min = element->hold.time_ms;
    for (size_t side = 0; side < 2; side++) {
        node->children[side] = sr_hold_set_ref(children[side]);
        if (children[side] != NULL) {
            summarize_child(node, children[side]);
        }
    }
    return node;
}

/* Copies @node with another @child, whose reference it takes. */
static struct sr_hold_set *with_child(const struct sr_hold_set *node, size_t side,
                                      struct sr_hold_set *child)
{
    struct sr_hold_set *children[2] = {node->children[0], node->children[1]};
    children[side] = child;
    struct sr_hold_set *copy = node_new(node->element, node->priority, children);
    sr_hold_set_unref(child);
    return copy;
}

static struct sr_hold_set *join(struct sr_hold_set *low, struct sr_hold_set *high)
{
    if (low == NULL || high == NULL) {
        return sr_hold_set_ref(low != NULL ? low : high);
    }
    return low->priority > high->priority ? with_child(low, 1, join(low->children[1], high))
                                          : with_child(high, 0, join(low, high->children[0]));
}

/* Returns a set like @set, in which @subject has @element, or nothing if that is NULL. */
static struct sr_hold_set *with_element(struct sr_hold_set *set, struct sr_bytes subject,
                                        struct element *element)
{
    if (set == NULL) {
        struct sr_hold_set *const none[2] = {NULL, NULL};
        uint32_t priority;
        sr_random_bytes(&priority, sizeof(priority));
        return element == NULL ? NULL : node_new(element, priority, none);
    }
    int order = sr_bytes_compare(subject, subject_of(set));
    if (order == 0) {
        return element == NULL ? join(set->children[0], set->children[1])
                               : node_new(element, set->priority, set->children);
    }
    size_t side = order > 0;
    struct sr_hold_set *child = with_element(set->children[side], subject, element);
    if (child == NULL || child->priority <= set->priority) {
        return with_child(set, side, child);
    }
    struct sr_hold_set *inner = sr_hold_set_ref(child->children[1 - side]);
    struct sr_hold_set *rotated = with_child(child, 1 - side, with_child(set, side, inner));
    sr_hold_set_unref(child);
    return rotated;
}

void sr_hold_set_put(struct sr_hold_set **set, const Strongroom__V1__LegalHold *hold)
{
    SR_AUTO_PTR(sr_hold_set_unref) struct sr_hold_set *before = *set;
    *set = with_element(before, sr_bytes_from(hold->subject), element_new(hold));
}

void sr_hold_set_remove(struct sr_hold_set **set, struct sr_bytes subject)
{
    SR_AUTO_PTR(sr_hold_set_unref) struct sr_hold_set *before = *set;
    *set = with_element(before, subject, NULL);
}

/* ---- Finding ---- */

struct sr_hold_summary sr_hold_set_summary(const struct sr_hold_set *set)
{
    return set != NULL ? set->summary : (struct sr_hold_summary){0};
}

static const struct sr_hold_set *find_node(const struct sr_hold_set *set, struct sr_bytes subject)
{
    int order = 0;
    while (set != NULL && (order = sr_bytes_compare(subject, subject_of(set))) != 0) {
        set = set->children[order > 0];
    }
    return set;
}

const Strongroom__V1__LegalHold *sr_hold_set_get(const struct sr_hold_set *set,
                                                 struct sr_bytes subject)
{
    const struct sr_hold_set *node = find_node(set, subject);
    return node != NULL ? &node->element->hold : NULL;
}

/* No subject is a prefix of another, so a match is on the path to @key. */
const Strongroom__V1__LegalHold *sr_hold_of(const struct sr_hold_set *set, struct sr_bytes key)
{
    while (set != NULL) {
        struct sr_bytes subject = subject_of(set);
        struct sr_bytes start = {key.data, key.size < subject.size ? key.size : subject.size};
        int order = sr_bytes_compare(start, subject);
        if (order == 0) {
            return &set->element->hold;
        }
        set = set->children[order > 0];
    }
    return NULL;
}

const Strongroom__V1__LegalHold *sr_hold_set_after(const struct sr_hold_set *set,
                                                   struct sr_bytes key)
{
    const Strongroom__V1__LegalHold *found = NULL;
    while (set != NULL) {
        bool is_later = sr_bytes_compare(key, subject_of(set)) >= 0;
        found = is_later ? found : &set->element->hold;
        set = set->children[is_later];
    }
    return found;
}

void sr_hold_set_subtract(const struct sr_hold_set *set, const struct sr_hold_set *other,
                          void (*visit)(void *arg, const Strongroom__V1__LegalHold *hold),
                          void *arg)
{
    const struct sr_hold_set *match = set != NULL ? find_node(other, subject_of(set)) : NULL;
    if (match == set) { /* both have this subtree, or it is empty */
        return;
    }
    sr_hold_set_subtract(set->children[0], other, visit, arg);
    if (match == NULL || match->element->digest != set->element->digest) {
        visit(arg, &set->element->hold);
    }
    sr_hold_set_subtract(set->children[1], other, visit, arg);
}

int64_t sr_hold_set_latest_by(const struct sr_hold_set *set, uint64_t time_ms, int64_t revision)
{
    if (set == NULL || set->revision_max <= revision || set->time_ms_min > time_ms) {
        return revision;
    }
    const Strongroom__V1__LegalHold *hold = &set->element->hold;
    if (hold->time_ms <= time_ms && hold->revision > revision) {
        revision = hold->revision;
    }
    revision = sr_hold_set_latest_by(set->children[1], time_ms, revision);
    return sr_hold_set_latest_by(set->children[0], time_ms, revision);
}

bool sr_hold_set_overlaps(const struct sr_hold_set *set, struct sr_bytes keys, int64_t revision)
{
    if (set == NULL || set->revision_max <= revision) {
        return false;
    }
    return (set->element->hold.revision > revision &&
            sr_key_patterns_overlap(keys, subject_of(set))) ||
           sr_hold_set_overlaps(set->children[0], keys, revision) ||
           sr_hold_set_overlaps(set->children[1], keys, revision);
}
