/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps ten minutes of a few metrics, so that the plots of the status page have data when it opens.
 * Used only on the admin port's thread.
 */
#ifndef SR_NODE_ADMIN_HISTORY_H
#define SR_NODE_ADMIN_HISTORY_H

#include "base/buf.h"
#include "node/admin/admin.h"

#define SR_ADMIN_SAMPLE_MS 5000
#define SR_ADMIN_SAMPLES   120

/* Cumulative counts since startup. */
struct sr_admin_sample {
    uint64_t at_ms; /* monotonic */
    uint64_t puts;
    uint64_t writes[SR_HISTOGRAM_BUCKETS]; /* calls of Put, DeleteRange and Txn */
    uint64_t syncs[SR_HISTOGRAM_BUCKETS];
};

/* Initialize with {0}. */
struct sr_admin_history {
    struct sr_admin_sample ring[SR_ADMIN_SAMPLES];
    uint64_t sample_count;
};

/* Samples @node if a sample is due at the monotonic time @now_ms. */
void sr_admin_history_tick(struct sr_admin_history *history, const struct sr_admin_options *node,
                           uint64_t now_ms);
/* Appends GET /history: a JSON array with one object per interval, oldest first. */
void sr_admin_history_page(const struct sr_admin_history *history, uint64_t now_ms,
                           struct sr_buf *page);

#endif
