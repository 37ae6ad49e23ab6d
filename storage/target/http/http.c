/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs HTTPS exchanges with libcurl 7.88 (Debian 12) or later. It knows no storage service:
 * the caller supplies all request headers, and interprets the response.
 *
 * One thread drives all exchanges of a client with sr_http_step, and every callback runs inside
 * that call. Only sr_http_wake may come from another thread. Redirects are never followed, so
 * credentials go only to the configured endpoint. Headers and buffered bodies have limits, because
 * the server may be hostile.
 */
#include "storage/target/http/http.h"

#include <errno.h>
#include <limits.h>
#include <linux/sockios.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/ioctl.h>
#include <time.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"

/* libcurl sends Expect: 100-continue and waits up to a second. Bodies below this size are sent
 * immediately, because the wait costs more than a wasted body, and some servers (Ceph 16) do not
 * always respond. */
#define EXPECT_BYTES    ((size_t)1024 * 1024)
#define EXPECT_SMALL_MS 1
#define MS_NS           ((uint64_t)1000000)
/* The server or a proxy may still be writing a body after its last byte is sent, so the stall
 * timeout grows by one millisecond per this many bytes. */
#define BYTES_PER_MS 1024
/* The limit for all headers of a response. */
#define HEADERS_BYTES_MAX ((size_t)256 * 1024)

struct sr_http {
    struct sr_http_options options;
    CURLM *multi;
    unsigned running;
};

static pthread_once_t once = PTHREAD_ONCE_INIT;
static CURLcode started = CURLE_FAILED_INIT;

static void start_library(void)
{
    started = curl_global_init(CURL_GLOBAL_DEFAULT);
}

int sr_http_new(const struct sr_http_options *options, struct sr_http **ret, struct sr_err *err)
{
    pthread_once(&once, start_library);
    if (started != CURLE_OK) {
        return sr_err_set(err, SR_NETWORK, "failed to initialize libcurl: %s",
                          curl_easy_strerror(started));
    }
    struct sr_http *http = sr_zalloc(sizeof(*http));
    http->options = *options;
    http->multi = curl_multi_init();
    if (http->multi == NULL) {
        sr_free(http);
        return sr_err_set(err, SR_NETWORK, "failed to initialize libcurl");
    }
    *ret = http;
    return SR_OK;
}

void sr_http_free(struct sr_http *http)
{
    if (http != NULL) {
        sr_check(http->running == 0);
        curl_multi_cleanup(http->multi);
        sr_free(http);
    }
}

/* ---- Request ---- */

static size_t on_read(char *out, size_t one, size_t size, void *arg)
{
    struct sr_http_exchange *exchange = arg;
    size_t left = exchange->body_size - exchange->body_offset;
    size *= one;
    size = size < left ? size : left;
    if (size > 0) {
        memcpy(out, (const uint8_t *)exchange->body + exchange->body_offset, size);
    }
    exchange->body_offset += size;
    exchange->sent_bytes += size;
    atomic_fetch_add_explicit(exchange->moved_bytes, size, memory_order_relaxed);
    return size;
}

/* libcurl starts over when a reused connection turns out to be closed. */
static int on_seek(void *arg, curl_off_t offset, int origin)
{
    struct sr_http_exchange *exchange = arg;
    if (origin != SEEK_SET || offset < 0 || (uint64_t)offset > exchange->body_size) {
        return CURL_SEEKFUNC_FAIL;
    }
    exchange->body_offset = (size_t)offset;
    return CURL_SEEKFUNC_OK;
}

/* ---- Response ---- */

/* Parses the number at *text and advances past it. Returns false if there is none. */
static bool parse_number(const char **text, uint64_t *ret)
{
    char *end = NULL;
    if (**text < '0' || **text > '9') {
        return false;
    }
    errno = 0;
    *ret = strtoull(*text, &end, 10);
    *text = end;
    return errno == 0;
}

/* "bytes BEGIN-END/TOTAL" */
static bool parse_range(const char *text, uint64_t *ret_begin, uint64_t *ret_total)
{
    uint64_t end = 0;
    if (strncmp(text, "bytes ", 6) != 0) {
        return false;
    }
    text += 6;
    return parse_number(&text, ret_begin) && *text++ == '-' && parse_number(&text, &end) &&
           *text++ == '/' && parse_number(&text, ret_total);
}

uint64_t sr_http_time(const char *text)
{
    struct tm when = {0};
    if (strptime(text, "%a, %d %b %Y %H:%M:%S GMT", &when) == NULL) {
        memset(&when, 0, sizeof(when));
        if (strptime(text, "%Y-%m-%dT%H:%M:%S", &when) == NULL) {
            return 0;
        }
    }
    return (uint64_t)timegm(&when) * 1000;
}

static void parse_header(struct sr_http_response *response, const char *name, const char *value)
{
    uint64_t begin = 0, number = 0;
    if (strcasecmp(name, "content-length") == 0) {
        response->has_length = parse_number(&value, &response->length);
    } else if (strcasecmp(name, "content-range") == 0) {
        if (parse_range(value, &begin, &number)) {
            response->range_begin = begin;
            response->range_total = number;
        }
    } else if (strcasecmp(name, "retry-after") == 0) {
        /* If it is a date, use the normal backoff. */
        bool is_number = parse_number(&value, &number) && number <= UINT_MAX;
        response->retry_after_s = is_number ? (unsigned)number : 0;
    } else if (strcasecmp(name, "date") == 0) {
        response->date_ms = sr_http_time(value);
    } else if (strcasecmp(name, "last-modified") == 0) {
        response->modified_ms = sr_http_time(value);
    }
}

/* Stores the name and the trimmed value of @line, which is not NUL-terminated. */
static void store_header(struct sr_http_response *response, const char *line, size_t size)
{
    const char *colon = memchr(line, ':', size);
    if (colon == NULL || memchr(line, 0, size) != NULL) {
        return;
    }
    const char *value = colon + 1;
    const char *end = line + size;
    while (value < end && (*value == ' ' || *value == '\t')) {
        value++;
    }
    while (end > value && strchr("\r\n \t", end[-1]) != NULL) {
        end--;
    }
    size_t offset = response->headers.size;
    sr_buf_append(&response->headers, line, (size_t)(colon - line));
    sr_buf_append_u8(&response->headers, 0);
    sr_buf_append(&response->headers, value, (size_t)(end - value));
    sr_buf_append_u8(&response->headers, 0);
    const char *name = (const char *)response->headers.data + offset;
    parse_header(response, name, name + strlen(name) + 1);
}

const char *sr_http_header(const struct sr_http_response *response, const char *name)
{
    for (size_t offset = 0; offset < response->headers.size;) {
        const char *stored = (const char *)response->headers.data + offset;
        const char *value = stored + strlen(stored) + 1;
        if (strcasecmp(stored, name) == 0) {
            return value;
        }
        offset += strlen(stored) + strlen(value) + 2;
    }
    return "";
}

/* Also called for each new status line, because the previous response was 100 Continue. */
static void clear_response(struct sr_http_response *response)
{
    sr_buf_clear(&response->headers);
    sr_buf_clear(&response->body);
    *response = (struct sr_http_response){.headers = response->headers, .body = response->body};
}

/* Parses the status from "HTTP/1.1 200 OK", which is not NUL-terminated. Returns 0 if invalid. */
static long status_of(const char *line, size_t size)
{
    const char *space = memchr(line, ' ', size);
    long status = 0;
    for (const char *at = space; at != NULL && ++at < line + size && at <= space + 3;) {
        if (*at < '0' || *at > '9') {
            return 0;
        }
        status = 10 * status + (*at - '0');
    }
    return status;
}

/* libcurl's header function: take one @line. @arg: the exchange. */
static size_t on_header(char *line, size_t one, size_t size, void *arg)
{
    struct sr_http_exchange *exchange = arg;
    size *= one;
    if (size >= 5 && strncmp(line, "HTTP/", 5) == 0) {
        clear_response(&exchange->response);
        exchange->response.status = status_of(line, size);
        if (exchange->response.status == 0) {
            return 0;
        }
    } else if (exchange->response.headers.size + size > HEADERS_BYTES_MAX) {
        exchange->response_too_large = true;
        return 0;
    } else {
        store_header(&exchange->response, line, size);
    }
    return size;
}

static size_t on_body(char *data, size_t one, size_t size, void *arg)
{
    struct sr_http_exchange *exchange = arg;
    struct sr_http_response *response = &exchange->response;
    size *= one;
    exchange->received_bytes += size;
    atomic_fetch_add_explicit(exchange->moved_bytes, size, memory_order_relaxed);
    /* The body of an error is buffered instead, or it would pass for the object's content. */
    if (exchange->on_data != NULL && response->status >= 200 && response->status < 300) {
        exchange->data_status = exchange->on_data(exchange->data_arg, response, data, size);
        return exchange->data_status == SR_OK ? size : 0;
    }
    if (size > SR_HTTP_RESPONSE_BYTES_MAX - response->body.size) {
        exchange->response_too_large = true;
        return 0;
    }
    sr_buf_append(&response->body, data, size);
    return size;
}

/* On a slow link, data that libcurl has sent may still wait in the kernel. */
static uint64_t acked_bytes(const struct sr_http_exchange *exchange, curl_off_t sent)
{
    curl_socket_t fd = CURL_SOCKET_BAD;
    int waiting = 0;
    if (exchange->curl == NULL ||
        curl_easy_getinfo(exchange->curl, CURLINFO_ACTIVESOCKET, &fd) != CURLE_OK ||
        fd == CURL_SOCKET_BAD || ioctl(fd, SIOCOUTQ, &waiting) != 0) {
        return (uint64_t)sent;
    }
    return sent > waiting ? (uint64_t)(sent - waiting) : 0;
}

/* libcurl calls this about once a second, and whenever something moves. */
static int on_progress(void *arg, curl_off_t down_total, curl_off_t down, curl_off_t up_total,
                       curl_off_t up)
{
    struct sr_http_exchange *exchange = arg;
    (void)down_total;
    (void)up_total;
    if (exchange->canceled != NULL && atomic_load(exchange->canceled)) {
        return 1;
    }
    exchange->stall_reason = sr_stall_detector_check(&exchange->stall_detector,
                                                     (uint64_t)down + acked_bytes(exchange, up),
                                                     sr_clock_monotonic_ns());
    return exchange->stall_reason != NULL;
}

/* ---- Start ---- */

#define SET(option, value) (curl_easy_setopt(curl, option, value) == CURLE_OK)

static bool set_body(CURL *curl, struct sr_http_exchange *exchange)
{
    return (exchange->body_size >= EXPECT_BYTES ||
            SET(CURLOPT_EXPECT_100_TIMEOUT_MS, (long)EXPECT_SMALL_MS)) &&
           SET(CURLOPT_READFUNCTION, on_read) && SET(CURLOPT_READDATA, exchange) &&
           SET(CURLOPT_SEEKFUNCTION, on_seek) && SET(CURLOPT_SEEKDATA, exchange) &&
           SET(CURLOPT_UPLOAD_BUFFERSIZE, 256L * 1024) &&
           SET(CURLOPT_MAX_SEND_SPEED_LARGE, (curl_off_t)exchange->bytes_per_second);
}

static bool set_method(CURL *curl, struct sr_http_exchange *exchange)
{
    switch (exchange->method) {
    case SR_HTTP_GET:
        return SET(CURLOPT_HTTPGET, 1L) &&
               SET(CURLOPT_MAX_RECV_SPEED_LARGE, (curl_off_t)exchange->bytes_per_second);
    case SR_HTTP_HEAD:
        return SET(CURLOPT_NOBODY, 1L);
    case SR_HTTP_DELETE:
        return SET(CURLOPT_CUSTOMREQUEST, "DELETE");
    case SR_HTTP_POST:
    case SR_HTTP_PATCH:
        return SET(CURLOPT_POST, 1L) && set_body(curl, exchange) &&
               (exchange->method == SR_HTTP_POST || SET(CURLOPT_CUSTOMREQUEST, "PATCH")) &&
               SET(CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)exchange->body_size);
    case SR_HTTP_PUT:
        return SET(CURLOPT_UPLOAD, 1L) &&
               SET(CURLOPT_INFILESIZE_LARGE, (curl_off_t)exchange->body_size) &&
               set_body(curl, exchange);
    }
    return false;
}

static bool set_connection(CURL *curl, const struct sr_http_options *options)
{
    /* A ca_file replaces the system's CAs entirely, and an empty proxy makes libcurl ignore the
     * environment's. */
    return SET(CURLOPT_PROTOCOLS_STR, options->plain ? "http,https" : "https") &&
           SET(CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2) &&
           (options->ca_file == NULL ||
            (SET(CURLOPT_CAINFO, options->ca_file) && SET(CURLOPT_CAPATH, NULL))) &&
           (options->proxy == NULL ? SET(CURLOPT_PROXY, "") : SET(CURLOPT_PROXY, options->proxy)) &&
           /* $NO_PROXY must not bypass the proxy, whose own responses are not the server's. */
           SET(CURLOPT_NOPROXY, "") && SET(CURLOPT_SUPPRESS_CONNECT_HEADERS, 1L) &&
           SET(CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1) && SET(CURLOPT_NOSIGNAL, 1L) &&
           SET(CURLOPT_NETRC, (long)CURL_NETRC_IGNORED) && SET(CURLOPT_TCP_KEEPALIVE, 1L) &&
           SET(CURLOPT_CONNECTTIMEOUT_MS, (long)options->connect_timeout_ms) &&
           SET(CURLOPT_BUFFERSIZE, 256L * 1024);
}

static bool set_callbacks(CURL *curl, struct sr_http_exchange *exchange)
{
    return SET(CURLOPT_HEADERFUNCTION, on_header) && SET(CURLOPT_HEADERDATA, exchange) &&
           SET(CURLOPT_WRITEFUNCTION, on_body) && SET(CURLOPT_WRITEDATA, exchange) &&
           SET(CURLOPT_ERRORBUFFER, exchange->reason) && SET(CURLOPT_PRIVATE, exchange) &&
           SET(CURLOPT_XFERINFOFUNCTION, on_progress) && SET(CURLOPT_XFERINFODATA, exchange) &&
           SET(CURLOPT_NOPROGRESS, 0L);
}

static bool set_headers(CURL *curl, struct sr_http_exchange *exchange)
{
    return SET(CURLOPT_HTTPHEADER, (struct curl_slist *)sr_unconst(exchange->headers)) &&
           (exchange->configure == NULL || exchange->configure(curl, exchange->configure_arg));
}

#undef SET

static void clear(struct sr_http_exchange *exchange)
{
    clear_response(&exchange->response);
    exchange->done = false;
    exchange->data_status = SR_OK;
    exchange->result = CURLE_OK;
    exchange->reason[0] = 0;
    exchange->sent_bytes = 0;
    exchange->received_bytes = 0;
    exchange->body_offset = 0;
    exchange->response_too_large = false;
    exchange->stall_reason = NULL;
}

int sr_http_start(struct sr_http *http, struct sr_http_exchange *exchange, struct sr_err *err)
{
    sr_check(exchange->curl == NULL);
    clear(exchange);
    exchange->canceled = exchange->ignore_cancel ? NULL : http->options.canceled;
    /* Connecting has a limit of its own. */
    sr_stall_detector_init(&exchange->stall_detector,
                           sr_clock_monotonic_ns() + http->options.connect_timeout_ms * MS_NS,
                           http->options.stall_timeout_ms + exchange->body_size / BYTES_PER_MS,
                           exchange->bytes_per_second, exchange->is_long_running);
    CURL *curl = curl_easy_init();
    sr_check(curl != NULL);
    if (!set_method(curl, exchange) || !set_connection(curl, &http->options) ||
        !set_callbacks(curl, exchange) || !set_headers(curl, exchange) ||
        curl_easy_setopt(curl, CURLOPT_URL, exchange->url) != CURLE_OK ||
        curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, (long)exchange->timeout_ms) != CURLE_OK) {
        curl_easy_cleanup(curl);
        return sr_err_set(err, SR_INVALID, "libcurl rejected the address, CA file, or proxy");
    }
    sr_check(curl_multi_add_handle(http->multi, curl) == CURLM_OK);
    exchange->curl = curl;
    http->running++;
    return SR_OK;
}

/* ---- Progress ---- */

static void detach(struct sr_http *http, struct sr_http_exchange *exchange)
{
    curl_multi_remove_handle(http->multi, exchange->curl);
    curl_easy_cleanup(exchange->curl);
    exchange->curl = NULL;
    http->running--;
}

/* Completes finished exchanges and returns their number. */
static unsigned collect_finished(struct sr_http *http)
{
    unsigned count = 0;
    int left = 0;
    for (CURLMsg *message = curl_multi_info_read(http->multi, &left); message != NULL;
         message = curl_multi_info_read(http->multi, &left)) {
        if (message->msg == CURLMSG_DONE) {
            struct sr_http_exchange *exchange = NULL;
            CURLcode result = message->data.result; /* freed with the handle */
            curl_easy_getinfo(message->easy_handle, CURLINFO_PRIVATE, (char **)&exchange);
            detach(http, exchange);
            /* libcurl reports a stall like a cancellation, which would not be retried. */
            if (exchange->stall_reason != NULL) {
                result = CURLE_OPERATION_TIMEDOUT;
                snprintf(exchange->reason, sizeof(exchange->reason), "%s", exchange->stall_reason);
            }
            exchange->result = result;
            exchange->done = true;
            count++;
        }
    }
    return count;
}

void sr_http_step(struct sr_http *http, unsigned wait_ms)
{
    int running = 0;
    curl_multi_perform(http->multi, &running);
    /* The caller may be waiting for just the exchange that has finished. */
    if (collect_finished(http) == 0 && wait_ms > 0) {
        curl_multi_poll(http->multi, NULL, 0, (int)wait_ms, NULL);
        curl_multi_perform(http->multi, &running);
        collect_finished(http);
    }
}

void sr_http_close(struct sr_http *http, struct sr_http_exchange *exchange)
{
    if (exchange->curl != NULL) {
        detach(http, exchange);
    }
    sr_buf_close(&exchange->response.headers);
    sr_buf_close(&exchange->response.body);
}

void sr_http_wake(struct sr_http *http)
{
    curl_multi_wakeup(http->multi);
}
