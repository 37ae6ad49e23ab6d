/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the watchers of a key. All watchers of one interval share a *set*. Sets of single keys are
 * in a hash table, and those of ranges in a tree. So an event costs one look-up in each, however
 * many watchers there are.
 */
#ifndef SR_NODE_API_WATCH_WATCH_INDEX_H
#define SR_NODE_API_WATCH_WATCH_INDEX_H

#include "base/hashmap.h"
#include "base/list.h"
#include "base/siphash.h"
#include "node/api/watch/interval_tree.h"

struct watch_set {
    struct sr_list live; /* the watchers that are in sync: watcher.turn */
    uint32_t references; /* all watchers, in sync or not */
    uint32_t key_size;   /* 0: it is of a range */
};

struct watch_index {
    struct sr_hashmap keys;
    struct interval_node *ranges;
    uint8_t hash_key[SR_SIPHASH_KEY_BYTES];
};

void watch_index_init(struct watch_index *index);
void watch_index_close(struct watch_index *index); /* must be empty */

/* The set of @interval, with one reference more. It is made if it is not there; then @interval is
 * copied. */
struct watch_set *watch_index_get(struct watch_index *index, const struct sr_interval *interval);
void watch_index_release(struct watch_index *index, struct watch_set *set);

/* The bytes belong to @set. */
struct sr_interval watch_set_interval(struct watch_set *set);

/* Call @found for each set whose interval contains @key. It must not get or release sets. */
void watch_index_match(const struct watch_index *index, struct sr_bytes key,
                       void (*found)(void *arg, struct watch_set *set), void *arg);

#endif
