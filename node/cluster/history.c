/* SPDX-License-Identifier: Apache-2.0
 *
 * Connects the compactor to the store, the checked clock, and the log.
 */
#include "node/cluster/history.h"

#include <inttypes.h>

#include "base/clock.h"
#include "base/log.h"
#include "storage/state/kv/revision_times.h"

static void sample_revision(const struct sr_controller_options *options)
{
    /* Read the revision first: the sample asserts that it existed by that time. */
    int64_t revision = sr_store_revision(options->store);
    struct sr_time_range now = sr_checked_clock(sr_clock_wall_ms());
    bool is_trusted = now.earliest_ms == now.latest_ms;
    if (is_trusted && revision > sr_revision_at_time(options->store, UINT64_MAX)) {
        /* If it fails, the next sample covers these revisions. */
        (void)options->env.sample(options->env.arg, revision, now.latest_ms);
    }
}

static void compact_history(struct sr_compactor *compactor,
                            const struct sr_controller_options *options, uint64_t now_ms,
                            bool is_leader)
{
    struct sr_store *store = options->store;
    uint64_t wall_ms = sr_checked_clock(sr_clock_wall_ms()).earliest_ms;
    uint64_t retention_ms = compactor->retention_ms;
    struct sr_compactor_input input = {
        .revision = sr_store_revision(store),
        .compacted = sr_store_compact_revision(store),
        .expired = wall_ms > retention_ms ? sr_revision_at_time(store, wall_ms - retention_ms) : 0};
    int64_t revision = sr_compactor_tick(compactor, now_ms, is_leader, input);
    if (revision == 0) {
        return;
    }
    enum sr_api_error error = options->env.compact(options->env.arg, revision);
    if (error == SR_API_NONE || error == SR_API_COMPACTED) { /* by a client, concurrently */
        sr_log(SR_LOG_INFO, "controller", "history compacted", "revision=%" PRId64, revision);
    } else if (error != SR_API_STOPPED) {
        sr_log(SR_LOG_WARN, "controller", "automatic compaction failed; will retry",
               "reason=\"%s\"", sr_api_error_text(error));
    }
}

void sr_history_tick(struct sr_compactor *compactor, const struct sr_controller_options *options,
                     uint64_t now_ms, bool is_leader)
{
    if (sr_compactor_sample_is_due(compactor, now_ms) && is_leader) {
        sample_revision(options);
    }
    compact_history(compactor, options, now_ms, is_leader);
}
