/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks that the compliance report never contradicts the history about a request for an erasure.
 *
 * The simulated nodes have no API. So this file responds to the report's calls from the store, with
 * the functions that the handlers use, and then examines the tables that the report has built.
 */
#include <string.h>

#include "base/hex.h"
#include "node/report/report.h"
#include "proto/limits.h"
#include "storage/state/erasure/request_page.h"
#include "tests/simulation/takeovers/history.h"

struct view_source {
    struct report_source base;
    struct sr_view *view;
    struct sr_request_page page;
    Strongroom__V1__ListClosedResponse response;
};

static const void *call(struct report_source *base, enum sr_method_id method,
                        const ProtobufCMessage *message, enum sr_grpc_code *ret_code,
                        struct sr_err *err)
{
    struct view_source *source = (struct view_source *)base;
    const Strongroom__V1__ListClosedRequest *request = (const void *)message;
    sr_check(method == SR_METHOD_ERASURE_LIST_CLOSED);
    sr_request_page_close(&source->page);
    source->page = (struct sr_request_page){0};
    world_require(sr_request_page_read_closed(source->view, sr_bytes_from(request->page_token),
                                              &source->page, err),
                  err, "list the closed requests");
    strongroom__v1__list_closed_response__init(&source->response);
    source->response.requests = source->page.records;
    source->response.n_requests = source->page.count;
    source->response.next_page_token = sr_binary_from(sr_buf_bytes(&source->page.next_after));
    *ret_code = SR_GRPC_OK;
    return &source->response;
}

static struct report_source *open_responder(struct report_source *source)
{
    return source;
}

static void close_source(struct report_source *base)
{
    sr_request_page_close(&((struct view_source *)base)->page);
}

/* Returns the tables of the undecided and of the closed requests, which the caller owns. */
static json_t *build_tables(struct sr_view *view)
{
    static const struct report_source_operations operations = {
        .call = call, .open_responder = open_responder, .close = close_source};
    struct view_source source = {.base = {&operations}, .view = view};
    struct report report = {.source = &source.base, .temporaries = json_array()};
    SR_AUTO(sr_request_page_close) struct sr_request_page open = {0};
    struct sr_err err = {0};
    world_require(
        sr_request_page_read_open(view, (struct sr_bytes){0}, SR_HIDDEN_LISTED_MAX, &open, &err),
        &err, "list the open requests");
    Strongroom__V1__ErasureStatusResponse status = STRONGROOM__V1__ERASURE_STATUS_RESPONSE__INIT;
    status.requests = open.records;
    status.n_requests = open.count;
    report_reset_history(&report);
    json_t *section = report_begin_section(&report, "erasure", "");
    (void)report_open_requests(&report, &status);
    (void)report_closed_requests(&report);
    json_t *tables = json_incref(json_object_get(section, "tables"));
    json_decref(section);
    json_decref(report.temporaries);
    return tables;
}

static bool has_cell(const json_t *row, const char *column, const char *text)
{
    const char *cell = json_string_value(json_object_get(row, column));
    return cell != NULL && strcmp(cell, text) == 0;
}

/* Whether @table has a row with @name in @column, and with @state. */
static bool has_row(const json_t *table, const char *column, const char *name, const char *state)
{
    const json_t *rows = json_object_get(table, "rows");
    for (size_t i = 0; i < json_array_size(rows); i++) {
        if (has_cell(json_array_get(rows, i), column, name) &&
            has_cell(json_array_get(rows, i), "state", state)) {
            return true;
        }
    }
    return false;
}

/* Returns how the report's @tables contradict the history about @person, or NULL. */
static const char *find_contradiction(const struct cluster *cluster, const struct snapshot *now,
                                      const json_t *tables, unsigned person)
{
    const json_t *undecided = json_array_get(tables, 0);
    const json_t *closed = json_array_get(tables, 1);
    unsigned life = history.people[person].first_life; /* no person returns at this level */
    const char *name = HISTORY_NAME(FACT_HELD + person);
    char id[2 * SR_SUBJECT_ID_BYTES + 1];
    (void)sr_hex(history.lives[life].id.id, SR_SUBJECT_ID_BYTES, id);
    bool is_complete = has_row(closed, "subject_id", id, "complete");
    bool is_dropped = has_row(closed, "subject_id", id, "canceled") ||
                      has_row(closed, "subject_id", id, "expired");
    bool awaits = has_row(undecided, "subject", name, "awaits an approval");
    bool is_suspended = has_row(undecided, "subject", name, "suspended by a legal hold");
    bool is_open = (now->requested >> person & 1) != 0;
    bool was_open =
        now != cluster->snapshots && (history_latest(cluster)->requested >> person & 1) != 0;
    bool has_key = history_life_at(cluster, person) != NO_LIFE;
    if (is_complete && !history_was_true(FACT_ERASED + life)) {
        return "no cluster has made an erasure that is listed as complete";
    }
    if (is_complete != ((now->certified >> person & 1) != 0)) {
        return "the complete erasures differ from the certificates";
    }
    if (was_open && !is_open && !(has_key ? is_dropped : is_complete || is_dropped)) {
        return "a request has disappeared";
    }
    if ((awaits || is_suspended) && now->facts[FACT_HIDDEN + person]->value) {
        return "a hidden person is listed as unchanged";
    }
    if ((awaits || is_suspended) && is_suspended != now->facts[FACT_HELD + person]->value) {
        return "the state of a request contradicts the holds";
    }
    return is_open && has_key && !now->facts[FACT_HIDDEN + person]->value && !awaits &&
                   !is_suspended
               ? "an undecided request is omitted"
               : NULL;
}

void check_report(const struct cluster *cluster, struct sr_view *view, const struct snapshot *now)
{
    json_t *tables = build_tables(view);
    for (unsigned person = 0; person < history.person_count; person++) {
        const char *contradiction = find_contradiction(cluster, now, tables, person);
        if (contradiction != NULL) {
            world_violate("report: %s: cluster %u, %s", contradiction, cluster->number,
                          HISTORY_NAME(FACT_HELD + person));
        }
    }
    json_decref(tables);
}
