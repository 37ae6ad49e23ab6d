/* SPDX-License-Identifier: Apache-2.0
 *
 * A reference model that derives the expected key events from the logged commands alone. It does
 * not use the store, and supports only the commands that the simulator sends.
 */
#ifndef SR_TESTS_SIMULATION_MODEL_H
#define SR_TESTS_SIMULATION_MODEL_H

#include "base/buf.h"

struct world;
struct member;
struct sr_view;

#define MODEL_KEY_BYTES 24
#define MODEL_NONE      SIZE_MAX

struct model_event {
    char key[MODEL_KEY_BYTES];
    int64_t revision;
    int64_t created; /* 0: it is a delete */
    int64_t version;
    int64_t lease;
    uint64_t value;  /* its hash */
    size_t previous; /* the put that it replaces, or MODEL_NONE */
    bool by_lease;   /* a delete, because a lease has ended */
};

/* A lease and its number, or a request ID and the revision of its response. */
struct model_pair {
    int64_t id;
    int64_t value;
};

struct model_table {
    struct model_pair *list;
    size_t count;
};

struct model {
    int64_t revision;
    int64_t compacted;
    int64_t promoted; /* the first revision after the last promotion; 0: none */
    struct model_event *events;
    size_t event_count;
    size_t *keys; /* the last put of each key that exists, in the order of the keys */
    size_t key_count;
    struct model_table leases; /* number 0: it has ended */
    struct model_table requests;
    struct model_table internal; /* the hash of each internal key of blobs, and its revision */
    bool has_dictionary;
    int64_t policy_revision;  /* at which the policy took effect; 0: it has not */
    int64_t policy_compacted; /* the compact revision then */
    uint32_t key_epoch;
    uint32_t rotated_epoch;    /* that got the last new epoch key */
    uint64_t older_keys;       /* bit set of the subjects with a key from before that epoch */
    uint64_t keyed;            /* and of all with a key */
    struct model_table erased; /* the subject's number and the revision of each erasure, in order */
};

void model_close(struct model *model);
/* Applies the next command of the log, from an entry of @term. */
void model_apply(struct world *world, uint64_t term, struct sr_bytes packed);
/* Checks that @member is at the model's revision after it has applied an entry. After a promotion,
 * the model adopts the member's. */
void model_check(struct member *member);
/* Checks that @member lists the retained history of the model (retention.c). */
void model_check_history(struct member *member);
/* Checks the change feeds of @retained_key and of the subjects in @view of @member (feed.c). */
void model_check_feed(struct member *member, struct sr_view *view, const char *retained_key);
/* Whether @key is in [@begin, @end) or, if @end is empty, equals @begin. */
bool model_is_within(const char *key, struct sr_bytes begin, struct sr_bytes end);

#endif
