/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides an intrusive hash table. The caller hashes and compares keys. Use a hash that clients
 * cannot predict, such as sr_siphash.
 */
#ifndef SR_BASE_HASHMAP_H
#define SR_BASE_HASHMAP_H

#include <stddef.h>
#include <stdint.h>

struct sr_hashmap_item {
    struct sr_hashmap_item *next; /* in its bucket */
    uint64_t hash;                /* set by the caller before sr_hashmap_add */
};

/* The zero value is an empty table. */
struct sr_hashmap {
    struct sr_hashmap_item **buckets;
    size_t bucket_count; /* a power of two, or 0 */
    size_t count;
};

void sr_hashmap_add(struct sr_hashmap *map, struct sr_hashmap_item *item);
void sr_hashmap_remove(struct sr_hashmap *map, struct sr_hashmap_item *item); /* must be present */
/* Return the first or next item with the same hash, or NULL. */
struct sr_hashmap_item *sr_hashmap_first(const struct sr_hashmap *map, uint64_t hash);
struct sr_hashmap_item *sr_hashmap_next(const struct sr_hashmap_item *item);
void sr_hashmap_close(struct sr_hashmap *map); /* must be empty */

#endif
