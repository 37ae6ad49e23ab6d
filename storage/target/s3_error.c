/* SPDX-License-Identifier: Apache-2.0
 *
 * Explains in a sentence why a request has failed.
 */
#include <inttypes.h>
#include <stdio.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "storage/target/s3.h"

#define CLOCK_TEXT_MAX 96
/* S3 accepts up to 15 minutes of clock skew. Skew below this threshold is never the cause. */
#define SKEW_MS_MIN UINT64_C(240000)

/* Reports clock skew, which causes many rejections that servers do not explain. @date_ms is the
 * response's date, or 0. */
static void compare_clocks(uint64_t date_ms, char out[CLOCK_TEXT_MAX])
{
    uint64_t now_ms = sr_clock_wall_ms();
    uint64_t skew_ms = now_ms > date_ms ? now_ms - date_ms : date_ms - now_ms;
    if (date_ms != 0 && skew_ms >= SKEW_MS_MIN) {
        snprintf(out, CLOCK_TEXT_MAX, "; this machine's clock is %" PRIu64 " min %s the server's",
                 skew_ms / 60000, now_ms > date_ms ? "ahead of" : "behind");
    }
}

void sr_s3_explain(struct sr_s3_request *request, const struct sr_s3_error *error)
{
    const struct sr_http_exchange *exchange = &request->exchange;
    const struct sr_retry_decision *decision = &request->decision;
    const char *region = error->region[0] != 0 ? error->region : exchange->response.region;
    char tries[32] = "";
    char clock[CLOCK_TEXT_MAX] = "";
    if (request->attempt > 1) {
        snprintf(tries, sizeof(tries), ", %u attempts", request->attempt);
    }
    if (exchange->result != CURLE_OK) {
        sr_err_set(&request->err, decision->status, "%s%s%s%s",
                   exchange->reason[0] != 0 ? exchange->reason
                                            : curl_easy_strerror(exchange->result),
                   tries, decision->hint != NULL ? "; " : "",
                   decision->hint != NULL ? decision->hint : "");
        return;
    }
    if (decision->status == SR_REJECTED) {
        compare_clocks(exchange->response.date_ms, clock);
    }
    sr_err_set(&request->err, decision->status, "the server returned %ld%s%s%s%s%s%s%s%s",
               exchange->response.status, error->code[0] != 0 ? " " : "", error->code, tries,
               decision->hint != NULL ? "; " : "", decision->hint != NULL ? decision->hint : "",
               region[0] != 0 && decision->status == SR_REJECTED ? "; its region is " : "",
               decision->status == SR_REJECTED ? region : "", clock);
}

/* ---- Rejected HEAD requests ---- */

static void add_range(struct sr_s3_request *request)
{
    sr_s3_header(request, "range", "bytes=0-0");
}

static int discard_body(void *arg, const struct sr_http_response *response, const void *data,
                        size_t size)
{
    (void)arg;
    (void)response;
    (void)data;
    (void)size;
    return SR_CLOSED;
}

void sr_s3_fetch_error_details(struct sr_s3_request *head)
{
    struct sr_s3_request get = {.method = SR_HTTP_GET,
                                .address = sr_strdup(head->address),
                                .best_effort = true,
                                .prepare = add_range,
                                .on_data = discard_body};
    if (sr_s3_request_run(head->s3, &get, NULL) == SR_REJECTED) {
        head->err = get.err;
    }
    sr_s3_request_close(&get);
}
