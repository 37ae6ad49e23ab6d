/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes how many zone failures a cluster can tolerate. Pure functions for any thread.
 */
#ifndef SR_NODE_CLUSTER_ZONES_H
#define SR_NODE_CLUSTER_ZONES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A member as input to the rules. Strings are borrowed. */
struct sr_zone_member {
    uint64_t id;
    const char *name; /* for messages; may be "" */
    const char *zone; /* all members with zone "" count as one zone */
    bool voter;       /* in libraft's configuration */
    bool healthy;     /* up, and caught up with the leader */
};

/* Returns how many zones, whichever they are, can fail at once with a healthy quorum remaining, or
 * -1 if there is no such quorum now. Learners are ignored. Unhealthy voters count toward the quorum
 * size. */
int sr_zones_survivable(const struct sr_zone_member *members, size_t count);

/* The same, if every voter were healthy. */
int sr_zones_survivable_at_best(const struct sr_zone_member *members, size_t count);

#endif
