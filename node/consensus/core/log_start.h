/* SPDX-License-Identifier: Apache-2.0
 *
 * Prepares a log to continue from an imported state: a snapshot, a backup, or a recovery source.
 */
#ifndef SR_NODE_CONSENSUS_CORE_LOG_START_H
#define SR_NODE_CONSENSUS_CORE_LOG_START_H

#include <stdbool.h>

#include "proto/cluster.pb-c.h"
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

/* Gets the term of the last entry of @log. An empty log ends at @point, that of its state.
 * SR_CORRUPT, SR_IO. */
int sr_log_last_term(struct sr_raftlog *log, const struct sr_raftlog_state *state,
                     const struct sr_store_point *point, uint64_t *ret, struct sr_err *err);
/* Durably raises the term of @log and of @state to @term, if it is lower. SR_IO, SR_NO_SPACE. */
int sr_log_raise_term(struct sr_raftlog *log, struct sr_raftlog_state *state, uint64_t term,
                      struct sr_err *err);

/* Returns the position of the last entry that began the cluster of @lineage; zeros if it is empty.
 */
struct sr_log_position sr_log_promotion(const Strongroom__Lineage *lineage);

/* Appends to @out libraft's encoding of a configuration with the @count distinct @voters. */
void sr_log_configuration(const uint64_t *voters, size_t count, struct sr_buf *out);

#endif
