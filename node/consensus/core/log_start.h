/* SPDX-License-Identifier: Apache-2.0
 *
 * Make a log that begins after a state which came from elsewhere: a snapshot, a backup, a survivor.
 */
#ifndef SR_NODE_CONSENSUS_CORE_LOG_START_H
#define SR_NODE_CONSENSUS_CORE_LOG_START_H

#include <stdbool.h>

#include "storage/mvcc/store.h"
#include "storage/raftlog/raftlog.h"

/* Check that a log, as found at open, fits its snapshot metadata and a store whose durable index is
 * @durable. SR_CORRUPT. The second function reads the metadata from @log, with its errors. */
int sr_log_check_bounds(const struct sr_raftlog_state *state, uint64_t metadata_index,
                        uint64_t durable, struct sr_err *err);
int sr_log_check(struct sr_raftlog *log, const struct sr_raftlog_state *state, uint64_t durable,
                 struct sr_err *err);

/* Whether @log, as found at open, is ahead of @point: it was released beyond it, or has snapshot
 * metadata at or after it. Then a state at @point is of no use to it. SR_CORRUPT, SR_IO. */
int sr_log_is_beyond(struct sr_raftlog *log, const struct sr_raftlog_state *state,
                     const struct sr_store_point *point, bool *ret, struct sr_err *err);

/* Make @log fit a state at @point, so that the node can start from both. If the entries of the log
 * agree with the point, they stay. If not, they were never committed or are part of the state: then
 * the log is emptied and begins after the point. It gets snapshot metadata for the point. The term
 * rises to that of the point if it is lower; otherwise term and vote stay. All is synced when this
 * returns, and after a crash it can be repeated. Close the log afterwards and open it again.
 * SR_INVALID: @point has no term or configuration. */
int sr_log_start_after(struct sr_raftlog *log, const struct sr_raftlog_state *state,
                       const struct sr_store_point *point, struct sr_err *err);

/* Append to @out the configuration of a cluster whose only voter is @id, as libraft encodes it. */
void sr_log_single_voter_configuration(uint64_t id, struct sr_buf *out);

#endif
