/* SPDX-License-Identifier: Apache-2.0
 *
 * What the log must have done to the keys, worked out from its commands alone: a list of events. It
 * asks no store, and knows only such commands as the simulation sends.
 */
#ifndef SR_TESTS_SIMULATION_MODEL_H
#define SR_TESTS_SIMULATION_MODEL_H

#include "base/buf.h"

struct world;
struct member;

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

/* A lease and its number, or a request id and the revision of its answer. */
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
    struct model_event *events;
    size_t event_count;
    size_t *keys; /* the last put of each key that exists, in the order of the keys */
    size_t key_count;
    struct model_table leases; /* number 0: it has ended */
    struct model_table requests;
};

void model_close(struct model *model);
/* The next command of the log, in an entry of @term. */
void model_apply(struct world *world, uint64_t term, struct sr_bytes packed);
/* @member has applied one more entry: is it at the revision of the model? */
void model_check(struct member *member);
/* Whether @key is @begin, if @end is empty, or else lies from @begin to before @end. */
bool model_is_within(const char *key, struct sr_bytes begin, struct sr_bytes end);

#endif
