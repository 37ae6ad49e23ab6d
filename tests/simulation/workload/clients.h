/* SPDX-License-Identifier: Apache-2.0
 *
 * Clients of the KV service. Each has one operation in progress, at one member, and moves to
 * another when it is not served. It retries a write with an unknown outcome only under a request
 * ID.
 */
#ifndef SR_TESTS_SIMULATION_CLIENTS_H
#define SR_TESTS_SIMULATION_CLIENTS_H

#include "storage/mvcc/store.h"
#include "tests/simulation/checks/history.h"

struct world;
struct member;
struct rpc;
struct sr_view;

#define CLIENTS_MAX 8

enum client_state {
    CLIENT_IDLE,  /* the next operation starts at at_ns */
    CLIENT_WAITS, /* a call is in progress */
    CLIENT_AGAIN  /* retries at at_ns */
};

struct client {
    enum client_state state;
    uint64_t at_ns;
    size_t member;
    struct rpc *call;
    uint64_t op; /* operation number */
    bool with_id;
    uint64_t used_id; /* the request ID of its last acknowledged put that had one */
    uint64_t attempt;
    int64_t seen[HISTORY_KEYS]; /* the mod revision of each key, for compare-and-swap */
    int64_t revision_seen;
};

struct clients {
    struct client list[CLIENTS_MAX];
    size_t count;
    uint64_t think_ns;
    size_t value_bytes;
    uint64_t compact_every; /* operations, on average */
    bool leaving;           /* no new operations start */
    uint64_t done;
    uint64_t reads;
    uint64_t unknown;
};

void clients_init(struct world *world);
uint64_t clients_next(const struct world *world);
void clients_step(struct world *world);
/* Whether all operations have completed and no new ones will start. */
bool clients_rest(const struct world *world);
/* @member continues after a pause: idle clients may read there at once. */
void clients_member_resumed(struct world *world, struct member *member);

/* ---- clients_read.c ---- */

/* Reads @key from @member's @view, for the checks. @at_revision 0: the newest. Returns false if
 * that revision is compacted. */
bool clients_read_key(struct member *member, struct sr_view *view, size_t key, int64_t at_revision,
                      struct found *ret);

#endif
