/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads a range as a stream. The first page fixes the revision. The rest uses RangeStream if the
 * server supports it, because for each Range page the server counts all remaining keys. Strongroom
 * limits both kinds of message by bytes.
 *
 * Invariants:
 * 1. `next_page` always requests exactly the records that were not delivered, at that revision. So
 *    the range can resume at any node, without a gap or a duplicate.
 * 2. `left` counts those records, starting from the count of the first page. If the server
 *    disagrees, the range fails instead of passing for a complete snapshot.
 */
#include "client/lib/api/stream.h"

#include <string.h>

#include "proto/api_error.h"

#define PAGE_RECORDS 128 /* this many maximum-size values fit in a response of etcd */

struct range {
    struct strongroom_stream stream;
    struct operation next_page; /* the request for the next page */
    size_t key_capacity;        /* of the bound that advances */
    bool is_descending;
    int64_t left; /* records */
    bool has_started;
    bool may_stream;
    bool is_streaming; /* the messages are those of RangeStream */
};

static enum sr_method_id method_of(const struct range *range)
{
    return range->is_streaming ? SR_METHOD_KV_RANGE_STREAM : SR_METHOD_KV_RANGE;
}

static void request_next_page(struct strongroom_stream *stream, struct call *rpc)
{
    struct range *range = (struct range *)stream;
    Etcdserverpb__RangeRequest request = range->next_page.get;
    unsigned traits = (request.serializable ? CALL_REPEATABLE | CALL_STALE : CALL_READ) |
                      CALL_STREAM | CALL_LONG | CALL_PAGED |
                      (request.revision > 0 ? CALL_RETAINED : 0);
    range->is_streaming = range->has_started && range->may_stream;
    request.limit = range->is_streaming ? 0 : request.limit;
    call_send(rpc, method_of(range), traits, &request.base, stream_on_end);
}

/* Makes the next page start at @last followed by a zero byte or, if descending, end at @last. */
static bool advance_past(struct range *range, struct call *reader, ProtobufCBinaryData last)
{
    ProtobufCBinaryData *key =
        range->is_descending ? &range->next_page.get.range_end : &range->next_page.get.key;
    /* An arena frees nothing, so a buffer for each page would grow with the range. */
    if (last.len >= range->key_capacity) {
        uint8_t *buffer = call_alloc(reader, &range->stream.arena, 2 * last.len + 1);
        if (buffer == NULL) {
            return false;
        }
        key->data = buffer;
        range->key_capacity = 2 * last.len + 1;
    }
    memcpy(key->data, bytes_of(last).data, last.len);
    key->data[last.len] = 0;
    key->len = last.len + !range->is_descending;
    return true;
}

static bool deliver_page(struct range *range, struct call *reader,
                         const Etcdserverpb__RangeResponse *page)
{
    struct strongroom_result *result = &reader->result;
    if (page->n_kvs > 0) {
        result->records = kv_records(reader, page->kvs, page->n_kvs);
        if (result->records == NULL ||
            !advance_past(range, reader, page->kvs[page->n_kvs - 1]->key)) {
            return false;
        }
        result->record_count = page->n_kvs;
        range->left -= (int64_t)page->n_kvs;
        range->stream.idle_rpcs = 0;
        call_finish(reader);
    }
    result->more = range->is_streaming ? range->left > 0 : page->more;
    if (!result->more) {
        range->stream.end_revision = result->revision;
        stream_end(&range->stream, STRONGROOM_END, "the range has no more records");
    }
    return true;
}

static bool on_page(struct strongroom_stream *stream, struct call *reader, struct sr_bytes packed)
{
    struct range *range = (struct range *)stream;
    if (!call_unpack(reader, sr_method(method_of(range))->response, packed)) {
        return false;
    }
    const Etcdserverpb__RangeResponse *page =
        range->is_streaming
            ? ((Etcdserverpb__RangeStreamResponse *)reader->response)->range_response
            : reader->response;
    if (page == NULL) {
        return true;
    }
    if (!range->has_started) {
        range->has_started = true;
        range->left = page->count > 0 ? page->count : 0;
        if (range->next_page.get.revision == 0) {
            range->next_page.get.revision = kv_revision(reader, page->header);
        }
    }
    reader->result.revision = range->next_page.get.revision;
    /* The call that opens the range gets only the revision and the count. The page stays in the
     * input for the first strongroom_next. */
    if (reader->is_opening) {
        reader->result.count = range->left;
        call_finish(reader);
        return false;
    }
    /* Only an erasure changes the number of records at a revision. */
    if (range->is_streaming ? (int64_t)page->n_kvs > range->left : page->count != range->left) {
        stream_end(stream, STRONGROOM_REJECTED, sr_api_error_text(SR_API_READ_ERASED));
        server_error_set(&stream->error, SR_API_READ_ERASED);
        return true;
    }
    return deliver_page(range, reader, page);
}

static bool range_should_resume(struct strongroom_stream *stream, const struct call *rpc)
{
    struct range *range = (struct range *)stream;
    /* The server lacks RangeStream, or has closed it before the last record. Pages always work. */
    if (range->is_streaming &&
        (call_is_ok(rpc) || rpc->result.grpc_code == SR_GRPC_UNIMPLEMENTED)) {
        range->may_stream = false;
        return true;
    }
    /* A stale read may have failed over to a lagging node. */
    return call_is_ok(rpc) || rpc->is_broken ||
           (range->has_started && rpc->error.known == SR_API_FUTURE_REVISION);
}

static struct strongroom_stream *range_new(struct call *call, struct strongroom_bytes key,
                                           const struct strongroom_options *options)
{
    static const struct stream_kind kind = {sizeof(struct range), request_next_page, on_page,
                                            range_should_resume};
    if ((options->flags & STRONGROOM_COUNT_ONLY) != 0) {
        call_fail(call, STRONGROOM_INVALID, "option COUNT_ONLY applies only to strongroom_get");
        return NULL;
    }
    struct key_range keys;
    struct range *range = stream_new(call, &kind);
    if (range == NULL || !kv_keys(call, &range->stream.arena, key, options, &keys)) {
        stream_free((struct strongroom_stream *)range);
        return NULL;
    }
    operation_get(&range->next_page, keys, options);
    range->is_descending = (options->flags & STRONGROOM_DESCENDING) != 0;
    /* A limit is the size of the pages that the application wants. */
    range->may_stream = options->limit == 0 && !range->is_descending;
    range->next_page.get.limit = options->limit == 0 ? PAGE_RECORDS : options->limit;
    return &range->stream;
}

enum strongroom_code strongroom_range(struct strongroom *client, struct strongroom_bytes key,
                                      struct strongroom_stream **ret_stream,
                                      const struct strongroom_options *options,
                                      const struct strongroom_result **ret)
{
    return stream_open(client, range_new, key, ret_stream, options, ret);
}
