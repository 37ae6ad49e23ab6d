/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the steps that both readers perform for each chunk: fill it through short-lived views,
 * add it to the stream's hash, advance the position, and extend the pin that holds off compaction.
 */
#include "storage/snapshot/stream_reader.h"

#include <string.h>

#include "storage/snapshot/format.h"
#include "storage/snapshot/requests.h"

int sr_stream_reader_open(struct sr_stream_reader *stream, const struct sr_stream_type *type,
                          struct sr_store *store, struct sr_err *err)
{
    *stream = (struct sr_stream_reader){.type = type, .store = store};
    SR_TRY(sr_pin_begin(store, &stream->pin, err));
    stream->is_pinned = true;
    return SR_OK;
}

void sr_stream_reader_close(struct sr_stream_reader *stream)
{
    if (stream->is_pinned) {
        sr_pin_end(stream->store, &stream->pin);
    }
    sr_buf_wipe(&stream->chunk);
}

int sr_stream_check_pin(const struct sr_stream_reader *stream, struct sr_err *err)
{
    if (sr_pin_is_expired(stream->store, &stream->pin)) {
        return sr_err_set(err, SR_REJECTED,
                          "read canceled because it blocked compaction for too long or the disk "
                          "is full; restart it");
    }
    return SR_OK;
}

static int fill_from_one_view(struct sr_stream_reader *stream, struct sr_snapshot_position *after,
                              struct sr_err *err)
{
    SR_AUTO_PTR(sr_view_close) struct sr_view *view = NULL;
    SR_TRY(sr_view_open(stream->store, &view, err));
    /* The check follows the opening of the view. In the other order, the pin could expire in
     * between, and the view could silently lack versions that compaction has removed. */
    SR_TRY(sr_stream_check_pin(stream, err));
    return stream->type->fill_batch(stream, view, after, err);
}

int sr_stream_fill_from_views(struct sr_stream_reader *stream, struct sr_snapshot_position *after,
                              struct sr_err *err)
{
    int status;
    do {
        status = fill_from_one_view(stream, after, err);
    } while (status == SR_AGAIN);
    return status;
}

int sr_stream_fill_requests(struct sr_stream_reader *stream, struct sr_view *view, uint64_t end,
                            struct sr_snapshot_position *after, struct sr_err *err)
{
    uint64_t first = after->request;
    sr_buf_append_u8(&stream->chunk, SR_SNAPSHOT_REQUESTS);
    SR_TRY(
        sr_snapshot_requests_add(stream->store, view, &after->request, end, &stream->chunk, err));
    after->requests += after->request - first;
    return SR_OK;
}

static int read_chunk(struct sr_stream_reader *stream, struct sr_snapshot_position *after,
                      struct sr_err *err)
{
    SR_TRY(stream->type->fill_chunk(stream, after, err));
    return sr_snapshot_content_add(after->content, after->chunk, sr_buf_bytes(&stream->chunk), err);
}

int sr_stream_reader_next(struct sr_stream_reader *stream, struct sr_snapshot_chunk *ret,
                          struct sr_err *err)
{
    struct sr_snapshot_position after = stream->position;
    struct sr_err local = {0}; /* the store needs the error even if @err is NULL */

    if (read_chunk(stream, &after, &local) != SR_OK) {
        (void)sr_err_prefix(&local, "read %s: chunk %llu", stream->type->name,
                            (unsigned long long)after.chunk);
        if (err != NULL) {
            *err = local;
        }
        /* An expired pin or missing history does not mean that the database is faulty, but an
         * I/O or authentication error fails the entire store. */
        return local.status == SR_REJECTED ? SR_REJECTED : sr_store_fail(stream->store, &local);
    }
    ret->data = sr_buf_bytes(&stream->chunk);
    ret->number = after.chunk;
    memcpy(ret->content, after.content, sizeof(ret->content));
    after.chunk++;
    after.bytes += ret->data.size;
    stream->position = after;
    sr_pin_extend(stream->store, &stream->pin, ret->data.size);
    return SR_OK;
}
