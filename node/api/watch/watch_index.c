/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains the sets of watchers: single keys in a hash table, and ranges in an interval tree.
 */
#include "node/api/watch/watch_index.h"

#include <string.h>

#include "base/alloc.h"
#include "storage/encryption/aead.h"

/* Kept small, because there may be hundreds of thousands. */
struct key_set {
    struct watch_set set;
    struct sr_hashmap_item item;
    uint8_t key[];
};

struct range_set {
    struct watch_set set;
    struct interval_node node;
    uint8_t bounds[];
};

struct sr_interval watch_set_interval(struct watch_set *set)
{
    if (set->key_size == 0) {
        return sr_container(set, struct range_set, set)->node.interval;
    }
    return (struct sr_interval){
        .begin = {sr_container(set, struct key_set, set)->key, set->key_size}};
}

void watch_index_init(struct watch_index *index)
{
    *index = (struct watch_index){0};
    sr_random_bytes(index->hash_key, sizeof(index->hash_key));
}

void watch_index_close(struct watch_index *index)
{
    sr_check(index->ranges == NULL);
    sr_hashmap_close(&index->keys);
}

static struct watch_set *find_key(const struct watch_index *index, struct sr_bytes key)
{
    struct sr_hashmap_item *item = sr_hashmap_first(&index->keys, sr_siphash(index->hash_key, key));
    for (; item != NULL; item = sr_hashmap_next(item)) {
        struct watch_set *set = &sr_container(item, struct key_set, item)->set;
        if (sr_bytes_equal(watch_set_interval(set).begin, key)) {
            return set;
        }
    }
    return NULL;
}

static struct watch_set *find_set(const struct watch_index *index,
                                  const struct sr_interval *interval)
{
    if (sr_interval_is_single(interval)) {
        return find_key(index, interval->begin);
    }
    struct interval_node *node = interval_tree_find(index->ranges, interval);
    return node == NULL ? NULL : &sr_container(node, struct range_set, node)->set;
}

static struct watch_set *add_key(struct watch_index *index, struct sr_bytes key)
{
    sr_check(key.size > 0);
    struct key_set *one = sr_zalloc(sizeof(*one) + key.size);
    memcpy(one->key, key.data, key.size);
    one->set.key_size = (uint32_t)key.size;
    one->item.hash = sr_siphash(index->hash_key, key);
    sr_hashmap_add(&index->keys, &one->item);
    return &one->set;
}

static struct watch_set *add_range(struct watch_index *index, struct sr_bytes begin,
                                   struct sr_bytes end)
{
    struct range_set *range = sr_zalloc(sizeof(*range) + begin.size + end.size);
    memcpy(range->bounds, begin.data, begin.size);
    memcpy(range->bounds + begin.size, end.data, end.size);
    range->node.interval.begin = (struct sr_bytes){range->bounds, begin.size};
    range->node.interval.end = (struct sr_bytes){range->bounds + begin.size, end.size};
    sr_random_bytes(&range->node.priority, sizeof(range->node.priority));
    interval_tree_add(&index->ranges, &range->node);
    return &range->set;
}

struct watch_set *watch_index_get(struct watch_index *index, const struct sr_interval *interval)
{
    struct watch_set *set = find_set(index, interval);
    if (set == NULL) {
        set = sr_interval_is_single(interval) ? add_key(index, interval->begin)
                                              : add_range(index, interval->begin, interval->end);
        sr_list_init(&set->live);
    }
    set->references++;
    return set;
}

void watch_index_release(struct watch_index *index, struct watch_set *set)
{
    sr_check(set->references > 0);
    if (--set->references > 0) {
        return;
    }
    sr_check(sr_list_is_empty(&set->live));
    if (set->key_size > 0) {
        sr_hashmap_remove(&index->keys, &sr_container(set, struct key_set, set)->item);
    } else {
        interval_tree_remove(&index->ranges, &sr_container(set, struct range_set, set)->node);
    }
    sr_free(set); /* the first field of both structs */
}

struct match {
    void (*found)(void *arg, struct watch_set *set);
    void *arg;
};

static void on_range(void *arg, struct interval_node *node)
{
    const struct match *match = arg;
    match->found(match->arg, &sr_container(node, struct range_set, node)->set);
}

void watch_index_match(const struct watch_index *index, struct sr_bytes key,
                       void (*found)(void *arg, struct watch_set *set), void *arg)
{
    struct match match = {.found = found, .arg = arg};
    struct watch_set *set = index->keys.count == 0 ? NULL : find_key(index, key);
    if (set != NULL) {
        found(arg, set);
    }
    interval_tree_match(index->ranges, key, on_range, &match);
}
