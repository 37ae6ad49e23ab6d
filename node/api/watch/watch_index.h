/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the watchers of a key. All watchers of one interval share a set, so an event costs one hash
 * table lookup and one tree search, regardless of the number of watchers.
 */
#ifndef SR_NODE_API_WATCH_WATCH_INDEX_H
#define SR_NODE_API_WATCH_WATCH_INDEX_H

#include "base/hashmap.h"
#include "base/list.h"
#include "base/siphash.h"
#include "node/api/watch/interval_tree.h"

struct watch_set {
    struct sr_list live;           /* watcher.link of the live watchers */
    struct api_identity *identity; /* of its newest watcher; pays for finding the set */
    uint32_t references;           /* all watchers, live or not */
    uint32_t key_size;             /* 0 for a range */
    uint32_t first_member;         /* only in the index of a group (watch_group.c) */
};

struct watch_index {
    struct sr_hashmap keys;
    struct interval_node *ranges;
    uint8_t hash_key[SR_SIPHASH_KEY_BYTES];
};

void watch_index_init(struct watch_index *index);
void watch_index_close(struct watch_index *index); /* must be empty */

/* Returns a new reference to the set of @interval. A new set copies @interval. */
struct watch_set *watch_index_get(struct watch_index *index, const struct sr_interval *interval);
void watch_index_release(struct watch_index *index, struct watch_set *set);

/* Returns the key range of @set, which owns the bytes. */
struct sr_interval watch_set_interval(struct watch_set *set);

/* Calls @found for each set whose interval contains @key. It must not get or release sets. */
void watch_index_match(const struct watch_index *index, struct sr_bytes key,
                       void (*found)(void *arg, struct watch_set *set), void *arg);

#endif
