/* SPDX-License-Identifier: Apache-2.0
 *
 * Verifies that a member is reachable at a new address before the address is committed, because the
 * other members then use only that one. It can also verify that the member has left its old address
 * (decision 0318).
 */
#ifndef SR_NODE_CLUSTER_PROBE_H
#define SR_NODE_CLUSTER_PROBE_H

#include "node/consensus/result.h"
#include "node/net/tls.h"

/* Limit on concurrent probes. Each has its own thread. */
#define SR_PROBES_MAX 4

struct sr_probes;

struct sr_probes_options {
    uint64_t cluster_id;
    uint64_t self;
    uint32_t feature_level;
    struct sr_tls_files tls; /* of the peer port; the paths must outlive the probes */
    const struct sr_origins *origins;
};

struct sr_probes *sr_probes_new(const struct sr_probes_options *options);
/* Probes @address (host:port) for @member, whose certificate must be valid for @name. Posts NONE or
 * MEMBER_UNREACHABLE to @origin and @sequence, and logs the reason for a failure. Posts
 * MEMBERSHIP_UNSAFE if the member also responds at @old_address, unless that is NULL. Copies the
 * strings. Returns false if SR_PROBES_MAX are already running. Any thread. */
bool sr_probes_start(struct sr_probes *probes, uint64_t origin, uint64_t sequence, uint64_t member,
                     const char *name, const char *address, const char *old_address);
/* Stops all running probes. Blocks for about 100 ms. Accepts NULL. */
void sr_probes_free(struct sr_probes *probes);

#endif
