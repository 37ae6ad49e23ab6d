/* SPDX-License-Identifier: Apache-2.0
 *
 * gRPC on the wire is a POST. Its body is one frame: a flag byte, the length in 32 bits, the
 * message. The answer has such a frame, too, and grpc-status and grpc-message in its trailers. An
 * error without a body has them in its headers. libcurl gives headers and trailers to the same
 * callback.
 */
#include "client/lib/grpc.h"

#include <curl/curl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/alloc.h"
#include "base/check.h"

#define PREFIX_BYTES 5
/* Far more than any answer to our calls has. */
#define ANSWER_BYTES_MAX ((size_t)16 * 1024 * 1024)
#define URL_BYTES_MAX    1024

struct exchange {
    struct sr_buf received; /* the frame */
    bool has_status;
    unsigned long status;
    struct sr_grpc_answer *answer;
    sr_grpc_take_cb take; /* NULL: the call is unary */
    void *arg;
};

const char *sr_grpc_code_name(enum sr_grpc_code code)
{
    static const char *const names[] = {"OK",
                                        "CANCELLED",
                                        "UNKNOWN",
                                        "INVALID_ARGUMENT",
                                        "DEADLINE_EXCEEDED",
                                        "NOT_FOUND",
                                        "ALREADY_EXISTS",
                                        "PERMISSION_DENIED",
                                        "RESOURCE_EXHAUSTED",
                                        "FAILED_PRECONDITION",
                                        "ABORTED",
                                        "OUT_OF_RANGE",
                                        "UNIMPLEMENTED",
                                        "INTERNAL",
                                        "UNAVAILABLE",
                                        "DATA_LOSS",
                                        "UNAUTHENTICATED"};
    return (size_t)code < sizeof(names) / sizeof(names[0]) ? names[code] : "?";
}

/* ---- Receiving ---- */

/* Hand over the messages of a stream that are complete. False: the call has to end. */
static bool take_frames(struct exchange *exchange)
{
    struct sr_buf *received = &exchange->received;
    while (received->size >= PREFIX_BYTES &&
           received->size - PREFIX_BYTES >= sr_get_u32(received->data + 1)) {
        struct sr_bytes message = {received->data + PREFIX_BYTES, sr_get_u32(received->data + 1)};
        if (received->data[0] != 0 || !exchange->take(exchange->arg, message)) {
            return false;
        }
        sr_buf_consume(received, PREFIX_BYTES + message.size);
    }
    return true;
}

static size_t on_body(char *data, size_t one, size_t size, void *arg)
{
    struct exchange *exchange = arg;
    (void)one;
    if (exchange->received.size + size > ANSWER_BYTES_MAX) {
        return 0; /* makes libcurl end the call */
    }
    sr_buf_append(&exchange->received, data, size);
    return exchange->take == NULL || take_frames(exchange) ? size : 0;
}

static int hex_value(char digit)
{
    const char *digits = "0123456789abcdef";
    const char *at = digit == 0 ? NULL : strchr(digits, digit | 0x20);
    return at == NULL ? -1 : (int)(at - digits);
}

/* grpc-message is percent-encoded. Control characters become blanks, since terminals obey them. */
static void take_message(struct sr_grpc_answer *answer, const char *value, size_t size)
{
    size_t used = 0;
    for (size_t i = 0; i < size && used + 1 < sizeof(answer->message); i++) {
        unsigned char byte = (unsigned char)value[i];
        if (byte == '%' && i + 2 < size && hex_value(value[i + 1]) >= 0 &&
            hex_value(value[i + 2]) >= 0) {
            byte = (unsigned char)(hex_value(value[i + 1]) * 16 + hex_value(value[i + 2]));
            i += 2;
        }
        answer->message[used++] = (char)(byte < ' ' || byte == 0x7f ? ' ' : byte);
    }
    answer->message[used] = 0;
}

static size_t on_header(char *line, size_t one, size_t size, void *arg)
{
    static const char status_name[] = "grpc-status:";
    static const char message_name[] = "grpc-message:";
    struct exchange *exchange = arg;
    (void)one;
    size_t end = size;
    while (end > 0 && (line[end - 1] == '\r' || line[end - 1] == '\n')) {
        end--;
    }
    size_t start = sizeof(status_name) - 1;
    if (end >= start && strncasecmp(line, status_name, start) == 0) {
        char digits[8] = {0};
        start += start < end && line[start] == ' ';
        memcpy(digits, line + start,
               end - start < sizeof(digits) ? end - start : sizeof(digits) - 1);
        char *rest = NULL;
        exchange->status = strtoul(digits, &rest, 10);
        exchange->has_status = rest != digits && *rest == 0 && exchange->status <= 16;
    }
    start = sizeof(message_name) - 1;
    if (end >= start && strncasecmp(line, message_name, start) == 0) {
        start += start < end && line[start] == ' ';
        take_message(exchange->answer, line + start, end - start);
    }
    return size;
}

/* ---- Sending ---- */

static void append_frame(struct sr_buf *out, struct sr_bytes request)
{
    sr_buf_append_u8(out, 0);
    sr_buf_append_u32(out, (uint32_t)request.size);
    sr_buf_append(out, request.data, request.size);
}

static void add_header(struct curl_slist **list, const char *name, const char *value)
{
    struct sr_buf line = {0};
    sr_buf_append(&line, name, strlen(name));
    sr_buf_append_u8(&line, ':');
    sr_buf_append(&line, value, strlen(value) + 1);
    *list = curl_slist_append(*list, (const char *)line.data);
    sr_check(*list != NULL);
    sr_buf_wipe(&line);
}

static struct curl_slist *make_headers(const struct sr_grpc_target *target, bool is_stream)
{
    struct curl_slist *list = NULL;
    add_header(&list, "content-type", "application/grpc");
    add_header(&list, "te", "trailers");
    add_header(&list, "user-agent", "strongroom/" STRONGROOM_VERSION);
    add_header(&list, "expect", ""); /* without a value, libcurl leaves its own away */
    add_header(&list, "accept", "");
    if (!is_stream) {
        char timeout[16];
        snprintf(timeout, sizeof(timeout), "%um", target->timeout_ms);
        add_header(&list, "grpc-timeout", timeout);
    }
    if (target->token != NULL) {
        add_header(&list, "token", target->token);
    }
    return list;
}

#define SET(option, value) (curl_easy_setopt(curl, option, value) == CURLE_OK)

static bool set_transport(CURL *curl, const struct sr_grpc_target *target)
{
    if (target->is_etcd && strncmp(target->endpoint, "http://", strlen("http://")) == 0) {
        return SET(CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_2_PRIOR_KNOWLEDGE);
    }
    sr_check(target->ca != NULL || target->is_etcd);
    long oldest = target->is_etcd ? CURL_SSLVERSION_TLSv1_2 : CURL_SSLVERSION_TLSv1_3;
    return SET(CURLOPT_PROTOCOLS_STR, "https") &&
           SET(CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_2TLS) &&
           SET(CURLOPT_SSLVERSION, oldest) &&
           (target->ca == NULL || (SET(CURLOPT_CAINFO, target->ca) && SET(CURLOPT_CAPATH, NULL))) &&
           SET(CURLOPT_SSLCERT, target->certificate) && SET(CURLOPT_SSLKEY, target->private_key);
}

/* libcurl waits a second longer, so that we get the server's own answer at the deadline. */
static bool set_patience(CURL *curl, long timeout_ms, bool is_stream)
{
    return SET(CURLOPT_CONNECTTIMEOUT_MS, timeout_ms) &&
           (is_stream ? SET(CURLOPT_LOW_SPEED_LIMIT, 1L) &&
                            SET(CURLOPT_LOW_SPEED_TIME, timeout_ms / 1000 + 1)
                      : SET(CURLOPT_TIMEOUT_MS, timeout_ms + 1000));
}

static bool set_options(CURL *curl, const struct sr_grpc_target *target, const char *url,
                        struct exchange *exchange, char *reason)
{
    return SET(CURLOPT_URL, url) && set_transport(curl, target) &&
           set_patience(curl, (long)target->timeout_ms, exchange->take != NULL) &&
           SET(CURLOPT_NOPROXY, "*") && SET(CURLOPT_NOSIGNAL, 1L) && SET(CURLOPT_POST, 1L) &&
           SET(CURLOPT_WRITEFUNCTION, on_body) && SET(CURLOPT_WRITEDATA, exchange) &&
           SET(CURLOPT_HEADERFUNCTION, on_header) && SET(CURLOPT_HEADERDATA, exchange) &&
           SET(CURLOPT_ERRORBUFFER, reason);
}

/* ---- The result ---- */

static void fail_call(struct sr_grpc_answer *answer, enum sr_grpc_outcome outcome,
                      const char *reason)
{
    answer->outcome = outcome;
    answer->code = SR_GRPC_UNAVAILABLE;
    snprintf(answer->message, sizeof(answer->message), "%s", reason);
}

static bool is_unreached(CURLcode result)
{
    switch (result) {
    case CURLE_COULDNT_RESOLVE_HOST:
    case CURLE_COULDNT_CONNECT:
    case CURLE_URL_MALFORMAT:
    case CURLE_UNSUPPORTED_PROTOCOL:
    case CURLE_SSL_CONNECT_ERROR:
    case CURLE_SSL_CERTPROBLEM:
    case CURLE_SSL_CACERT_BADFILE:
    case CURLE_PEER_FAILED_VERIFICATION:
        return true;
    default:
        return false;
    }
}

/* Put the message of the received frame into the answer's body. False: it is not a valid frame. */
static bool unframe(struct exchange *exchange)
{
    if (exchange->take != NULL) {
        return exchange->has_status && exchange->received.size == 0;
    }
    struct sr_reader reader = sr_reader_of(exchange->received.data, exchange->received.size);
    uint8_t flag = sr_read_u8(&reader);
    uint32_t size = sr_read_u32(&reader);
    struct sr_bytes message = sr_read_bytes(&reader, size);
    if (reader.failed || flag != 0 || sr_reader_left(&reader) != 0) {
        return false;
    }
    sr_buf_append(&exchange->answer->body, message.data, message.size);
    return true;
}

static void conclude(struct exchange *exchange, CURL *curl, CURLcode result, const char *reason)
{
    struct sr_grpc_answer *answer = exchange->answer;
    long http = 0;
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &http);
    if (result != CURLE_OK) {
        const char *text = reason[0] != 0 ? reason : curl_easy_strerror(result);
        fail_call(answer, is_unreached(result) ? SR_GRPC_UNREACHED : SR_GRPC_BROKEN, text);
    } else if (!exchange->has_status && http == 200 && unframe(exchange)) {
        /* libcurl 7.88 drops the trailers if a GOAWAY comes right after them, as from a node that
         * drains. strongroomd sends a message only with status OK, so this must be OK. */
        answer->outcome = SR_GRPC_ANSWERED;
        answer->code = SR_GRPC_OK;
    } else if (!exchange->has_status) {
        char text[128];
        snprintf(text, sizeof(text), "HTTP status %ld and no gRPC status: not a strongroomd?",
                 http);
        fail_call(answer, SR_GRPC_BROKEN, text);
    } else if (exchange->status == SR_GRPC_OK && !unframe(exchange)) {
        fail_call(answer, SR_GRPC_BROKEN, "a damaged gRPC answer");
    } else {
        answer->outcome = SR_GRPC_ANSWERED;
        answer->code = (enum sr_grpc_code)exchange->status;
    }
}

void sr_grpc_stream(const struct sr_grpc_target *target, const char *path, struct sr_bytes request,
                    sr_grpc_take_cb take, void *arg, struct sr_grpc_answer *answer)
{
    *answer = (struct sr_grpc_answer){0};
    char url[URL_BYTES_MAX];
    if (snprintf(url, sizeof(url), "%s%s", target->endpoint, path) >= (int)sizeof(url)) {
        fail_call(answer, SR_GRPC_UNREACHED, "the endpoint is too long");
        return;
    }
    static bool initialised;
    if (!initialised) {
        sr_check(curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK);
        initialised = true;
    }
    CURL *curl = curl_easy_init();
    sr_check(curl != NULL);
    struct curl_slist *headers = make_headers(target, take != NULL);
    struct exchange exchange = {.answer = answer, .take = take, .arg = arg};
    char reason[CURL_ERROR_SIZE] = {0};
    struct sr_buf body = {0};
    append_frame(&body, request);
    if (!set_options(curl, target, url, &exchange, reason) ||
        curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers) != CURLE_OK ||
        curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE, (long)body.size) != CURLE_OK ||
        curl_easy_setopt(curl, CURLOPT_POSTFIELDS, body.data) != CURLE_OK) {
        fail_call(answer, SR_GRPC_UNREACHED, "libcurl lacks HTTP/2 or TLS 1.3");
    } else {
        conclude(&exchange, curl, curl_easy_perform(curl), reason);
    }
    curl_easy_cleanup(curl);
    curl_slist_free_all(headers);
    sr_buf_wipe(&body);
    sr_buf_wipe(&exchange.received);
}

void sr_grpc_call(const struct sr_grpc_target *target, const char *path, struct sr_bytes request,
                  struct sr_grpc_answer *answer)
{
    sr_grpc_stream(target, path, request, NULL, NULL, answer);
}
