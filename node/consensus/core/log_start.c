/* SPDX-License-Identifier: Apache-2.0
 *
 * Aligns the log with a state in three steps: term, entries, snapshot metadata. Each step is
 * idempotent, so repeating all of them recovers from a crash in between.
 *
 * That is needed when the state (the database) comes from a snapshot, a backup, or a recovery
 * instead of from this log. The state's *point* is the index and term of its last entry, with the
 * configuration in effect there. The *snapshot metadata* names the entry after which libraft
 * replays the log. A node can start only if: first index - 1 <= metadata index <= the state's
 * durable index <= last index.
 */
#include "node/consensus/core/log_start.h"

#include <inttypes.h>

#include "node/consensus/core/internal.h"
#include "proto/lineage.h"

/* Reads the index of the snapshot metadata. A log has none before its first snapshot, and is then
 * replayed from entry 1, so the result is 0. */
static int read_metadata_index(struct sr_raftlog *log, uint64_t *ret_index, struct sr_err *err)
{
    struct sr_core_metadata metadata = {0};
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    int status = sr_raftlog_get_metadata(log, &packed, err);
    if (status == SR_OK) {
        status = sr_core_metadata_unpack(sr_buf_bytes(&packed), &metadata, err);
    } else if (status == SR_NOT_FOUND) {
        status = SR_OK;
    }
    *ret_index = metadata.index;
    return status;
}

int sr_log_check_bounds(const struct sr_raftlog_state *state, uint64_t metadata_index,
                        uint64_t durable, struct sr_err *err)
{
    /* An entry is applied only once it is durable in the local log, so no crash explains this. */
    if (state->last_index < durable) {
        return sr_err_set(err, SR_CORRUPT,
                          "the Raft log ends at index %" PRIu64
                          ", but the database has applied entries up to %" PRIu64
                          ": acknowledged writes are missing",
                          state->last_index, durable);
    }
    /* Replay starts after the metadata, and would skip the entries that the database lacks. */
    if (metadata_index > durable) {
        return sr_err_set(err, SR_CORRUPT,
                          "the database ends at index %" PRIu64
                          ", but the Raft log was compacted up to %" PRIu64,
                          durable, metadata_index);
    }
    /* Replay needs every entry after the metadata, so the log must not leave a gap there. */
    if (state->last_index < metadata_index || state->first_index > metadata_index + 1) {
        return sr_err_set(err, SR_CORRUPT,
                          "the Raft log has entries %" PRIu64 " to %" PRIu64
                          ", which are not contiguous with its snapshot metadata at index %" PRIu64,
                          state->first_index, state->last_index, metadata_index);
    }
    return SR_OK;
}

/* Serves the offline check of a data directory. A starting core has already read the metadata, and
 * calls sr_log_check_bounds itself. */
int sr_log_check(struct sr_raftlog *log, const struct sr_raftlog_state *state, uint64_t durable,
                 struct sr_err *err)
{
    uint64_t index = 0;
    SR_TRY(read_metadata_index(log, &index, err));
    return sr_log_check_bounds(state, index, durable, err);
}

/* Whether a snapshot at @point must be discarded. A node can catch up from the log while it
 * receives a snapshot. That snapshot is then no newer than its state, and the entries after it may
 * already have been deleted. Equal indexes count too, because the current state is durable at least
 * up to the metadata. */
int sr_log_is_beyond(struct sr_raftlog *log, const struct sr_raftlog_state *state,
                     const struct sr_store_point *point, bool *ret, struct sr_err *err)
{
    uint64_t index = 0;
    int status = read_metadata_index(log, &index, err);
    *ret = state->first_index > point->index + 1 || index >= point->index;
    return status;
}

/* Whether the log contains the entry at @point, which implies that all earlier entries match. That
 * is the Log Matching Property (Raft thesis, section 3.5). */
static int log_matches(struct sr_raftlog *log, const struct sr_raftlog_state *state,
                       const struct sr_store_point *point, bool *ret, struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf scratch = {0};
    struct sr_raftlog_entry entry;
    *ret = false;
    if (state->first_index > point->index || state->last_index < point->index) {
        /* An attempt interrupted by a crash may already have reset the log to the point. */
        *ret = state->first_index == point->index + 1 && state->last_index >= point->index;
        return SR_OK;
    }
    SR_TRY(sr_raftlog_read(log, point->index, &scratch, &entry, err));
    *ret = entry.term == point->term;
    return SR_OK;
}

static int put_metadata(struct sr_raftlog *log, const struct sr_store_point *point,
                        struct sr_err *err)
{
    /* libraft requires a buffer from the state machine in each snapshot. The state is in the
     * database, so the buffer only repeats the index, as in fsm_snapshot. */
    uint8_t data[8];
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    struct sr_core_metadata metadata = {
        .index = point->index,
        .term = point->term,
        .configuration_index = point->configuration_index,
        .configuration = {point->configuration.data, point->configuration.size},
        .data = {data, sizeof(data)},
    };
    sr_put_u64(data, point->index);
    sr_core_metadata_pack(&metadata, &packed);
    /* The point comes from outside. Validate it as the next start will, before it replaces good
     * metadata. */
    SR_TRY(sr_core_metadata_unpack(sr_buf_bytes(&packed), &metadata, err));
    return sr_raftlog_put_metadata(log, packed.data, packed.size, err);
}

int sr_log_start_after(struct sr_raftlog *log, const struct sr_raftlog_state *state,
                       const struct sr_store_point *point, struct sr_err *err)
{
    bool keep = false;
    uint64_t index = 0;
    /* libraft cannot start from such a point. put_metadata would reject it too, but only after the
     * log had been reset. */
    if (point->index == 0 || point->term == 0 || point->configuration.size == 0) {
        return sr_err_set(err, SR_INVALID,
                          "the state at index %" PRIu64 " has no term or configuration",
                          point->index);
    }
    /* A node's term must not be below that of its last entry. An equal or higher term keeps its
     * vote, or the node could vote twice in it. */
    if (state->term < point->term) {
        SR_TRY(sr_raftlog_set_vote(log, point->term, 0, err));
    }
    SR_TRY(log_matches(log, state, point, &keep, err));
    /* A matching log stays, because this node may have acknowledged entries after the point. Any
     * other log has only entries that the state includes, or that were never committed (Raft
     * thesis, section 5.1). */
    if (!keep) {
        SR_TRY(sr_raftlog_reset(log, point->index, err));
    }
    SR_TRY(read_metadata_index(log, &index, err));
    /* An attempt that a crash interrupted may have written the metadata already. It never moves
     * backward, because the entries before it may have been deleted. */
    if (index < point->index) {
        SR_TRY(put_metadata(log, point, err));
    }
    return SR_OK;
}

int sr_log_last_term(struct sr_raftlog *log, const struct sr_raftlog_state *state,
                     const struct sr_store_point *point, uint64_t *ret, struct sr_err *err)
{
    /* A log without entries ends at the point of its state. */
    struct sr_raftlog_entry entry = {.term = point->term};
    /* The buffer receives a decrypted entry, so it is wiped. */
    SR_AUTO(sr_buf_wipe) struct sr_buf scratch = {0};
    int status = state->last_index < state->first_index
                     ? SR_OK
                     : sr_raftlog_read(log, state->last_index, &scratch, &entry, err);
    *ret = entry.term;
    return status;
}

/* A promotion needs this before it appends its entries, because a log with an entry above its
 * stored term cannot be opened. @state is updated too, because the core starts from it. After an
 * error, @state may be ahead of the disk, and must not be used. */
int sr_log_raise_term(struct sr_raftlog *log, struct sr_raftlog_state *state, uint64_t term,
                      struct sr_err *err)
{
    if (state->term >= term) {
        return SR_OK;
    }
    state->term = term;
    /* The vote belonged to the old term. */
    state->voted_for = 0;
    return sr_raftlog_set_vote(log, term, 0, err);
}

/* A promotion turns standbys into a new cluster by appending SR_PROMOTION_ENTRIES entries to the
 * log of its predecessor, which ended at last_index. Members do not vote for a log that ends before
 * the returned position, because that leader would continue the old cluster's log. */
struct sr_log_position sr_log_promotion(const Strongroom__Lineage *lineage)
{
    const Strongroom__Promotion *last = sr_lineage_last(lineage);
    return last == NULL
               ? (struct sr_log_position){0}
               : (struct sr_log_position){last->term, last->last_index + SR_PROMOTION_ENTRIES};
}

/* A new cluster needs an encoded configuration before libraft runs. */
void sr_log_configuration(const uint64_t *voters, size_t count, struct sr_buf *out)
{
    struct raft_configuration conf;
    struct raft_buffer encoded;
    /* This can run before any core has installed libraft's allocator. */
    sr_core_heap_init();
    raft_configuration_init(&conf);
    for (size_t i = 0; i < count; i++) {
        char address[24];
        sr_core_address(voters[i], address);
        sr_check(raft_configuration_add(&conf, voters[i], address, RAFT_VOTER) == 0);
    }
    sr_check(raft_configuration_encode(&conf, &encoded) == 0);
    sr_buf_append(out, encoded.base, encoded.len);
    raft_free(encoded.base);
    raft_configuration_close(&conf);
}
