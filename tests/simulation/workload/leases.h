/* SPDX-License-Identifier: Apache-2.0
 *
 * Clients that hold leases, through the Lease service. Each is granted a lease, attaches a key, and
 * sends keepalives to any member. Then it revokes the lease or lets it expire, and often renews it
 * just when it does.
 *
 * The rule: a lease is alive for as long as any response has promised, unless it is revoked. It is
 * reported as expired only once it is. Its key is deleted with it.
 */
#ifndef SR_TESTS_SIMULATION_LEASES_H
#define SR_TESTS_SIMULATION_LEASES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct world;
struct member;
struct rpc;

#define LEASES_HOLDERS   6
#define LEASES_IN_FLIGHT 4 /* keepalives on one stream */

/* What the checker knows of a lease. Its ID is its position plus 1. */
struct lease_record {
    uint64_t promised_ns; /* it must be alive until then */
    uint64_t ended_ns;    /* when the first member applied its end; 0: none has */
    uint64_t ended_index;
    bool exists;
    bool is_revoked;
};

struct lease_holder {
    int64_t id;      /* a new one for each lease; 0: it has none */
    int64_t ttl;     /* seconds */
    bool is_granted; /* the client has the response */
    bool has_key;
    uint64_t at_ns;
    uint64_t until_ns; /* it renews until then */
    struct rpc *call;  /* any unary one */
    uint64_t called_ns;
    struct rpc *stream;
    uint64_t sent_ns[LEASES_IN_FLIGHT]; /* of keepalives without a response, oldest first */
    size_t sent;
    unsigned late_renewals; /* still to be sent, since the leader is expiring the lease */
};

struct leases {
    struct lease_holder list[LEASES_HOLDERS];
    struct lease_record *records;
    size_t record_count;
    uint64_t renewed;
    uint64_t renewed_late; /* keepalives sent while the expiry was in progress */
    uint64_t ended;
    bool leaving; /* nothing is granted or renewed any more */
};

void leases_close(struct leases *leases);
uint64_t leases_next(const struct world *world);
void leases_step(struct world *world);
/* Whether all leases have expired or been revoked. */
bool leases_rest(const struct world *world);
/* Whether lease @id exists after the newest entry that any member has applied. */
bool leases_exists(const struct world *world, int64_t id);

/* The leader is about to propose the expiry of lease @id. */
void leases_expiring(struct world *world, int64_t id);
/* From the model: the entry that is being applied for the first time grants or ends lease @id. */
void leases_granted(struct world *world, int64_t id);
void leases_ended(struct world *world, int64_t id, bool is_revoked);
/* @member has applied one more entry. */
void leases_applied(struct member *member);

#endif
