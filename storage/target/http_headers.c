/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the status line and the headers of an answer into struct sr_http_response. The server may
 * send anything, so each value is cut to the size of its field.
 */
#include "storage/target/http_headers.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "storage/target/http.h"

/* Copy the value of @line, trimmed and cut to @size. False: it is not header @name. */
static bool match_header(const char *line, size_t line_size, const char *name, char *out,
                         size_t size)
{
    size_t at = strlen(name);
    if (line_size <= at || strncasecmp(line, name, at) != 0 || line[at] != ':') {
        return false;
    }
    for (at++; at < line_size && (line[at] == ' ' || line[at] == '\t');) {
        at++;
    }
    while (line_size > at && strchr("\r\n \t", line[line_size - 1]) != NULL) {
        line_size--;
    }
    size_t used = line_size - at < size - 1 ? line_size - at : size - 1;
    memcpy(out, line + at, used);
    out[used] = 0;
    return true;
}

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

static uint64_t time_of(const char *text)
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

/* The region goes into logs, so a server must not put arbitrary text there. */
static void clean_region(char *region)
{
    if (region[strspn(region,
                      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-")] != 0) {
        region[0] = 0;
    }
}

static void parse_header(struct sr_http_response *response, const char *line, size_t size)
{
    char value[SR_HTTP_VALUE_MAX];
    const char *text = value;
    uint64_t begin = 0, number = 0;
    if (match_header(line, size, "etag", response->etag, sizeof(response->etag)) ||
        match_header(line, size, "x-amz-version-id", response->version,
                     sizeof(response->version))) {
        return;
    }
    if (match_header(line, size, "x-amz-bucket-region", response->region,
                     sizeof(response->region))) {
        clean_region(response->region);
        return;
    }
    if (match_header(line, size, "content-length", value, sizeof(value))) {
        response->has_length = parse_number(&text, &response->length);
    } else if (match_header(line, size, "content-range", value, sizeof(value))) {
        if (parse_range(value, &begin, &number)) {
            response->range_begin = begin;
            response->range_total = number;
        }
    } else if (match_header(line, size, "retry-after", value, sizeof(value))) {
        /* If it is a date, use the normal backoff. */
        bool is_number = parse_number(&text, &number) && number <= UINT_MAX;
        response->retry_after_s = is_number ? (unsigned)number : 0;
    } else if (match_header(line, size, "date", value, sizeof(value))) {
        response->date_ms = time_of(value);
    } else if (match_header(line, size, "last-modified", value, sizeof(value))) {
        response->modified_ms = time_of(value);
    } else if (match_header(line, size, "x-amz-object-lock-retain-until-date", value,
                            sizeof(value))) {
        response->retain_until_ms = time_of(value);
    } else if (match_header(line, size, "x-amz-object-lock-legal-hold", value, sizeof(value))) {
        response->object_lock_held = strcasecmp(value, "ON") == 0;
    }
}

/* Also called for each new status line, because the previous response was 100 Continue. */
void sr_http_response_clear(struct sr_http_response *response)
{
    struct sr_buf body = response->body;
    sr_buf_clear(&body);
    memset(response, 0, sizeof(*response));
    response->body = body;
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

size_t sr_http_on_header(char *line, size_t one, size_t size, void *arg)
{
    struct sr_http_exchange *exchange = arg;
    size *= one;
    if (size >= 5 && strncmp(line, "HTTP/", 5) == 0) {
        sr_http_response_clear(&exchange->response);
        exchange->response.status = status_of(line, size);
        if (exchange->response.status == 0) {
            return 0;
        }
    } else {
        parse_header(&exchange->response, line, size);
    }
    return size;
}
