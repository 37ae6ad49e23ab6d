/* SPDX-License-Identifier: Apache-2.0
 *
 * Clients that compete for one name through the Lock and Election services, which share a queue.
 * Each uses the lease of one lease holder (leases.h). Its calls have deadlines, many of them
 * shorter than a commit, and it retries them with the same lease at any member.
 *
 * A client holds the lock from the response to Lock or Campaign until it sends Unlock or Resign, or
 * its lease ends in the log. The rule: at most one client holds the lock at any time, and the
 * holder of an election can proclaim and is reported as the leader.
 */
#ifndef SR_TESTS_SIMULATION_LOCKS_H
#define SR_TESTS_SIMULATION_LOCKS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct world;
struct rpc;

#define LOCKS_CLIENTS 3

enum locker_state { LOCKER_IDLE, LOCKER_ACQUIRES, LOCKER_HOLDS, LOCKER_RELEASES };

struct locker {
    enum locker_state state;
    uint64_t at_ns; /* of its next action, if no call is open */
    struct rpc *call;
    size_t member;
    bool campaigns; /* it uses the Election service */
    int64_t lease;
    int64_t spent_lease; /* a delayed Unlock may still delete the key of this one */
    uint8_t key[32];
    size_t key_size;
    int64_t revision; /* of an election's key */
};

struct lock_counts {
    uint64_t acquired;
    uint64_t retried; /* calls of Lock and Campaign that had an unknown outcome */
};

struct locks {
    struct locker list[LOCKS_CLIENTS];
    struct lock_counts counts;
};

uint64_t locks_next(const struct world *world);
void locks_step(struct world *world);
/* Whether no client holds the lock or waits for it. */
bool locks_rest(const struct world *world);

#endif
