/* SPDX-License-Identifier: Apache-2.0
 *
 * Packs and checks the position of a change feed. Integers are big-endian:
 *
 *    checksum u32, phase u8, cluster ID u64, the store's revision u64 and its commit time u64,
 *    revision u64, sub u32, store ID u64 and Raft term u64 if the phase has HAS_STORE_ID, next key
 *
 * The checksum is a CRC-32C of the request's range and pattern, and of the rest. It catches a
 * position that is corrupt, or is used for other keys, either of which would silently skip
 * changes. No signature is needed, because a position only selects among what its caller may read.
 *
 * A page omits the records that are hidden or purged when it is read, so a position depends on all
 * revisions up to the one at which it was issued. It survives a takeover if the new cluster has
 * that revision, because a takeover writes a marker for each change that it merges (decision 0421).
 *
 * The store ID shows that a position of another cluster is that of a predecessor or a sibling, and
 * the gaps of the timeline then distinguish those. A position from feature level 1 has none, and so
 * survives only promotions. That is necessary, because release 0.9.0 can restore its history, and
 * omits some markers.
 *
 * A promotion or a recovery can apply entries that were never committed, and whose revisions a
 * later leader has used for other writes. The commit time shows that only until a compaction
 * removes the revision's events, so the position also has the term in which it was issued.
 */
#include "storage/state/history/feed_position.h"

#include <string.h>

#include "base/crc32.h"
#include "proto/generation.h"
#include "proto/level.h"
#include "proto/message.h"
#include "proto/rejection.h"
#include "proto/shared.h"
#include "storage/mvcc/history/retention.h"
#include "storage/mvcc/store_internal.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/history/selection.h"
#include "storage/state/history/time_search.h"

#define CHECKSUM_BYTES 4
#define ISSUED_OFFSET  (CHECKSUM_BYTES + 1 + 8) /* of the store's revision */
#define HAS_STORE_ID   0x80

/* Where and when a position was issued. */
struct origin {
    uint64_t store_id; /* 0: unknown */
    /* The ID in the store's options, which a restore or a recovery changes, but a promotion does
     * not. */
    uint64_t cluster_id;
    int64_t revision;
    uint64_t commit_ms;
    uint64_t term; /* of the last applied entry; 0: unknown */
};

static uint64_t store_id_of(struct sr_store *store)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(store);
    return sr_generation_of(membership, membership->lineage, store->options.cluster_id).store_id;
}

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
    bool has_store_id = sr_store_feature_level(view->store) >= SR_LEVEL_CONTINUED_FEEDS;
    sr_buf_append_u32(out, 0);
    sr_buf_append_u8(out, (uint8_t)(position->phase | (has_store_id ? HAS_STORE_ID : 0)));
    sr_buf_append_u64(out, view->store->options.cluster_id);
    sr_buf_append_u64(out, (uint64_t)view->state.revision);
    sr_buf_append_u64(out, view->state.timeline.commit_ms);
    sr_buf_append_u64(out, (uint64_t)position->revision);
    sr_buf_append_u32(out, position->sub);
    if (has_store_id) {
        sr_buf_append_u64(out, store_id_of(view->store));
        sr_buf_append_u64(out, view->state.term);
    }
    sr_buf_append(out, position->next_key.data, position->next_key.size);
    sr_put_u32(out->data, checksum_of(request, sr_buf_bytes(out)));
}

/* What the takeovers since a revision have kept of the history before them. */
struct fork {
    int64_t revision;   /* the last one that all of them have kept; 0: there was no takeover */
    uint64_t last_term; /* of the first of them, as in RevisionGap */
};

static struct fork fork_after(const struct sr_view *view, int64_t revision)
{
    struct fork fork = {0};
    /* The timeline has the newest gap first, so this ends at the first takeover after @revision. */
    struct sr_gap first = {0};
    const struct sr_gap *gaps = view->state.timeline.gaps;
    for (size_t i = 0; i < SR_GAPS_MAX && gaps[i].until > revision; i++) {
        first = gaps[i];
    }
    fork.revision = first.after;
    /* The policy has the terms, and the gaps that the timeline has dropped. A restore that stops
     * within an archive can also have a gap from there that lies within its own. */
    SR_AUTO(sr_retention_close) struct sr_retention retention = sr_view_retention(view);
    for (size_t i = 0; retention.policy != NULL && i < retention.policy->n_gaps; i++) {
        const Strongroom__V1__RevisionGap *gap = retention.policy->gaps[i];
        if (gap->until > revision && gap->until <= first.until) {
            first.until = gap->until;
            fork.last_term = gap->last_term;
            fork.revision = gap->after < fork.revision ? gap->after : fork.revision;
        }
    }
    return fork;
}

/* Whether the takeovers since @origin have kept its revision, and with the same writes. */
static bool is_kept(const struct sr_view *view, const struct origin *origin)
{
    /* A takeover skips all revisions that its predecessor may have issued after the fork, and those
     * of earlier siblings. So a revision that it lacks is in a gap. */
    struct fork fork = fork_after(view, origin->revision);
    if (origin->revision > fork.revision) {
        return false;
    }
    /* By Raft's guarantees, a log agrees with all that was committed up to its last term. A later
     * leader may have replaced its end, so a position from then needs proof. */
    return fork.last_term == 0 || origin->term <= fork.last_term ||
           sr_history_has(view->store, origin->revision, origin->commit_ms);
}

/* Whether the cluster of @view is that of @origin, or has taken over its revision. */
static bool descends_from(const struct sr_view *view, const struct origin *origin)
{
    const struct sr_timeline *timeline = &view->state.timeline;
    bool is_same_cluster = origin->cluster_id == view->store->options.cluster_id;
    if (origin->revision >= sr_timeline_restored_at(timeline)) {
        return is_same_cluster;
    }
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(view->store);
    return (is_same_cluster || origin->store_id == store_id_of(view->store)) &&
           membership->rehearsal == NULL && is_kept(view, origin);
}

/* Whether the history of @view has all that the cluster of @origin had at that moment. */
static bool has_history(const struct sr_view *view, const struct origin *origin)
{
    /* A cluster whose disks were all rolled back keeps its ID, and reuses revisions. The read is
     * linearizable, so a revision beyond the view's does not merely mean that this node lags. */
    return descends_from(view, origin) && origin->revision <= sr_view_revision(view) &&
           !sr_history_lacks(view->store, origin->revision, origin->commit_ms);
}

static enum sr_api_error unpack(const Strongroom__V1__ChangesRequest *request, struct sr_view *view,
                                struct sr_feed_position *ret)
{
    struct sr_reader reader = sr_reader_of(request->position.data, request->position.len);
    uint32_t checksum = sr_read_u32(&reader);
    uint8_t flagged_phase = sr_read_u8(&reader);
    int phase = flagged_phase & ~HAS_STORE_ID;
    struct origin origin = {.cluster_id = sr_read_u64(&reader)};
    origin.revision = (int64_t)sr_read_u64(&reader);
    origin.commit_ms = sr_read_u64(&reader);
    ret->revision = (int64_t)sr_read_u64(&reader);
    ret->sub = sr_read_u32(&reader);
    if ((flagged_phase & HAS_STORE_ID) != 0) {
        origin.store_id = sr_read_u64(&reader);
        origin.term = sr_read_u64(&reader);
    }
    struct sr_bytes key = sr_read_bytes(&reader, sr_reader_left(&reader));
    if (reader.failed || checksum != checksum_of(request, sr_bytes_from(request->position)) ||
        phase < SR_FEED_START || phase > SR_FEED_RESTORE || ret->revision < 1 ||
        ret->revision - (phase == SR_FEED_EVENTS) > origin.revision ||
        (key.size == 0) != (phase == SR_FEED_EVENTS)) {
        return SR_API_POSITION_INVALID;
    }
    ret->phase = (enum sr_feed_phase)phase;
    sr_buf_append(&ret->next_key, key.data, key.size);
    return has_history(view, &origin) ? SR_API_NONE : SR_API_POSITION_REPLACED;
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
    /* A bare revision does not show when its export was read. That may have omitted a subject that
     * was hidden only in the lost history, and for which no marker follows. */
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

int64_t sr_feed_fork_revision(const Strongroom__V1__ChangesRequest *request,
                              const struct sr_view *view)
{
    int64_t seen = request->after_revision;
    if (request->position.len > 0) {
        struct sr_reader reader = sr_reader_of(request->position.data, request->position.len);
        (void)sr_read_bytes(&reader, ISSUED_OFFSET);
        seen = (int64_t)sr_read_u64(&reader);
    }
    return fork_after(view, seen).revision;
}

void sr_feed_position_close(struct sr_feed_position *position)
{
    sr_buf_wipe(&position->next_key);
}
