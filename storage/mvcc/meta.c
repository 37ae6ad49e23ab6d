/* SPDX-License-Identifier: Apache-2.0
 *
 * Encodes the "state" value of the `meta` table: the state at the applied index, and the progress
 * of compaction and indexing.
 *
 * Every flush writes this value in the same LMDB transaction as its data. After a crash, it
 * therefore shows exactly which Raft log entries must be applied again. It includes the term and
 * the Raft configuration, because the log entries that had them may have been released. The
 * indexed revision is the one up to which the table `idx` is complete; startup rebuilds the
 * rest. Integers are big-endian:
 *
 *    applied index u64, revision u64, compact revision u64, hash 32,
 *    compaction: target u64, cursor revision u64, cursor sub u32; indexed revision u64,
 *    term u64, configuration: index u64, size u16, bytes, zeros up to SR_CONFIGURATION_BYTES_MAX,
 *    timeline (timeline.h),
 *    purges: last revision u64, cursor revision u64, cursor sub u32, purged before u64,
 *    compaction: rewound from u64, batches u64,
 *    table digests (table_digest.h): key 16, a sum u64 for each table
 *
 * The digests are appended by sr_meta_put_state. The other fields of struct sr_state have their
 * own values in `meta`, which are absent until they are first needed.
 */
#include <string.h>

#include "base/check.h"
#include "storage/mvcc/audit/audit_table.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/mvcc/store_internal.h"

_Static_assert(SR_STATE_BYTES == 8 + 8 + 8 + 32 + 8 + 8 + 4 + 8 + 8 + 8 + 2 +
                                     SR_CONFIGURATION_BYTES_MAX + SR_TIMELINE_BYTES + 28 + 8 + 8,
               "layout");

#define PURGES_OFFSET (102 + SR_CONFIGURATION_BYTES_MAX + SR_TIMELINE_BYTES)

void sr_state_init(struct sr_state *state, struct sr_compaction *compaction)
{
    /* As in etcd, an empty store is at revision 1, and the first change makes revision 2. The
     * compact revision is -1 until the first compaction. */
    *state = (struct sr_state){.revision = 1, .compact_revision = -1};
    /* The cursor starts at 0, beyond the target -1, so no compaction is pending. Nor is a purge. */
    *compaction = (struct sr_compaction){.target = -1, .purge_cursor.revision = 1};
}

void sr_state_pack(uint8_t out[SR_STATE_BYTES], const struct sr_state *state,
                   const struct sr_compaction *compaction, int64_t indexed)
{
    sr_check(indexed <= state->revision); /* or the index could not be trusted at the next start */
    sr_check(state->configuration_size <= SR_CONFIGURATION_BYTES_MAX);
    sr_put_u64(out, state->applied_index);
    sr_put_u64(out + 8, (uint64_t)state->revision);
    sr_put_u64(out + 16, (uint64_t)state->compact_revision);
    /* Members compare this hash to detect a divergence. It is a chain over past changes, and so
     * cannot be recomputed from the data. */
    memcpy(out + 24, state->hash, sizeof(state->hash));
    /* The compact revision only makes old versions unreadable. Each node removes them later in
     * batches, and the target and cursor let it resume after a restart. */
    sr_put_u64(out + 56, (uint64_t)compaction->target);
    sr_put_u64(out + 64, (uint64_t)compaction->cursor.revision);
    sr_put_u32(out + 72, compaction->cursor.sub);
    sr_put_u64(out + 76, (uint64_t)indexed);
    sr_put_u64(out + 84, state->term);
    sr_put_u64(out + 92, state->configuration_index);
    sr_put_u16(out + 100, state->configuration_size);
    /* The value has a fixed size, and the caller's buffer is not initialized. */
    memset(out + 102, 0, SR_CONFIGURATION_BYTES_MAX);
    memcpy(out + 102, state->configuration, state->configuration_size);
    /* The timeline has the latest commit time, and the revisions that restores have skipped.
     * Without it, a restarted node could not reject a read at a skipped revision. */
    sr_timeline_pack(&state->timeline, out + 102 + SR_CONFIGURATION_BYTES_MAX);
    sr_put_u64(out + PURGES_OFFSET, (uint64_t)state->purge_revision);
    sr_put_u64(out + PURGES_OFFSET + 8, (uint64_t)compaction->purge_cursor.revision);
    sr_put_u32(out + PURGES_OFFSET + 16, compaction->purge_cursor.sub);
    sr_put_u64(out + PURGES_OFFSET + 20, (uint64_t)compaction->purged_before);
    /* The cursor is rewound when retained history is released. This field then still shows an
     * incremental backup which revisions may be incomplete. */
    sr_put_u64(out + SR_STATE_BYTES - 16, (uint64_t)compaction->rewound_from);
    /* This count shows a scrub, which can span a restart, that versions may have been removed
     * during its pass. */
    sr_put_u64(out + SR_STATE_BYTES - 8, compaction->batches);
}

static int unpack_state(const uint8_t in[SR_STATE_BYTES], struct sr_state *ret_state,
                        struct sr_compaction *ret_compaction, int64_t *ret_indexed,
                        struct sr_err *err)
{
    struct sr_state state = {
        .applied_index = sr_get_u64(in),
        .revision = (int64_t)sr_get_u64(in + 8),
        .compact_revision = (int64_t)sr_get_u64(in + 16),
        .purge_revision = (int64_t)sr_get_u64(in + PURGES_OFFSET),
        .term = sr_get_u64(in + 84),
        .configuration_index = sr_get_u64(in + 92),
        .configuration_size = (uint16_t)(in[100] << 8 | in[101]),
    };
    struct sr_compaction compaction = {
        .target = (int64_t)sr_get_u64(in + 56),
        .cursor.revision = (int64_t)sr_get_u64(in + 64),
        .cursor.sub = sr_get_u32(in + 72),
        .rewound_from = (int64_t)sr_get_u64(in + SR_STATE_BYTES - 16),
        .batches = sr_get_u64(in + SR_STATE_BYTES - 8),
        .purge_cursor = {(int64_t)sr_get_u64(in + PURGES_OFFSET + 8),
                         sr_get_u32(in + PURGES_OFFSET + 16)},
        .purged_before = (int64_t)sr_get_u64(in + PURGES_OFFSET + 20),
    };
    int64_t indexed = (int64_t)sr_get_u64(in + 76);

    memcpy(state.hash, in + 24, sizeof(state.hash));
    /* The value is authentic, but it comes from the disk, so a violation is an error and not an
     * assertion. Compaction and indexing can lag behind the state, but never be ahead of it. */
    if (state.revision < 1 || state.compact_revision < -1 ||
        state.compact_revision > state.revision || compaction.target < -1 ||
        compaction.target > state.compact_revision || compaction.cursor.revision < 0 ||
        indexed < 1 || indexed > state.revision ||
        state.configuration_size > SR_CONFIGURATION_BYTES_MAX || state.purge_revision < 0 ||
        state.purge_revision > state.revision || state.configuration_index > state.applied_index ||
        !sr_timeline_unpack(in + 102 + SR_CONFIGURATION_BYTES_MAX, state.revision,
                            &state.timeline)) {
        return sr_err_set(err, SR_CORRUPT, "meta: invalid state");
    }
    memcpy(state.configuration, in + 102, state.configuration_size);
    *ret_state = state;
    *ret_compaction = compaction;
    *ret_indexed = indexed;
    return SR_OK;
}

/* Reads the replicated clock by which request IDs expire. If a restart reset it, this node would
 * treat a retry differently from the other members. Here and below, the size is requested only to
 * test for the value, because sr_meta_get_decrypted reports an absent one as corruption. */
static int read_clock(struct sr_decryptor *decryptor, MDB_txn *txn, struct sr_request_clock *ret,
                      struct sr_err *err)
{
    uint8_t packed[SR_REQUEST_CLOCK_BYTES];
    size_t size;
    int status = sr_meta_plaintext_size(decryptor->lmdb, txn, SR_REQUEST_CLOCK_NAME, &size, err);

    if (status == SR_NOT_FOUND) {
        return SR_OK; /* no memtable has been flushed yet */
    }
    SR_TRY(status);
    SR_TRY(
        sr_meta_get_decrypted(decryptor, txn, SR_REQUEST_CLOCK_NAME, packed, sizeof(packed), err));
    return sr_request_clock_unpack(packed, ret, err);
}

/* Each lease gets a number that is never reused. The count is stored, because the leases with the
 * highest numbers may have been revoked. */
static int read_leases_granted(struct sr_decryptor *decryptor, MDB_txn *txn, uint64_t *ret,
                               struct sr_err *err)
{
    uint8_t packed[8];
    size_t size;
    int status = sr_meta_plaintext_size(decryptor->lmdb, txn, SR_LEASES_GRANTED_NAME, &size, err);

    if (status == SR_NOT_FOUND) {
        return SR_OK;
    }
    SR_TRY(status);
    SR_TRY(
        sr_meta_get_decrypted(decryptor, txn, SR_LEASES_GRANTED_NAME, packed, sizeof(packed), err));
    *ret = sr_get_u64(packed);
    return SR_OK;
}

int sr_state_read(struct sr_decryptor *decryptor, MDB_txn *txn, struct sr_state *ret_state,
                  struct sr_compaction *ret_compaction, int64_t *ret_indexed,
                  struct sr_table_digests *ret_digests, struct sr_err *err)
{
    uint8_t packed[SR_STATE_BYTES];
    /* Reading the state also verifies the digest of `meta`, even if the caller needs no digests.
     * Only that makes it safe to treat an absent value below as one that was never written. */
    struct sr_table_digests unused;
    SR_TRY(sr_meta_get_state(decryptor, txn, packed, sizeof(packed),
                             ret_digests != NULL ? ret_digests : &unused, err));
    /* This overwrites all of @ret_state, so it must precede the other values. The fields of absent
     * ones stay zero. After an error, the results are incomplete and must not be used. */
    SR_TRY(unpack_state(packed, ret_state, ret_compaction, ret_indexed, err));
    SR_TRY(read_leases_granted(decryptor, txn, &ret_state->leases_granted, err));
    SR_TRY(sr_control_head_load(decryptor, txn, &ret_state->control, err));
    SR_TRY(sr_audit_span_load(decryptor, txn, &ret_state->audit, err));
    /* The position of the table of subject keys is stored with the list of its files. */
    SR_AUTO(sr_subject_files_close) struct sr_subject_files files = {0};
    SR_TRY(sr_subject_files_find(decryptor, txn, &files, err));
    ret_state->subjects = files.point;
    return read_clock(decryptor, txn, &ret_state->requests, err);
}
