/* SPDX-License-Identifier: Apache-2.0
 *
 * Aligns the log with a state in three steps: term, entries, snapshot metadata. Each step is
 * idempotent, so repeating all of them recovers from a crash in between.
 */
#include "node/consensus/core/log_start.h"

#include <inttypes.h>

#include "node/consensus/core/internal.h"
#include "proto/lineage.h"

/* Reads the index of the snapshot metadata; 0 if there is none. */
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
    if (state->last_index < durable) {
        return sr_err_set(err, SR_CORRUPT,
                          "the Raft log ends at index %" PRIu64
                          ", but the database has applied entries up to %" PRIu64
                          ": acknowledged writes are missing",
                          state->last_index, durable);
    }
    if (metadata_index > durable) {
        return sr_err_set(err, SR_CORRUPT,
                          "the database ends at index %" PRIu64
                          ", but the Raft log was compacted up to %" PRIu64,
                          durable, metadata_index);
    }
    if (state->last_index < metadata_index || state->first_index > metadata_index + 1) {
        return sr_err_set(err, SR_CORRUPT,
                          "the Raft log has entries %" PRIu64 " to %" PRIu64
                          ", which are not contiguous with its snapshot metadata at index %" PRIu64,
                          state->first_index, state->last_index, metadata_index);
    }
    return SR_OK;
}

int sr_log_check(struct sr_raftlog *log, const struct sr_raftlog_state *state, uint64_t durable,
                 struct sr_err *err)
{
    uint64_t index = 0;
    SR_TRY(read_metadata_index(log, &index, err));
    return sr_log_check_bounds(state, index, durable, err);
}

int sr_log_is_beyond(struct sr_raftlog *log, const struct sr_raftlog_state *state,
                     const struct sr_store_point *point, bool *ret, struct sr_err *err)
{
    uint64_t index = 0;
    int status = read_metadata_index(log, &index, err);
    *ret = state->first_index > point->index + 1 || index >= point->index;
    return status;
}

/* Whether the log contains the entry at @point, which implies that all earlier entries match. */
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
    uint8_t data[8]; /* as in fsm_snapshot */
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
    SR_TRY(sr_core_metadata_unpack(sr_buf_bytes(&packed), &metadata, err));
    return sr_raftlog_put_metadata(log, packed.data, packed.size, err);
}

int sr_log_start_after(struct sr_raftlog *log, const struct sr_raftlog_state *state,
                       const struct sr_store_point *point, struct sr_err *err)
{
    bool keep = false;
    uint64_t index = 0;
    if (point->index == 0 || point->term == 0 || point->configuration.size == 0) {
        return sr_err_set(err, SR_INVALID,
                          "the state at index %" PRIu64 " has no term or configuration",
                          point->index);
    }
    if (state->term < point->term) {
        SR_TRY(sr_raftlog_set_vote(log, point->term, 0, err));
    }
    SR_TRY(log_matches(log, state, point, &keep, err));
    if (!keep) {
        SR_TRY(sr_raftlog_reset(log, point->index, err));
    }
    SR_TRY(read_metadata_index(log, &index, err));
    if (index < point->index) {
        SR_TRY(put_metadata(log, point, err));
    }
    return SR_OK;
}

int sr_log_last_term(struct sr_raftlog *log, const struct sr_raftlog_state *state,
                     const struct sr_store_point *point, uint64_t *ret, struct sr_err *err)
{
    struct sr_raftlog_entry entry = {.term = point->term};
    SR_AUTO(sr_buf_wipe) struct sr_buf scratch = {0};
    int status = state->last_index < state->first_index
                     ? SR_OK
                     : sr_raftlog_read(log, state->last_index, &scratch, &entry, err);
    *ret = entry.term;
    return status;
}

int sr_log_raise_term(struct sr_raftlog *log, struct sr_raftlog_state *state, uint64_t term,
                      struct sr_err *err)
{
    if (state->term >= term) {
        return SR_OK;
    }
    state->term = term;
    state->voted_for = 0;
    return sr_raftlog_set_vote(log, term, 0, err);
}

struct sr_log_position sr_log_promotion(const Strongroom__Lineage *lineage)
{
    const Strongroom__Promotion *last = sr_lineage_last(lineage);
    return last == NULL
               ? (struct sr_log_position){0}
               : (struct sr_log_position){last->term, last->last_index + SR_PROMOTION_ENTRIES};
}

void sr_log_configuration(const uint64_t *voters, size_t count, struct sr_buf *out)
{
    struct raft_configuration conf;
    struct raft_buffer encoded;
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
