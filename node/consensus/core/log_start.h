/* SPDX-License-Identifier: Apache-2.0
 *
 * Prepares a log to continue from an imported state: a snapshot, a backup, or a recovery source.
 *
 * A node starts from three things that must agree: its state (the database), its log, and libraft's
 * *snapshot metadata*, which names the entry after which libraft replays the log. An imported state
 * was not built from this log, so the other two must be adjusted. Its *point* is the index and term
 * of its last entry, with the Raft configuration in effect there.
 *
 * These functions block, and run while consensus is not running. @state is always what
 * sr_raftlog_open returned for @log.
 */
#ifndef SR_NODE_CONSENSUS_CORE_LOG_START_H
#define SR_NODE_CONSENSUS_CORE_LOG_START_H

#include <stdbool.h>

#include "proto/cluster.pb-c.h"
#include "storage/mvcc/store.h"
#include "storage/raftlog/raftlog.h"

/* Checks that a log, as found at open, is consistent with its snapshot metadata and with a store
 * whose durable index is @durable. Returns SR_CORRUPT if the log ends before the store, which shows
 * lost entries, or if replay would skip entries. The second function reads the metadata from @log,
 * and also returns the errors of that read. It serves the read-only check of a data directory,
 * whereas a starting core has already read the metadata. */
int sr_log_check_bounds(const struct sr_raftlog_state *state, uint64_t metadata_index,
                        uint64_t durable, struct sr_err *err);
int sr_log_check(struct sr_raftlog *log, const struct sr_raftlog_state *state, uint64_t durable,
                 struct sr_err *err);

/* Whether @log, as found at open, is ahead of @point: it was released beyond it, or has snapshot
 * metadata at or after it. A state at @point must then not be installed: it is no newer than the
 * current one, and the entries after it may be gone. Returns the errors of reading the metadata,
 * such as SR_CORRUPT, SR_FORMAT, and SR_IO. */
int sr_log_is_beyond(struct sr_raftlog *log, const struct sr_raftlog_state *state,
                     const struct sr_store_point *point, bool *ret, struct sr_err *err);

/* Aligns @log with a state at @point, so that the node can start from both. Entries are kept if
 * they match the point, because this node may have acknowledged those after it. Otherwise they were
 * never committed or are included in the state, and the log is reset to start after the point.
 * Snapshot metadata is written for the point, unless it already reaches that far. A lower term is
 * raised to that of the point. Otherwise the term and vote stay, or the node could vote twice in a
 * term.
 *
 * Everything is synced on success. A crash or an error can leave only some of the steps done, and
 * the call can then be repeated. Reopen the log after each call, because @state is not updated.
 * Returns SR_INVALID if @point has no index, term, or configuration, SR_CORRUPT if that
 * configuration is invalid, or an error of the log. */
int sr_log_start_after(struct sr_raftlog *log, const struct sr_raftlog_state *state,
                       const struct sr_store_point *point, struct sr_err *err);

/* Gets the term of the last entry of @log. An empty log ends at @point, that of its state.
 * SR_CORRUPT, SR_IO. @state does not have that term, which a member needs to decide whether it can
 * follow a promoted cluster. */
int sr_log_last_term(struct sr_raftlog *log, const struct sr_raftlog_state *state,
                     const struct sr_store_point *point, uint64_t *ret, struct sr_err *err);
/* Durably raises the term of @log and of @state to @term, if it is lower. SR_IO, SR_NO_SPACE. That
 * clears the vote, which belongs to the old term. Call it before appending an entry of @term: a log
 * with an entry above its stored term cannot be opened. After an error, @state may be ahead of the
 * disk, and must not be used. */
int sr_log_raise_term(struct sr_raftlog *log, struct sr_raftlog_state *state, uint64_t term,
                      struct sr_err *err);

/* Returns the position of the last entry that began the cluster of @lineage, the list of promotions
 * that led to it, or zeros if there were none. A log that ends before that position is still the
 * predecessor's, and must not win an election. A promotion turns standbys (learners in another
 * region) into a new cluster, so such a leader would continue the old one. */
struct sr_log_position sr_log_promotion(const Strongroom__Lineage *lineage);

/* Appends to @out libraft's encoding of a configuration with the @count distinct @voters. A new
 * cluster needs one before libraft runs. */
void sr_log_configuration(const uint64_t *voters, size_t count, struct sr_buf *out);

#endif
