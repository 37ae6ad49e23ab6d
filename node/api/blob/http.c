/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves a plain HTTP transfer with the calls that a client library would make, one at a time:
 *
 * - PUT: Blob.Create, Blob.Write for each chunk, and KV.Txn. Blob.Abort if that publishes nothing.
 * - GET: Blob.Read for the size, and then for each chunk at that version.
 * - DELETE: KV.Txn.
 */
#include "base/base64.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/secret.h"
#include "node/api/blob/blob.h"
#include "node/api/core/subrequest.h"
#include "proto/blob.h"
#include "proto/blob.pb-c.h"
#include "proto/command.h"
#include "proto/message.h"
#include "proto/subject.h"
#include "storage/encryption/aead.h"
#include "storage/encryption/evp.h"

/* A subrequest that fails with UNAVAILABLE, as in an election, is retried this often and long. */
#define RETRY_PAUSE_MS 100
#define RETRY_MS_MAX   20000

struct transfer {
    struct api_subrequest subrequest;
    struct sr_buf key;
    struct sr_buf data;   /* to write or to send */
    int64_t offset;       /* of that data */
    int64_t end;          /* of a download */
    int64_t revision;     /* of a download, or of the upload's creation */
    bool has_begun;       /* the upload exists, or the download is described */
    bool is_complete;     /* the transaction has been sent */
    bool outcome_unknown; /* one of its attempts had an unknown outcome */
    uint8_t upload[SR_BLOB_UPLOAD_BYTES];
    uint8_t request_id[SR_REQUEST_ID_BYTES];
    /* A hash chain of the request, if it has an ID. A retry has another upload, but this tag. */
    uint8_t tag[2 * SR_DIGEST_BYTES];
    bool has_sent; /* a subrequest, whose result is not handled yet */
    uint64_t first_failure_ms;
    uint64_t retry_ms;
};

static struct transfer *transfer_of(struct api_subrequest *subrequest)
{
    return sr_container(subrequest, struct transfer, subrequest);
}

static void send_request(struct transfer *transfer, enum sr_method_id method,
                         const ProtobufCMessage *request)
{
    transfer->has_sent = true;
    transfer->subrequest.wants_tick = false;
    api_subrequest_send(&transfer->subrequest, method, request, transfer->subrequest.step);
}

/* ---- Uploads ---- */

static void send_upload(struct transfer *transfer, enum sr_method_id method)
{
    Strongroom__V1__BlobUploadRequest request = STRONGROOM__V1__BLOB_UPLOAD_REQUEST__INIT;
    request.key = sr_binary_from(sr_buf_bytes(&transfer->key));
    request.upload = (ProtobufCBinaryData){sizeof(transfer->upload), transfer->upload};
    request.offset = transfer->data.size > 0 ? transfer->offset : 0;
    request.data = sr_binary_from(sr_buf_bytes(&transfer->data));
    send_request(transfer, method, &request.base);
}

static void send_create(struct transfer *transfer, const struct sr_http *http)
{
    SR_AUTO(sr_buf_close) struct sr_buf media_type = {0};
    sr_buf_append(&media_type, http->media_type.data, http->media_type.size);
    sr_buf_append_u8(&media_type, 0);
    Strongroom__V1__BlobUploadRequest request = STRONGROOM__V1__BLOB_UPLOAD_REQUEST__INIT;
    request.key = sr_binary_from(sr_buf_bytes(&transfer->key));
    request.size = http->size;
    request.media_type = (char *)media_type.data;
    send_request(transfer, SR_METHOD_BLOB_CREATE, &request.base);
}

static void abort_upload(struct api_subrequest *subrequest)
{
    api_subrequest_cancel(subrequest);
    sr_buf_close(&transfer_of(subrequest)->data);
    subrequest->run_to_completion = true;
    subrequest->step = api_subrequest_free;
    send_upload(transfer_of(subrequest), SR_METHOD_BLOB_ABORT);
}

static void add_to_tag(struct transfer *transfer, const struct sr_call *call, struct sr_bytes data)
{
    if (call->has_request_id) {
        sr_check(
            sr_digest_of(data, transfer->tag + SR_DIGEST_BYTES) &&
            sr_digest_of((struct sr_bytes){transfer->tag, sizeof(transfer->tag)}, transfer->tag));
    }
}

/* The compares of a transaction, and the memory that they point to. */
struct conditions {
    Etcdserverpb__Compare compares[2];
    size_t count;
    struct sr_buf bounds[2];
};

static void conditions_close(struct conditions *conditions)
{
    sr_buf_close(&conditions->bounds[0]);
    sr_buf_close(&conditions->bounds[1]);
}

/* Requires a value between the two bounds, exclusively. */
static void require_bounds(struct conditions *conditions)
{
    conditions->count = 2;
    for (size_t i = 0; i < conditions->count; i++) {
        Etcdserverpb__Compare *compare = &conditions->compares[i];
        compare->result = i == 0 ? ETCDSERVERPB__COMPARE__COMPARE_RESULT__GREATER
                                 : ETCDSERVERPB__COMPARE__COMPARE_RESULT__LESS;
        compare->target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE;
        compare->target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_VALUE;
        compare->value = sr_binary_from(sr_buf_bytes(&conditions->bounds[i]));
    }
}

static void set_conditions(struct conditions *conditions, const struct sr_http *http)
{
    Etcdserverpb__Compare compare = ETCDSERVERPB__COMPARE__INIT; /* the version equals 0 */
    compare.key = sr_binary_from(sr_buf_bytes(&http->key));
    conditions->compares[0] = conditions->compares[1] = compare;
    conditions->count = http->condition != SR_HTTP_ALWAYS;
    if (http->condition == SR_HTTP_IF_PRESENT) {
        conditions->compares[0].result = ETCDSERVERPB__COMPARE__COMPARE_RESULT__GREATER;
    } else if (http->condition == SR_HTTP_IF_EQUAL) {
        /* An ETag lacks the media type, which may follow the digest after a space, and a compare
         * cannot test for a prefix. But only the descriptors with a digest that ends in "b", for
         * example, sort between those that end in "a~" and "b!". */
        struct sr_buf *lower = &conditions->bounds[0];
        sr_buf_append_text(lower, http->descriptor);
        sr_check(lower->data != NULL); /* a descriptor is never empty */
        lower->data[lower->size - 1]--;
        sr_buf_append_u8(lower, '~');
        sr_buf_append_text(&conditions->bounds[1], http->descriptor);
        sr_buf_append_u8(&conditions->bounds[1], '!');
        require_bounds(conditions);
    }
}

/* Sends a transaction that executes @op if the record meets the condition of @http. */
static void send_txn(struct transfer *transfer, const struct sr_http *http,
                     Etcdserverpb__RequestOp *op)
{
    SR_AUTO(conditions_close) struct conditions conditions = {0};
    set_conditions(&conditions, http);
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    txn.compare = (Etcdserverpb__Compare *[]){&conditions.compares[0], &conditions.compares[1]};
    txn.n_compare = conditions.count;
    txn.success = &op;
    txn.n_success = 1;
    transfer->is_complete = true;
    /* A shutdown fails the call without waiting for the result, which can still be a success. */
    transfer->subrequest.stream.call->may_have_applied = true;
    transfer->subrequest.request_id = transfer->request_id;
    transfer->subrequest.request_tag = transfer->tag;
    send_request(transfer, SR_METHOD_KV_TXN, &txn.base);
}

static void publish(struct transfer *transfer, const struct sr_http *http)
{
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__BlobSource source = ETCDSERVERPB__BLOB_SOURCE__INIT;
    source.upload = (ProtobufCBinaryData){sizeof(transfer->upload), transfer->upload};
    source.size = transfer->offset;
    put.key = sr_binary_from(sr_buf_bytes(&transfer->key));
    put.blob = &source;
    Etcdserverpb__RequestOp op = SR_ONEOF(Etcdserverpb__RequestOp, ETCDSERVERPB__REQUEST_OP,
                                          request, REQUEST_REQUEST_PUT, request_put, &put);
    send_txn(transfer, http, &op);
}

static void continue_upload(struct transfer *transfer, struct sr_call *call)
{
    if (!transfer->has_begun) {
        send_create(transfer, call->http);
    } else if (!sr_call_reserve(call, 2 * SR_BLOB_CHUNK_BYTES)) { /* the data and its request */
        return;
    } else if (transfer->data.size == 0 && !call->http->receive(call, &transfer->data)) {
        (void)sr_call_reserve(call, 0);
    } else if (transfer->data.size > 0) {
        send_upload(transfer, SR_METHOD_BLOB_WRITE);
    } else {
        sr_buf_close(&transfer->data);
        publish(transfer, call->http);
    }
}

static void on_published(struct transfer *transfer, struct sr_call *call)
{
    struct api_subrequest *subrequest = &transfer->subrequest;
    SR_AUTO_PTR(sr_message_free)
    Etcdserverpb__TxnResponse *response =
        api_subrequest_response(subrequest, &etcdserverpb__txn_response__descriptor);
    if (response != NULL && response->succeeded) {
        const Etcdserverpb__PutResponse put = ETCDSERVERPB__PUT_RESPONSE__INIT;
        bool is_replay = response->header->revision < transfer->revision;
        api_subrequest_reply(subrequest, response->header->revision, &put.base);
        subrequest->on_client_gone = is_replay ? abort_upload : NULL;
    } else if (response != NULL) {
        call->http->is_unmet = true;
        api_subrequest_fail_api(subrequest, SR_API_BLOB_CONDITION);
    }
}

static void on_uploaded(struct transfer *transfer)
{
    SR_AUTO_PTR(sr_message_free)
    Strongroom__V1__BlobUploadResponse *response = api_subrequest_response(
        &transfer->subrequest, &strongroom__v1__blob_upload_response__descriptor);
    if (response != NULL && !transfer->has_begun) {
        transfer->revision = response->header->revision;
        memcpy(transfer->upload, response->upload.data, sizeof(transfer->upload));
        transfer->has_begun = true;
        transfer->subrequest.on_client_gone = abort_upload;
    }
    transfer->offset += (int64_t)transfer->data.size;
    sr_buf_close(&transfer->data);
}

/* ---- Deletes ---- */

static void send_delete(struct transfer *transfer, const struct sr_http *http)
{
    Etcdserverpb__DeleteRangeRequest request = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    request.key = sr_binary_from(sr_buf_bytes(&transfer->key));
    Etcdserverpb__RequestOp op =
        SR_ONEOF(Etcdserverpb__RequestOp, ETCDSERVERPB__REQUEST_OP, request,
                 REQUEST_REQUEST_DELETE_RANGE, request_delete_range, &request);
    send_txn(transfer, http, &op);
}

static void on_deleted(struct transfer *transfer, struct sr_call *call)
{
    struct api_subrequest *subrequest = &transfer->subrequest;
    SR_AUTO_PTR(sr_message_free)
    Etcdserverpb__TxnResponse *response =
        api_subrequest_response(subrequest, &etcdserverpb__txn_response__descriptor);
    if (response == NULL) {
        return;
    }
    const Etcdserverpb__ResponseOp *op = response->n_responses > 0 ? response->responses[0] : NULL;
    if (!response->succeeded) {
        call->http->is_unmet = true;
        api_subrequest_fail_api(subrequest, SR_API_BLOB_CONDITION);
    } else if (op != NULL &&
               op->response_case == ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_DELETE_RANGE &&
               op->response_delete_range->deleted == 0) {
        api_subrequest_fail_api(subrequest, SR_API_BLOB_NOT_FOUND);
    } else {
        /* This is the declared response of all transfers. */
        const Etcdserverpb__PutResponse empty = ETCDSERVERPB__PUT_RESPONSE__INIT;
        api_subrequest_reply(subrequest, response->header->revision, &empty.base);
    }
}

/* ---- Downloads ---- */

static void continue_download(struct transfer *transfer, struct sr_call *call)
{
    int64_t size = (int64_t)transfer->data.size;
    if (size > 0 && !sr_call_send(call, &transfer->data)) {
        return;
    }
    sr_buf_close(&transfer->data);
    transfer->offset += size;
    if (transfer->has_begun && transfer->offset == transfer->end) {
        api_stream_end(transfer->subrequest.api, &transfer->subrequest.stream);
    } else if (sr_call_has_space(call)) {
        Strongroom__V1__BlobReadRequest request = STRONGROOM__V1__BLOB_READ_REQUEST__INIT;
        request.key = sr_binary_from(sr_buf_bytes(&transfer->key));
        request.revision = transfer->revision;
        request.offset = transfer->offset;
        request.limit = transfer->end - transfer->offset;
        send_request(transfer, SR_METHOD_BLOB_READ, &request.base);
    }
}

static void on_read(struct transfer *transfer, struct sr_call *call)
{
    SR_AUTO_PTR(sr_message_free)
    Strongroom__V1__BlobReadResponse *response = api_subrequest_response(
        &transfer->subrequest, &strongroom__v1__blob_read_response__descriptor);
    if (response != NULL && transfer->has_begun) {
        sr_buf_append(&transfer->data, response->data.data, response->data.len);
    } else if (response != NULL) {
        call->http->describe(call, response->size, response->digest.data, response->media_type);
        transfer->has_begun = true;
        transfer->revision = response->mod_revision;
        transfer->offset = call->http->offset;
        transfer->end = call->http->offset + call->http->length;
    }
}

/* ---- Steps ---- */

static void handle_result(struct transfer *transfer, struct sr_call *call, uint64_t now_ms)
{
    struct api_subrequest *subrequest = &transfer->subrequest;
    uint64_t since_ms = transfer->first_failure_ms != 0 ? transfer->first_failure_ms : now_ms;
    transfer->first_failure_ms = 0;
    if (transfer->is_complete) {
        /* For the client, all attempts of the transaction are one. */
        transfer->outcome_unknown |= subrequest->failure.outcome == SR_OUTCOME_UNKNOWN;
        call->may_have_applied = transfer->outcome_unknown;
        call->is_settled = subrequest->failure.code == SR_GRPC_OK;
    }
    if (subrequest->failure.code == SR_GRPC_UNAVAILABLE && transfer->has_begun &&
        now_ms < since_ms + RETRY_MS_MAX) {
        transfer->first_failure_ms = since_ms;
        transfer->retry_ms = now_ms + RETRY_PAUSE_MS;
    } else if (subrequest->failure.code != SR_GRPC_OK) {
        api_subrequest_forward_error(subrequest);
    } else if (call->http->kind == SR_HTTP_DELETION) {
        on_deleted(transfer, call);
    } else if (transfer->is_complete) {
        on_published(transfer, call);
    } else if (call->http->kind == SR_HTTP_UPLOAD) {
        add_to_tag(transfer, call, sr_buf_bytes(&transfer->data));
        on_uploaded(transfer);
    } else {
        on_read(transfer, call);
    }
    sr_buf_close(&subrequest->request);
    sr_buf_close(&subrequest->response);
}

static void step(struct api_subrequest *subrequest)
{
    struct transfer *transfer = transfer_of(subrequest);
    struct sr_call *call = subrequest->stream.call;
    uint64_t now_ms = sr_clock_monotonic_ms();
    if (subrequest->in_flight) {
        return;
    }
    subrequest->wants_tick = true;
    if (SR_TAKE(transfer->has_sent)) {
        handle_result(transfer, call, now_ms);
    }
    if (!subrequest->has_client || now_ms < transfer->retry_ms) {
        return;
    }
    if (call->http->kind == SR_HTTP_UPLOAD) {
        continue_upload(transfer, call);
    } else if (call->http->kind == SR_HTTP_DELETION) {
        send_delete(transfer, call->http);
    } else {
        continue_download(transfer, call);
    }
}

static void close_transfer(struct api_subrequest *subrequest)
{
    struct transfer *transfer = transfer_of(subrequest);
    sr_buf_wipe(&transfer->key);
    sr_buf_close(&transfer->data);
    sr_secret_wipe(transfer->upload, sizeof(transfer->upload));
}

static bool has_subject(const struct sr_policy *policy, struct sr_bytes key)
{
    for (unsigned i = 0; i < policy->erasure.subjects_count; i++) {
        if (sr_subject_size(policy->erasure.subjects[i], key) > 0) {
            return true;
        }
    }
    return false;
}

/* Whether @key is that of a subject, but has a leading slash, or is in base64 as the rest of the
 * JSON API requires. Such a blob would survive the erasure of its person. */
static bool misses_its_subject(const struct sr_policy *policy, struct sr_bytes key)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf decoded = {0};
    if (key.size == 0 || has_subject(policy, key)) {
        return false;
    }
    return key.data[0] == '/'
               ? has_subject(policy, (struct sr_bytes){key.data + 1, key.size - 1})
               : sr_base64_decode(key, &decoded) && has_subject(policy, sr_buf_bytes(&decoded));
}

void api_blob_http(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    (void)message;
    if (call->http == NULL) {
        sr_call_fail_api(call, SR_API_HTTP_ONLY);
        return;
    }
    if (call->http->kind == SR_HTTP_UPLOAD &&
        misses_its_subject(api_policy(api), sr_buf_bytes(&call->http->key))) {
        sr_call_fail(call, SR_API_TRANSFER_INVALID,
                     "strongroom: the key is outside its subject: write it in the URL without "
                     "base64 or a leading slash");
        return;
    }
    struct transfer *transfer = sr_zalloc(sizeof(*transfer));
    sr_buf_append(&transfer->key, call->http->key.data, call->http->key.size);
    if (call->has_request_id) {
        memcpy(transfer->request_id, call->request_id, sizeof(transfer->request_id));
    } else {
        sr_random_bytes(transfer->request_id, sizeof(transfer->request_id));
    }
    transfer->tag[0] = (uint8_t)call->http->condition;
    transfer->tag[1] = (uint8_t)call->http->kind;
    add_to_tag(transfer, call, call->http->media_type);
    add_to_tag(transfer, call, sr_bytes_of(call->http->descriptor));
    add_to_tag(transfer, call, sr_buf_bytes(&transfer->key));
    transfer->revision = call->http->revision;
    transfer->subrequest.is_transfer = true;
    transfer->subrequest.close = close_transfer;
    api_subrequest_start(api, &transfer->subrequest, call, step);
}
