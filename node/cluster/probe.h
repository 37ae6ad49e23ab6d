/* SPDX-License-Identifier: Apache-2.0
 *
 * Check that a member is at the address that somebody has named. This happens before the other
 * members are told, since from then on they look for it only there.
 */
#ifndef SR_NODE_CLUSTER_PROBE_H
#define SR_NODE_CLUSTER_PROBE_H

#include "node/consensus/result.h"
#include "node/net/tls.h"

/* How many can run at a time, each on a thread of its own. */
#define SR_PROBES_MAX 4

struct sr_probes;

struct sr_probes_options {
    uint64_t cluster_id;
    uint64_t self;
    uint32_t feature_level;
    struct sr_tls_files tls; /* of the peer port; paths live as long as the probes */
    const struct sr_origins *origins;
};

struct sr_probes *sr_probes_new(const struct sr_probes_options *options);
/* Ask at @address (host:port) for @member, whose certificate must carry @name. The answer goes to
 * @origin and @sequence. It is NONE, or MEMBER_UNREACHABLE: then the log says why. False:
 * SR_PROBES_MAX are running already. Any thread. */
bool sr_probes_start(struct sr_probes *probes, uint64_t origin, uint64_t sequence, uint64_t member,
                     const char *name, const char *address);
/* Stop all probes that are running. Blocks for about a tenth of a second. NULL is fine. */
void sr_probes_free(struct sr_probes *probes);

#endif
