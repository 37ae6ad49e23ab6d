/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements a hash table with separate chaining. Items store their hash, so resizing does not need
 * their keys.
 */
#include "base/hashmap.h"

#include "base/alloc.h"
#include "base/check.h"

#define BUCKETS_MIN 16

static struct sr_hashmap_item **bucket_of(const struct sr_hashmap *map, uint64_t hash)
{
    return &map->buckets[hash & (map->bucket_count - 1)];
}

static void put_item(const struct sr_hashmap *map, struct sr_hashmap_item *item)
{
    struct sr_hashmap_item **bucket = bucket_of(map, item->hash);
    item->next = *bucket;
    *bucket = item;
}

static void resize(struct sr_hashmap *map, size_t bucket_count)
{
    struct sr_hashmap old = *map;
    map->buckets = sr_calloc(bucket_count, sizeof(struct sr_hashmap_item *));
    map->bucket_count = bucket_count;
    for (size_t i = 0; i < old.bucket_count; i++) {
        struct sr_hashmap_item *next = NULL;
        for (struct sr_hashmap_item *item = old.buckets[i]; item != NULL; item = next) {
            next = item->next;
            put_item(map, item);
        }
    }
    sr_free(old.buckets);
}

void sr_hashmap_add(struct sr_hashmap *map, struct sr_hashmap_item *item)
{
    if (map->count == map->bucket_count) {
        resize(map, map->count == 0 ? BUCKETS_MIN : 2 * map->count);
    }
    put_item(map, item);
    map->count++;
}

void sr_hashmap_remove(struct sr_hashmap *map, struct sr_hashmap_item *item)
{
    struct sr_hashmap_item **at = bucket_of(map, item->hash);
    while (*at != item) {
        sr_check(*at != NULL);
        at = &(*at)->next;
    }
    *at = item->next;
    map->count--;
    if (map->bucket_count > BUCKETS_MIN && map->count < map->bucket_count / 8) {
        resize(map, map->bucket_count / 4);
    }
}

static struct sr_hashmap_item *find_hash(struct sr_hashmap_item *item, uint64_t hash)
{
    while (item != NULL && item->hash != hash) {
        item = item->next;
    }
    return item;
}

struct sr_hashmap_item *sr_hashmap_first(const struct sr_hashmap *map, uint64_t hash)
{
    return map->count == 0 ? NULL : find_hash(*bucket_of(map, hash), hash);
}

struct sr_hashmap_item *sr_hashmap_next(const struct sr_hashmap_item *item)
{
    return find_hash(item->next, item->hash);
}

void sr_hashmap_close(struct sr_hashmap *map)
{
    sr_check(map->count == 0);
    sr_free(map->buckets);
    *map = (struct sr_hashmap){0};
}
