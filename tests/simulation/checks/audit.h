/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks the audit log, in runs that enable it. A client presents its operation number as the
 * serial number of its certificate, so each entry identifies the operation that caused it.
 *
 * The invariant, on every member: an acknowledged write has exactly one entry, at its revision,
 * however often it was retried. A rejected write has no entry with the result "ok". An audited read
 * that returned data has an entry. A search with the index finds the same entries as a full scan.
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

/* Decides whether this run is audited, and sets world->config accordingly. */
void audit_init(struct world *world);
uint64_t audit_next(const struct world *world);
/* Proposes the policy until it is in the log, as node/cluster/audit.c does, and then its
 * dictionary. */
void audit_step(struct world *world);
/* Checks the audit logs at the end of a run, after the members have converged. */
void audit_check(struct world *world);

#endif
