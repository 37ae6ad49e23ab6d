/* SPDX-License-Identifier: Apache-2.0
 *
 * Prepares a log to continue from an imported state: a snapshot, a backup, or a recovery source.
 */
#ifndef SR_NODE_CONSENSUS_CORE_LOG_START_H
#define SR_NODE_CONSENSUS_CORE_LOG_START_H

#include <stdbool.h>

#include "storage/mvcc/store.h"
#include "storage/raftlog/raftlog.h"

/* Checks that a log, as found at open, is consistent with its snapshot metadata and with a store
 * whose durable index is @durable. SR_CORRUPT. The second function reads the metadata from @log,
 * and also returns the errors of that read. */
int sr_log_check_bounds(const struct sr_raftlog_state *state, uint64_t metadata_index,
                        uint64_t durable, struct sr_err *err);
int sr_log_check(struct sr_raftlog *log, const struct sr_raftlog_state *state, uint64_t durable,
                 struct sr_err *err);

/* Whether @log, as found at open, is ahead of @point: it was released beyond it, or has snapshot
 * metadata at or after it. A state at @point is then unusable with this log. SR_CORRUPT, SR_IO. */
int sr_log_is_beyond(struct sr_raftlog *log, const struct sr_raftlog_state *state,
                     const struct sr_store_point *point, bool *ret, struct sr_err *err);

/* Aligns @log with a state at @point, so that the node can start from both. Entries are kept if
 * they match the point. Otherwise they were never committed or are included in the state, and the
 * log is reset to start after the point. Snapshot metadata is written for the point. A lower term
 * is raised to that of the point; otherwise the term and vote are unchanged. Everything is synced
 * on return, and the call can be repeated after a crash. Reopen the log afterward. SR_INVALID:
 * @point has no term or configuration. */
int sr_log_start_after(struct sr_raftlog *log, const struct sr_raftlog_state *state,
                       const struct sr_store_point *point, struct sr_err *err);

/* Appends to @out libraft's encoding of a configuration whose only voter is @id. */
void sr_log_single_voter_configuration(uint64_t id, struct sr_buf *out);

#endif
