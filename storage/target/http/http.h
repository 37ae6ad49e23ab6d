/* SPDX-License-Identifier: Apache-2.0
 *
 * Makes HTTPS requests with libcurl. Several run at a time on the
 * caller's thread. Each is tried once; bucket/request.c decides about retries. Inside
 * storage/target only.
 */
#ifndef SR_STORAGE_TARGET_HTTP_HTTP_H
#define SR_STORAGE_TARGET_HTTP_HTTP_H

#include <curl/curl.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/rfc3339.h"
#include "storage/target/http/stall_detector.h"
#include "storage/target/target.h"

/* The largest response that is buffered in memory: a list of 1,000 objects, or an error. */
#define SR_HTTP_RESPONSE_BYTES_MAX ((size_t)8 * 1024 * 1024)
#define SR_HTTP_VALUE_MAX          256

enum sr_http_method {
    SR_HTTP_GET,
    SR_HTTP_HEAD,
    SR_HTTP_PUT,
    SR_HTTP_POST,
    SR_HTTP_PATCH,
    SR_HTTP_DELETE
};

/* Strings are borrowed for as long as the object lives. */
struct sr_http_options {
    const char *ca_file;
    const char *proxy;
    bool plain; /* http:// is allowed */
    unsigned connect_timeout_ms;
    unsigned stall_timeout_ms;
    const atomic_bool *canceled;
};

/* The response fields that are used; "" or 0 if absent. */
struct sr_http_response {
    long status; /* 0: no response */
    bool has_length;
    uint64_t length; /* Content-Length */
    uint64_t range_begin, range_total;
    uint64_t date_ms; /* the server's clock */
    uint64_t modified_ms;
    unsigned retry_after_s;
    struct sr_buf headers; /* for sr_http_header: NUL-terminated names and values */
    struct sr_buf body;    /* of an error, or if there is no on_data callback */
};

struct sr_http_exchange {
    /* ---- Set by the caller, and kept until done ---- */
    enum sr_http_method method;
    const char *url; /* path and query as they are to be signed */
    const struct curl_slist *headers;
    /* Sets further options of libcurl, and returns whether it accepted them. May be NULL. */
    bool (*configure)(CURL *curl, void *arg);
    void *configure_arg;
    const void *body;
    size_t body_size;
    uint64_t bytes_per_second; /* of a body, either way; 0: no limit */
    unsigned timeout_ms;       /* for all of it; 0: none */
    bool ignore_cancel;        /* continues when options.canceled is set */
    bool is_long_running;      /* the response may take minutes (stall_detector.h) */
    /* Receives the body of a successful response in chunks; if NULL, it goes to response.body. Any
     * result but SR_OK aborts the exchange and is stored in data_status. */
    int (*on_data)(void *arg, const struct sr_http_response *response, const void *data,
                   size_t size);
    void *data_arg;
    atomic_ullong *moved_bytes; /* rises with what is sent and received */

    /* ---- Filled in ---- */
    bool done;
    int data_status;
    CURLcode result;
    char reason[CURL_ERROR_SIZE]; /* libcurl's message if result is not CURLE_OK */
    struct sr_http_response response;
    uint64_t sent_bytes;
    uint64_t received_bytes;

    /* ---- Private ---- */
    CURL *curl;
    size_t body_offset;
    const atomic_bool *canceled;
    struct sr_stall_detector stall_detector;
    const char *stall_reason; /* why we stopped waiting; NULL: we did not */
    bool response_too_large;
};

struct sr_http;

/* Creates an HTTP client. Errors: SR_NETWORK if libcurl fails to initialize. */
int sr_http_new(const struct sr_http_options *options, struct sr_http **ret, struct sr_err *err);
void sr_http_free(struct sr_http *http); /* nothing may be running; NULL is fine */
/* Starts @exchange. Zero-initialize it before its first use; later starts clear the old results.
 * SR_INVALID: libcurl rejected an option, such as the CA file or proxy. */
int sr_http_start(struct sr_http *http, struct sr_http_exchange *exchange, struct sr_err *err);
/* Continue all running exchanges. Wait at most @wait_ms until one of them can continue. */
void sr_http_step(struct sr_http *http, unsigned wait_ms);
/* Stop @exchange if it runs, and free what it holds. */
void sr_http_close(struct sr_http *http, struct sr_http_exchange *exchange);
/* Any thread: make a waiting sr_http_step return. */
void sr_http_wake(struct sr_http *http);

/* Returns the value of the response header @name, or "". It belongs to @response, and can contain
 * any text. */
const char *sr_http_header(const struct sr_http_response *response, const char *name);

/* Parses a server's time in UTC, in the format of HTTP or ISO 8601. Unlike sr_rfc3339_parse, it
 * ignores what follows the seconds. Returns ms since 1970, or 0 if @text is invalid. */
uint64_t sr_http_time(const char *text);

#endif
