/* SPDX-License-Identifier: Apache-2.0
 *
 * Makes, finds and releases the sets of watchers. The interval of a set decides whether it is in
 * the hash table or in the tree.
 */
#include "node/api/watch_index.h"

#include <string.h>

#include "base/alloc.h"
#include "storage/keys/seal.h"

static bool is_single(const struct sr_interval *interval)
{
    return interval->end.size == 0;
}

void watch_index_init(struct watch_index *index)
{
    *index = (struct watch_index){0};
    sr_random_bytes(index->hash_key, sizeof(index->hash_key));
}

void watch_index_close(struct watch_index *index)
{
    sr_check(index->ranges == NULL);
    table_close(&index->keys);
}

static struct watch_set *find_key(const struct watch_index *index, struct sr_bytes key)
{
    struct table_item *item = table_first(&index->keys, sr_siphash(index->hash_key, key));
    for (; item != NULL; item = table_next(item)) {
        struct watch_set *set = sr_container(item, struct watch_set, item);
        if (sr_bytes_equal(set->interval.begin, key)) {
            return set;
        }
    }
    return NULL;
}

static struct watch_set *find_set(const struct watch_index *index,
                                  const struct sr_interval *interval)
{
    if (is_single(interval)) {
        return find_key(index, interval->begin);
    }
    struct interval_node *node = interval_tree_find(index->ranges, interval);
    return node == NULL ? NULL : sr_container(node, struct watch_set, node);
}

static struct watch_set *set_new(const struct sr_interval *interval)
{
    size_t begin_size = interval->begin.size;
    size_t end_size = interval->end.size;
    struct watch_set *set = sr_zalloc(sizeof(*set) + begin_size + end_size);
    memcpy(set->bytes, interval->begin.data, begin_size);
    if (end_size > 0) {
        memcpy(set->bytes + begin_size, interval->end.data, end_size);
    }
    set->interval.begin = (struct sr_bytes){set->bytes, begin_size};
    set->interval.end = (struct sr_bytes){set->bytes + begin_size, end_size};
    sr_list_init(&set->live);
    return set;
}

struct watch_set *watch_index_get(struct watch_index *index, const struct sr_interval *interval)
{
    struct watch_set *set = find_set(index, interval);
    if (set == NULL) {
        set = set_new(interval);
        if (is_single(interval)) {
            set->item.hash = sr_siphash(index->hash_key, interval->begin);
            table_add(&index->keys, &set->item);
        } else {
            set->node.interval = set->interval;
            sr_random_bytes((uint8_t *)&set->node.priority, sizeof(set->node.priority));
            interval_tree_add(&index->ranges, &set->node);
        }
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
    if (is_single(&set->interval)) {
        table_remove(&index->keys, &set->item);
    } else {
        interval_tree_remove(&index->ranges, &set->node);
    }
    sr_free(set);
}

struct match {
    void (*found)(void *arg, struct watch_set *set);
    void *arg;
};

static void on_range(void *arg, struct interval_node *node)
{
    const struct match *match = arg;
    match->found(match->arg, sr_container(node, struct watch_set, node));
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
