/* SPDX-License-Identifier: Apache-2.0
 *
 * Parses and validates request headers.
 *
 * Headers arrive one at a time and in any order, and the form of an error depends on them, because
 * it is either gRPC or JSON. So a parser never rejects anything. It only sets a flag, and
 * rpc_request_reject_headers reports the first problem once all headers are known.
 *
 * An invalid value of our own metadata is an error wherever ignoring it could do harm. For example,
 * a write with a malformed request ID would be applied again when it is retried.
 */
#include <string.h>
#include <strings.h>

#include "base/base64.h"
#include "base/secret.h"
#include "node/rpc/transfer.h"
#include "node/rpc/web.h"
#include "proto/attribution.h"

static bool is(struct sr_bytes bytes, const char *text)
{
    return sr_bytes_equal(bytes, sr_bytes_of(text));
}

static void copy_text(struct sr_buf *out, struct sr_bytes value)
{
    sr_buf_clear(out);
    sr_buf_append(out, value.data, value.size);
}

static void parse_method(struct rpc_call *call, struct sr_bytes value)
{
    call->malformed = call->malformed || call->has_method;
    static const char *const names[] = {[RPC_GET] = "GET",
                                        [RPC_HEAD] = "HEAD",
                                        [RPC_PUT] = "PUT",
                                        [RPC_DELETE] = "DELETE",
                                        [RPC_POST] = "POST"};
    call->has_method = true;
    for (enum rpc_method method = RPC_GET; method <= RPC_POST; method++) {
        call->method = is(value, names[method]) ? method : call->method;
    }
}

static void parse_path(struct rpc_call *call, struct sr_bytes value)
{
    call->malformed = call->malformed || call->has_path || value.size == 0;
    call->has_path = true;
    /* The path is used as a C string, and can reach logs and metrics. */
    for (size_t i = 0; i < value.size; i++) {
        if (value.data[i] <= ' ' || value.data[i] > '~') {
            call->malformed = true;
            return;
        }
    }
    copy_text(&call->path, value);
    sr_buf_append_u8(&call->path, 0);
    call->call.path = (const char *)call->path.data;
}

static void parse_content_type(struct rpc_call *call, struct sr_bytes value)
{
    copy_text(&call->content_type, value);
}

static void parse_encoding(struct rpc_call *call, struct sr_bytes value)
{
    copy_text(&call->encoding, value);
}

static void parse_timeout(struct rpc_call *call, struct sr_bytes value)
{
    if (!grpc_parse_timeout(value, &call->timeout_ns)) {
        call->timeout_malformed = true;
    }
}

/* A value that is not a number is treated as an unknown length. */
static void parse_content_length(struct rpc_call *call, struct sr_bytes value)
{
    size_t length = 0;
    bool is_number = value.size > 0 && value.size < 16;
    for (size_t i = 0; is_number && i < value.size; i++) {
        is_number = value.data[i] >= '0' && value.data[i] <= '9';
        length = length * 10 + (size_t)(value.data[i] - '0');
    }
    call->content_length = is_number ? length : SIZE_MAX;
}

static void parse_origin(struct rpc_call *call, struct sr_bytes value)
{
    (void)value;
    call->has_origin = true;
}

static void parse_has_leader(struct rpc_call *call, struct sr_bytes value)
{
    call->call.has_leader = is(value, "true");
}

static void parse_api_version(struct rpc_call *call, struct sr_bytes value)
{
    char text[8] = "";
    memcpy(text, value.data, value.size < sizeof(text) ? value.size : sizeof(text) - 1);
    call->call.has_api_3_6 = strverscmp(text, "3.6") >= 0;
}

/* etcd clients send the bare token; generic HTTP clients prefix it with "Bearer ". */
static const char *copy_token(struct sr_buf *out, struct sr_bytes value)
{
    static const char bearer[] = "Bearer ";
    size_t skipped = sizeof(bearer) - 1;
    if (value.size >= skipped && strncasecmp((const char *)value.data, bearer, skipped) == 0) {
        value = (struct sr_bytes){value.data + skipped, value.size - skipped};
    }
    sr_secret_wipe(out->data, out->size);
    sr_buf_clear(out);
    sr_buf_reserve(out, value.size + 1); /* growing later would leave a copy behind */
    sr_buf_append(out, value.data, value.size);
    sr_buf_append_u8(out, 0);
    return (const char *)out->data;
}

static void parse_end_user_token(struct rpc_call *call, struct sr_bytes value)
{
    call->attribution_malformed |= call->call.end_user_token != NULL; /* two end users */
    call->call.end_user_token = copy_token(&call->end_user_token, value);
}

static void parse_token(struct rpc_call *call, struct sr_bytes value)
{
    call->has_token = true;
    call->call.token = copy_token(&call->token, value);
}

static void parse_authorization(struct rpc_call *call, struct sr_bytes value)
{
    /* `token` takes precedence, in whichever order the two arrive. */
    if (!call->has_token) {
        call->call.token = copy_token(&call->token, value);
    }
}

static void parse_request_id(struct rpc_call *call, struct sr_bytes value)
{
    call->call.has_request_id = grpc_parse_request_id(value, call->call.request_id);
    call->request_id_malformed |= !call->call.has_request_id;
}

static void parse_request_tag(struct rpc_call *call, struct sr_bytes value)
{
    call->call.has_request_tag = grpc_parse_request_id(value, call->call.request_tag);
    call->request_id_malformed |= !call->call.has_request_tag;
}

static void parse_request_cancel(struct rpc_call *call, struct sr_bytes value)
{
    call->call.cancels_request = true;
    call->request_id_malformed |= !is(value, "true");
}

static uint64_t parse_number(struct rpc_call *call, struct sr_bytes value)
{
    uint64_t number = 0;
    call->number_malformed |= value.size == 0;
    for (size_t i = 0; i < value.size; i++) {
        unsigned digit = value.data[i] - (unsigned)'0';
        call->number_malformed |= digit > 9 || __builtin_mul_overflow(number, 10, &number) ||
                                  __builtin_add_overflow(number, digit, &number);
    }
    return number;
}

static void parse_cluster_id(struct rpc_call *call, struct sr_bytes value)
{
    call->call.cluster_id = parse_number(call, value);
}

static void parse_page_bytes(struct rpc_call *call, struct sr_bytes value)
{
    call->call.page_bytes = parse_number(call, value);
}

static void parse_retained(struct rpc_call *call, struct sr_bytes value)
{
    call->call.reads_retained = is(value, "true");
    call->has_ignored_metadata |= !call->call.reads_retained && !is(value, "false");
}

/* A misspelled value must not silently turn the checks off. */
static void parse_strict(struct rpc_call *call, struct sr_bytes value)
{
    call->call.is_strict = is(value, "true");
    call->strict_malformed |= !call->call.is_strict && !is(value, "false");
}

static bool attribute(struct rpc_call *call, enum sr_attribution_field field, struct sr_bytes value)
{
    bool is_valid = sr_attribution_add(&call->attribution, field, value);
    call->call.attribution = sr_buf_bytes(&call->attribution);
    return is_valid;
}

static void parse_on_behalf_of(struct rpc_call *call, struct sr_bytes value)
{
    call->attribution_malformed |= !attribute(call, SR_ON_BEHALF_OF, value);
}

static void parse_purpose(struct rpc_call *call, struct sr_bytes value)
{
    call->attribution_malformed |= !attribute(call, SR_PURPOSE, value);
}

static void parse_correlation_id(struct rpc_call *call, struct sr_bytes value)
{
    call->attribution_malformed |= !attribute(call, SR_CORRELATION_ID, value);
}

/* gRPC libraries send text that is not ASCII only in base64, under a name that ends with -bin. */
static void attribute_base64(struct rpc_call *call, enum sr_attribution_field field,
                             struct sr_bytes value)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    call->attribution_malformed |=
        !sr_base64_decode(value, &text) || !attribute(call, field, sr_buf_bytes(&text));
}

static void parse_on_behalf_of_bin(struct rpc_call *call, struct sr_bytes value)
{
    attribute_base64(call, SR_ON_BEHALF_OF, value);
}

static void parse_purpose_bin(struct rpc_call *call, struct sr_bytes value)
{
    attribute_base64(call, SR_PURPOSE, value);
}

static void parse_correlation_id_bin(struct rpc_call *call, struct sr_bytes value)
{
    attribute_base64(call, SR_CORRELATION_ID, value);
}

/* An invalid one is ignored, because tracing libraries add it (W3C Trace Context, 3.2.2). */
static void parse_traceparent(struct rpc_call *call, struct sr_bytes value)
{
    (void)attribute(call, SR_TRACEPARENT, value);
}

static const struct known_header {
    const char *name;
    void (*parse)(struct rpc_call *call, struct sr_bytes value);
    bool is_metadata; /* gRPC metadata rather than an HTTP header */
} known_headers[] = {
    {":path", parse_path, false},
    {":method", parse_method, false},
    {"content-type", parse_content_type, false},
    {"grpc-timeout", parse_timeout, false},
    {"grpc-encoding", parse_encoding, false},
    {"content-length", parse_content_length, false},
    {"origin", parse_origin, false},
    {"hasleader", parse_has_leader, true},
    {"client-api-version", parse_api_version, true},
    {"token", parse_token, true},
    {"authorization", parse_authorization, true},
    {"strongroom-request-id", parse_request_id, true},
    {"strongroom-request-tag", parse_request_tag, true},
    {"on-behalf-of", parse_on_behalf_of, true},
    {"purpose", parse_purpose, true},
    {"correlation-id", parse_correlation_id, true},
    {"traceparent", parse_traceparent, true},
    {"on-behalf-of-bin", parse_on_behalf_of_bin, true},
    {"purpose-bin", parse_purpose_bin, true},
    {"correlation-id-bin", parse_correlation_id_bin, true},
    {"strongroom-request-cancel", parse_request_cancel, true},
    {"strongroom-cluster-id", parse_cluster_id, true},
    {"strongroom-page-bytes", parse_page_bytes, true},
    {"strongroom-retained", parse_retained, true},
    {"strongroom-strict", parse_strict, true},
    {"strongroom-end-user-token", parse_end_user_token, true},
};

static bool starts_with(struct sr_bytes name, const char *prefix)
{
    return name.size >= strlen(prefix) && memcmp(name.data, prefix, strlen(prefix)) == 0;
}

/* Accepts the prefix that etcd's gateway uses for metadata. */
static const struct known_header *find_header(struct sr_bytes name)
{
    static const char prefix[] = "grpc-metadata-";
    size_t size = sizeof(prefix) - 1;
    bool has_prefix = starts_with(name, prefix);
    if (has_prefix) {
        name = (struct sr_bytes){name.data + size, name.size - size};
    }
    for (size_t i = 0; i < sizeof(known_headers) / sizeof(known_headers[0]); i++) {
        if (is(name, known_headers[i].name) && (known_headers[i].is_metadata || !has_prefix)) {
            return &known_headers[i];
        }
    }
    return NULL;
}

/* NOLINTNEXTLINE(readability-function-size): nghttp2 chose its parameters */
int rpc_request_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                       size_t name_size, const uint8_t *value, size_t value_size, uint8_t flags,
                       void *user_data)
{
    (void)session;
    (void)frame;
    (void)flags;
    struct rpc_connection *connection = user_data;
    struct rpc_call *call = connection->receiving;
    if (call == NULL) {
        return 0;
    }
    call->header_bytes += name_size + value_size + 32; /* RFC 9113, 6.5.2 */
    /* The rest is not stored, but still decoded, because all streams share the state of HPACK. */
    if (call->header_bytes > (size_t)SR_HEADER_BYTES_MAX) {
        return 0;
    }
    if (connection->is_console) {
        rpc_console_save_header(call, (const char *)name, (const char *)value);
    }
    const struct known_header *known = find_header((struct sr_bytes){name, name_size});
    if (known != NULL) {
        known->parse(call, (struct sr_bytes){value, value_size});
    } else if (starts_with((struct sr_bytes){name, name_size}, "strongroom-") ||
               starts_with((struct sr_bytes){name, name_size}, "grpc-metadata-strongroom-")) {
        call->has_ignored_metadata = true;
    } else if (call->method != RPC_POST && !connection->is_console) {
        rpc_transfer_add_header(call, (const char *)name, (const char *)value);
    }
    return 0;
}

static void reject_with_status(struct rpc_call *call, const char *http_status,
                               enum sr_api_error error, const char *text)
{
    const struct sr_failure failure = sr_failure_of(error, text);
    rpc_respond_status(call, http_status, &failure, false);
}

bool rpc_request_reject_headers(struct rpc_call *call)
{
    struct sr_bytes content_type = {call->content_type.data, call->content_type.size};
    /* The type of a PUT is that of a blob, and can be any. */
    call->is_web = !grpc_is_content_type(content_type) || call->has_origin ||
                   call->method == RPC_PUT || call->call.is_console;
    if (call->header_bytes > (size_t)SR_HEADER_BYTES_MAX) {
        reject_with_status(call, "431", SR_API_HEADERS_TOO_LARGE, NULL);
    } else if (call->malformed || !call->has_path || !call->has_method) {
        rpc_response_reset(call, NGHTTP2_PROTOCOL_ERROR, SR_GRPC_INTERNAL);
    } else if (call->is_web && rpc_web_begin(call)) {
        return true;
    } else if (call->method != RPC_POST && call->call.http == NULL) {
        reject_with_status(call, "405", SR_API_REQUEST_MALFORMED,
                           "the request's method must be POST");
    } else if (call->timeout_malformed) {
        reject_with_status(call, "400", SR_API_REQUEST_MALFORMED, "malformed grpc-timeout");
    } else if (call->request_id_malformed ||
               ((call->call.cancels_request || call->call.has_request_tag) &&
                !call->call.has_request_id)) {
        rpc_call_reject(
            call, SR_API_METADATA_INVALID,
            "strongroom: strongroom-request-id and -tag must be 32 hexadecimal digits, or a UUID; "
            "-cancel must be true; -tag and -cancel need an ID");
    } else if (call->strict_malformed) {
        rpc_call_reject(call, SR_API_METADATA_INVALID,
                        "strongroom: strongroom-strict must be true or false");
    } else if (call->call.is_strict && call->has_ignored_metadata) {
        rpc_call_reject(
            call, SR_API_METADATA_INVALID,
            "strongroom: metadata that starts with strongroom- has an unknown name or value");
    } else if (call->number_malformed) {
        rpc_call_reject(
            call, SR_API_METADATA_INVALID,
            "strongroom: strongroom-cluster-id and strongroom-page-bytes must be decimal numbers");
    } else if (call->attribution_malformed) {
        rpc_call_reject(call, SR_API_METADATA_INVALID,
                        "strongroom: on-behalf-of, purpose, and correlation-id must each have one "
                        "value of " SR_ATTRIBUTION_RULE);
    } else {
        return false;
    }
    return true;
}
