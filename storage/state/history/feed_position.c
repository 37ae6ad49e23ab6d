/* SPDX-License-Identifier: Apache-2.0
 *
 * Packs and checks the position of a change feed. Integers are big-endian:
 *
 *    checksum u32, phase u8, cluster ID u64, the store's revision u64 and its commit time u64,
 *    revision u64, sub u32, next key
 *
 * The checksum is a CRC-32C of the request's range and pattern, and of the rest. It catches a
 * position that is corrupt, or is used for other keys, either of which would silently skip
 * changes. No signature is needed, because a position only selects among what its caller may read.
 *
 * Every takeover invalidates all positions, even those before the first lost write. A page omits
 * the records that are hidden or purged when it is read, so it depends on later revisions too. And
 * a restore takes the hidden subjects from their newest keys, without any marker (decision 0266).
 */
#include "storage/state/history/feed_position.h"

#include <string.h>

#include "base/crc32.h"
#include "proto/message.h"
#include "proto/rejection.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/history/selection.h"
#include "storage/state/history/time_search.h"

#define CHECKSUM_BYTES 4

/* @packed has at least the checksum's own bytes, which are skipped. */
static uint32_t checksum_of(const Strongroom__V1__ChangesRequest *request, struct sr_bytes packed)
{
    const struct sr_bytes parts[] = {sr_bytes_from(request->key),
                                     sr_bytes_from(request->range_end),
                                     sr_bytes_of(request->pattern),
                                     {packed.data + CHECKSUM_BYTES, packed.size - CHECKSUM_BYTES}};
    uint32_t checksum = 0;
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        uint8_t size[8];
        sr_put_u64(size, parts[i].size);
        checksum = sr_crc32c(sr_crc32c(checksum, size, sizeof(size)), parts[i].data, parts[i].size);
    }
    return checksum;
}

void sr_feed_position_pack(const struct sr_feed_position *position,
                           const Strongroom__V1__ChangesRequest *request,
                           const struct sr_view *view, struct sr_buf *out)
{
    sr_buf_append_u32(out, 0);
    sr_buf_append_u8(out, (uint8_t)position->phase);
    sr_buf_append_u64(out, view->store->options.cluster_id);
    sr_buf_append_u64(out, (uint64_t)view->state.revision);
    sr_buf_append_u64(out, view->state.timeline.commit_ms);
    sr_buf_append_u64(out, (uint64_t)position->revision);
    sr_buf_append_u32(out, position->sub);
    sr_buf_append(out, position->next_key.data, position->next_key.size);
    sr_put_u32(out->data, checksum_of(request, sr_buf_bytes(out)));
}

static enum sr_api_error unpack(const Strongroom__V1__ChangesRequest *request, struct sr_view *view,
                                struct sr_feed_position *ret)
{
    struct sr_reader reader = sr_reader_of(request->position.data, request->position.len);
    uint32_t checksum = sr_read_u32(&reader);
    uint8_t phase = sr_read_u8(&reader);
    uint64_t cluster_id = sr_read_u64(&reader);
    int64_t issued = (int64_t)sr_read_u64(&reader);
    uint64_t issued_ms = sr_read_u64(&reader);
    ret->revision = (int64_t)sr_read_u64(&reader);
    ret->sub = sr_read_u32(&reader);
    struct sr_bytes key = sr_read_bytes(&reader, sr_reader_left(&reader));
    if (reader.failed || checksum != checksum_of(request, sr_bytes_from(request->position)) ||
        phase < SR_FEED_START || phase > SR_FEED_RESTORE || ret->revision < 1 ||
        ret->revision - (phase == SR_FEED_EVENTS) > issued ||
        (key.size == 0) != (phase == SR_FEED_EVENTS)) {
        return SR_API_POSITION_INVALID;
    }
    ret->phase = (enum sr_feed_phase)phase;
    sr_buf_append(&ret->next_key, key.data, key.size);
    /* A cluster whose disks were all rolled back keeps its ID, and reuses revisions. The read is
     * linearizable, so a revision beyond the view's does not merely mean that this node lags. */
    return cluster_id != view->store->options.cluster_id || issued > sr_view_revision(view) ||
                   issued < sr_timeline_restored_at(&view->state.timeline) ||
                   sr_history_lacks(view->store, issued, issued_ms)
               ? SR_API_POSITION_REPLACED
               : SR_API_NONE;
}

static enum sr_api_error start(const Strongroom__V1__ChangesRequest *request,
                               const struct sr_view *view, struct sr_feed_position *ret)
{
    int64_t after = request->after_revision;
    if (after == 0) {
        ret->phase = SR_FEED_START;
        ret->revision = sr_view_revision(view);
        sr_buf_append(&ret->next_key, request->key.data, request->key.len);
        return SR_API_NONE;
    }
    if (after < 0 || after > sr_view_revision(view)) {
        return after < 0 ? SR_API_REVISION_BOUNDS : SR_API_FUTURE_REVISION;
    }
    ret->phase = SR_FEED_EVENTS;
    ret->revision = after + 1;
    return after < sr_timeline_restored_at(&view->state.timeline) ? SR_API_POSITION_REPLACED
                                                                  : SR_API_NONE;
}

int sr_feed_position_open(const Strongroom__V1__ChangesRequest *request, struct sr_view *view,
                          struct sr_feed_position *ret, struct sr_err *err)
{
    SR_TRY(sr_reject(err, request->position.len > 0 ? unpack(request, view, ret)
                                                    : start(request, view, ret)));
    /* Compaction keeps the events at exactly the compact revision. Retained history has the state
     * at its first revision, but the events only after that. */
    const struct sr_interval interval = {sr_bytes_from(request->key),
                                         sr_bytes_from(request->range_end)};
    int64_t needed = ret->revision - (ret->phase == SR_FEED_EVENTS);
    if (ret->revision < sr_view_compact_revision(view) &&
        sr_selection_lacks_revision(view, &interval, request->pattern, needed)) {
        return sr_reject(err, SR_API_POSITION_COMPACTED);
    }
    return SR_OK;
}

void sr_feed_position_close(struct sr_feed_position *position)
{
    sr_buf_wipe(&position->next_key);
}
