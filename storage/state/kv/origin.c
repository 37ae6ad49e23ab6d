/* SPDX-License-Identifier: Apache-2.0
 *
 * Retention counts from the time of an origin, so an old one can make a person due for erasure at
 * once. That is right for someone whose records really are that old. It must not be possible for a
 * current patient, whose records an importer could otherwise overwrite with old times.
 *
 * So an origin must be later than the last write of its key. The last write of a subject is the
 * latest of those of its keys, and therefore never moves back. The rule also keeps the history of
 * a key in order, and keeps a repeated import from adding a version twice.
 */
#include "storage/state/kv/origin.h"

#include "proto/message.h"
#include "proto/rejection.h"
#include "storage/mvcc/history/retention.h"
#include "storage/state/core/cost.h"

/* Sets @ret_ms to the last write of @key as erasure/due.c counts it, or to 0 if there is none. */
static int find_last_write(struct sr_view *view, struct sr_bytes key, uint64_t *ret_ms,
                           struct sr_err *err)
{
    struct sr_version newest;
    int status = sr_view_get_any(view, key, INT64_MAX, &newest, err);
    bool is_deleted = status == SR_OK && newest.tombstone;
    /* A compacted deletion must not count, because other members may have removed it already. */
    status = is_deleted ? sr_view_check_retained(view, key, &newest, err) : status;
    *ret_ms = status == SR_OK ? sr_version_written_ms(&newest) : 0;
    return status == SR_NOT_FOUND ? SR_OK : status;
}

int sr_origin_check(struct sr_change *change, const Etcdserverpb__PutRequest *put,
                    struct sr_err *err)
{
    const Etcdserverpb__Origin *origin = put->origin;
    if (origin == NULL) {
        return SR_OK;
    }
    /* A future time would let the next ordinary write shorten the retention. */
    if (origin->time_ms > change->store->entry_time_ms) {
        return sr_reject(err, SR_API_ORIGIN_INVALID);
    }
    struct sr_bytes key = sr_bytes_from(put->key);
    size_t text_bytes =
        strlen(origin->author) + strlen(origin->on_behalf_of) + strlen(origin->purpose);
    sr_work_spend(&change->cost->work, sr_key_weight(key) + text_bytes / SR_COST_UNIT_BYTES);
    uint64_t last_write_ms = 0;
    SR_TRY(find_last_write(change->view, key, &last_write_ms, err));
    return origin->time_ms > last_write_ms ? SR_OK : sr_reject(err, SR_API_ORIGIN_OUTDATED);
}

struct sr_bytes sr_origin_author(const struct sr_change *change,
                                 const Etcdserverpb__PutRequest *put,
                                 uint8_t out[SR_VERSION_AUTHOR_BYTES_MAX])
{
    if (put->origin == NULL) {
        return change->author;
    }
    struct sr_version_author author = sr_version_author_unpack(change->author);
    author.origin_name = sr_bytes_of(put->origin->author);
    author.origin_on_behalf_of = sr_bytes_of(put->origin->on_behalf_of);
    author.origin_purpose = sr_bytes_of(put->origin->purpose);
    return sr_version_author_pack(&author, out);
}
