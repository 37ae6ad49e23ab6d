/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves Review.Report, with the code that the command uses (node/report).
 *
 * A report reads much of the audit log on every member, so a node builds one at a time. Its tables
 * are limited, and it states what they omit.
 */
#include "node/report/report.h"
#include "base/clock.h"
#include "node/api/review/builder.h"
#include "node/api/review/review.h"
#include "node/report/render.h"
#include "proto/review.pb-c.h"

#define TABLE_BYTES_MAX ((size_t)512 * 1024)
#define UNFINISHED_MAX  50000

/* A worker's own limit is for one loop. This is also set while a canceled report stops. */
static atomic_bool is_building;

struct report_builder {
    struct api_builder builder;
    struct sr_audit_query period;
};

/* Releases @document. */
static void pack(json_t *document, struct sr_buf *out)
{
    SR_AUTO(sr_buf_wipe) struct sr_buf json = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf html = {0};
    report_render_json(document, &json);
    report_render_html(document, &html);
    json_decref(document);
    sr_buf_append_u8(&json, 0);
    sr_buf_append_u8(&html, 0);
    Strongroom__V1__ReportResponse response = STRONGROOM__V1__REPORT_RESPONSE__INIT;
    response.json = (char *)json.data;
    response.html = (char *)html.data;
    sr_message_append(out, &response.base);
}

static void build(struct api_builder *builder, const struct sr_audit_query *period)
{
    SR_AUTO_PTR(report_source_close) struct report_source *source = api_builder_source(builder);
    SR_AUTO(report_close)
    struct report report = {.source = source,
                            .query = *period,
                            .now_ms = sr_clock_wall_ms(),
                            .node = source->operations->name(source),
                            .table_bytes_max = TABLE_BYTES_MAX,
                            .unfinished_max = UNFINISHED_MAX};
    report.members =
        report_source_call(source, SR_METHOD_CLUSTER_MEMBER_STATUS, NULL, &builder->err);
    if (report.members != NULL) {
        enum report_result worst = REPORT_PROVED;
        pack(report_build(&report, NULL, &worst), &builder->response);
    }
}

static void run(struct api_worker *worker)
{
    struct report_builder *own = sr_container(worker, struct report_builder, builder.worker);
    build(&own->builder, &own->period);
    atomic_store(&is_building, false);
}

void api_review_report(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    static const struct api_worker_kind kind = API_BUILDER_KIND("sr-report", run);
    const Strongroom__V1__ReportRequest *request = (const void *)message;
    if (request->until_ms != 0 && request->since_ms > request->until_ms) {
        sr_call_fail(call, SR_API_AUDIT_QUERY_INVALID,
                     "strongroom: since_ms is later than until_ms");
        return;
    }
    if (atomic_exchange(&is_building, true)) {
        sr_call_fail(call, SR_API_TOO_MANY_REQUESTS,
                     "strongroom: this node is building another report: try again later");
        return;
    }
    struct report_builder *own = sr_zalloc(sizeof(*own));
    own->period =
        (struct sr_audit_query){.since_ms = request->since_ms, .until_ms = request->until_ms};
    if (!api_builder_start(api, &own->builder, call, &kind)) {
        atomic_store(&is_building, false);
    }
}
