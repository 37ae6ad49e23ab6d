/* SPDX-License-Identifier: Apache-2.0
 *
 * The audit log, in lives that enable it. A client presents the number of its operation as the
 * serial number of its certificate, so each entry names the operation that caused it.
 *
 * The rule, on every member: an acknowledged write has exactly one entry, at its revision, however
 * often it was retried. A rejected write has none that says "ok". An audited read that returned
 * data has an entry.
 */
#ifndef SR_TESTS_SIMULATION_AUDIT_H
#define SR_TESTS_SIMULATION_AUDIT_H

#include <stdint.h>

struct world;

struct audit {
    uint64_t at_ns;      /* when the policy is proposed next */
    uint64_t enabled_ns; /* when the first member applied it; 0: none has */
    uint64_t checked;    /* operations whose entries were counted */
};

/* Decide whether this life is audited, and set world->config accordingly. */
void audit_init(struct world *world);
uint64_t audit_next(const struct world *world);
/* Propose the policy until it is in the log, as node/cluster/audit.c does. */
void audit_step(struct world *world);
/* At the end, when all members agree. */
void audit_check(struct world *world);

#endif
