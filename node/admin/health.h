/* SPDX-License-Identifier: Apache-2.0
 *
 * The pages for probes. All are pure functions of the same facts about the node, so that they never
 * contradict each other, and tests can call them without a node.
 */
#ifndef SR_NODE_ADMIN_HEALTH_H
#define SR_NODE_ADMIN_HEALTH_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"

struct sr_health {
    int store_status;       /* SR_OK, or the store's sticky error */
    const char *store_text; /* that error's own text; "" without one */
    bool has_leader;
    bool is_learner;
    bool is_lagging; /* it is no voter that has caught up; set only if the probe asks */
    bool has_space;
    bool log_full;
    uint64_t disk_stall_ms; /* how long the disk has not answered a write; 0: none waits */
    bool quarantined;       /* its state differs from that of the other members */
    bool alarm_corrupt;     /* of any member: nothing can be written */
    bool alarm_no_space;
    bool stopping;
};

/* Each appends its page to @page and returns the HTTP status: 200 or 503. */

/* Is the process alive? If not, restart it. Only a failed store says no. */
unsigned sr_health_livez(const struct sr_health *health, bool verbose, struct sr_buf *page);
/* Can this node serve clients now? */
unsigned sr_health_readyz(const struct sr_health *health, bool verbose, struct sr_buf *page);
/* Both, under the names of etcd's checks: those of data_corruption, serializable_read,
 * linearizable_read and non_learner for which @wants returns true. */
typedef bool (*sr_health_wants_cb)(const void *arg, const char *check);
unsigned sr_health_etcd(const struct sr_health *health, sr_health_wants_cb wants, const void *arg,
                        bool verbose, struct sr_buf *page);
/* The page of etcd: {"health":"true","reason":""}. As with etcd's query parameters, @serializable
 * ignores a missing leader, and @exclude_no_space a full disk. */
unsigned sr_health_health(const struct sr_health *health, bool serializable, bool exclude_no_space,
                          struct sr_buf *page);

#endif
