/* SPDX-License-Identifier: Apache-2.0
 *
 * Connects the compactor to the store, the checked clock, and the log.
 */
#include "node/cluster/history.h"

#include <inttypes.h>

#include "base/clock.h"
#include "base/log.h"
#include "proto/limits.h"
#include "storage/state/history/time_search.h"

/* Returns the revision as of @time_ms, or 0 if it is compacted or cannot be read now. */
static int64_t revision_at(struct sr_store *store, uint64_t time_ms)
{
    struct sr_time_search search = {.time_ms = time_ms};
    int status = SR_AGAIN;
    while (status == SR_AGAIN) {
        SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
        if (sr_view_open(store, &view, NULL) != SR_OK) {
            return 0;
        }
        status = sr_time_search_step(&search, view, SR_READ_BATCH_KEYS, NULL);
    }
    return status == SR_OK ? search.revision : 0;
}

/* Returns the revision of @count revisions ago, or 0 if it cannot be read now. */
static int64_t revision_before(struct sr_store *store, uint64_t count)
{
    struct sr_view *view = NULL;
    int64_t revision =
        sr_view_open(store, &view, NULL) == SR_OK ? sr_revision_before(view, (int64_t)count) : 0;
    sr_view_close(view);
    return revision;
}

void sr_history_tick(struct sr_compactor *compactor, const struct sr_controller_options *options,
                     uint64_t now_ms, bool is_leader)
{
    struct sr_store *store = options->store;
    uint64_t wall_ms = sr_checked_clock(sr_clock_wall_ms()).earliest_ms;
    uint64_t retention_ms = compactor->retention_ms;
    struct sr_compactor_input input = {.compacted = sr_store_compact_revision(store)};
    if (is_leader && retention_ms > 0 && wall_ms > retention_ms) {
        int64_t expired = revision_at(store, wall_ms - retention_ms);
        input.expired = expired > 1 ? expired : 0; /* revision 1 is the empty store */
    } else if (is_leader && retention_ms == 0 && compactor->retention_revisions > 0) {
        input.expired = revision_before(store, compactor->retention_revisions);
    }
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
