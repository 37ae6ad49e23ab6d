/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the IDs in a treap, behind a mutex of its own. An element is a counted copy of its ID.
 */
#include "storage/mvcc/control/open_requests.h"

#include <pthread.h>
#include <string.h>

#include "base/alloc.h"
#include "base/treap.h"
#include "storage/encryption/aead.h"

struct sr_open_requests {
    pthread_mutex_t mutex; /* also protects the references of the elements */
    struct sr_treap *tree;
};

struct element {
    uint8_t id[SR_SUBJECT_ID_BYTES];
    unsigned references;
};

static void element_ref(const void *pointer)
{
    struct element *element = sr_unconst(pointer);
    element->references++;
}

static void element_unref(const void *pointer)
{
    struct element *element = sr_unconst(pointer);
    if (element != NULL && --element->references == 0) {
        sr_free(element);
    }
}

static size_t count_of(const struct sr_treap *tree)
{
    return tree != NULL ? *(const size_t *)sr_treap_summary(tree) : 0;
}

static void summarize(const struct sr_treap *node, void *count)
{
    *(size_t *)count = 1 + count_of(node->children[0]) + count_of(node->children[1]);
}

static const struct sr_treap_type type = {sizeof(size_t), element_ref, element_unref, summarize,
                                          sr_random_bytes};

struct sr_open_requests *sr_open_requests_new(void)
{
    struct sr_open_requests *index = sr_zalloc(sizeof(*index));
    pthread_mutex_init(&index->mutex, NULL);
    return index;
}

void sr_open_requests_free(struct sr_open_requests *index)
{
    if (index != NULL) {
        sr_treap_unref(&type, index->tree);
        pthread_mutex_destroy(&index->mutex);
        sr_free(index);
    }
}

void sr_open_requests_set(struct sr_open_requests *index, const uint8_t id[SR_SUBJECT_ID_BYTES],
                          bool is_open)
{
    struct sr_bytes key = {id, SR_SUBJECT_ID_BYTES};
    pthread_mutex_lock(&index->mutex);
    if ((sr_treap_node(index->tree, key) != NULL) != is_open) {
        struct element *added = NULL;
        if (is_open) {
            added = sr_alloc(sizeof(*added));
            added->references = 1;
            key.data = memcpy(added->id, id, SR_SUBJECT_ID_BYTES);
        }
        struct sr_treap *next = sr_treap_with(&type, index->tree, key, added);
        sr_treap_unref(&type, index->tree);
        index->tree = next;
        element_unref(added);
    }
    pthread_mutex_unlock(&index->mutex);
}

bool sr_open_requests_next(struct sr_open_requests *index, struct sr_bytes after,
                           uint8_t ret[SR_SUBJECT_ID_BYTES])
{
    pthread_mutex_lock(&index->mutex);
    const struct element *next = sr_treap_after(index->tree, after);
    if (next != NULL) {
        memcpy(ret, next->id, SR_SUBJECT_ID_BYTES);
    }
    pthread_mutex_unlock(&index->mutex);
    return next != NULL;
}

size_t sr_open_requests_count(struct sr_open_requests *index)
{
    pthread_mutex_lock(&index->mutex);
    size_t count = count_of(index->tree);
    pthread_mutex_unlock(&index->mutex);
    return count;
}
