/* SPDX-License-Identifier: Apache-2.0
 *
 * The last ten minutes of a few metrics, so that the plots of the home page are full when it opens.
 * One thread at a time: that of the admin port.
 */
#ifndef SR_NODE_ADMIN_HISTORY_H
#define SR_NODE_ADMIN_HISTORY_H

#include "base/buf.h"
#include "node/admin/admin.h"

#define SR_ADMIN_SAMPLE_MS 5000
#define SR_ADMIN_SAMPLES   120

/* What the node has counted since its start. */
struct sr_admin_sample {
    uint64_t at_ms; /* monotonic */
    uint64_t puts;
    uint64_t writes[SR_HISTOGRAM_BUCKETS]; /* calls of Put, DeleteRange and Txn */
    uint64_t syncs[SR_HISTOGRAM_BUCKETS];
};

/* Begin with {0}. */
struct sr_admin_history {
    struct sr_admin_sample ring[SR_ADMIN_SAMPLES];
    uint64_t sample_count;
};

/* Take a sample of @node, if one is due at the monotonic time @now_ms. */
void sr_admin_history_tick(struct sr_admin_history *history, const struct sr_admin_options *node,
                           uint64_t now_ms);
/* GET /history: append a JSON array with an object for each interval, the oldest first. */
void sr_admin_history_page(const struct sr_admin_history *history, uint64_t now_ms,
                           struct sr_buf *page);

#endif
