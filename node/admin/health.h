/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the responses to health probes. All are pure functions of struct sr_health, so they cannot
 * contradict each other and can be tested without a node.
 */
#ifndef SR_NODE_ADMIN_HEALTH_H
#define SR_NODE_ADMIN_HEALTH_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"

struct sr_health {
    int store_status;       /* SR_OK, or the store's sticky error */
    const char *store_text; /* the error message, or "" */
    bool has_leader;
    bool is_learner;
    bool is_lagging; /* not a caught-up voter; set only for ?voter=true */
    bool is_joining; /* it rejects clients until it is a voter or a standby; set only for /readyz */
    bool is_behind;  /* it lacks entries for so long that a linearizable read would time out */
    bool has_space;
    bool log_full;
    uint64_t disk_stall_ms; /* age of the pending write; 0 if none */
    bool quarantined;       /* its state has diverged from the other members */
    bool alarm_corrupt;     /* the alarms block all writes */
    bool alarm_no_space;
    bool stopping;
};

/* Each appends its page to @page and returns the HTTP status: 200 or 503. */

/* Liveness: fails only if the store has failed, in which case the process needs a restart. */
unsigned sr_health_livez(const struct sr_health *health, bool verbose, struct sr_buf *page);
/* Readiness: whether this node can serve clients now. */
unsigned sr_health_readyz(const struct sr_health *health, bool verbose, struct sr_buf *page);
/* Runs those of etcd's checks for which @wants returns true: data_corruption, serializable_read,
 * linearizable_read, and non_learner. */
typedef bool (*sr_health_wants_cb)(const void *arg, const char *check);
unsigned sr_health_etcd(const struct sr_health *health, sr_health_wants_cb wants, const void *arg,
                        bool verbose, struct sr_buf *page);
/* etcd's /health: {"health":"true","reason":""}. Like etcd's query parameters, @serializable
 * ignores a missing leader, and @exclude_no_space ignores a full disk. */
unsigned sr_health_health(const struct sr_health *health, bool serializable, bool exclude_no_space,
                          struct sr_buf *page);

#endif
