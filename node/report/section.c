/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds a section of the compliance report. A failed call becomes a finding, so that missing
 * information never yields the result "proved".
 *
 * The calls for one section are report_begin_section, any number of findings, conclusions, and
 * tables, and report_end_section. The result is that of the most severe finding, so their order
 * does not matter, and a proof cannot hide a fault. Sentences include names that clients have
 * chosen, so they are escaped here, once for all sections.
 */
#include <stdarg.h>
#include <string.h>

#include "base/check.h"
#include "base/rfc3339.h"
#include "base/text/escape.h"
#include "node/report/report.h"

static const char *const result_names[REPORT_RESULT_COUNT] = {
    "note", "event", "proved", "attested", "not verifiable", "not met"};

#define SENTENCE_BYTES_MAX 4096
#define REMEDY_REQUEST     "Run the report with the role audit, when `strongroom status` is healthy."

static json_t *escaped(const void *data, size_t size)
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    sr_escape((struct sr_bytes){data, size}, false, &text);
    json_t *value = json_stringn(text.size > 0 ? (const char *)text.data : "", text.size);
    return value;
}

json_t *report_begin_section(struct report *report, const char *id, const char *question)
{
    report->section = json_pack("{ss ss sn ss s[] s[]}", "id", id, "question", question, "result",
                                "conclusion", "", "findings", "tables");
    report->result = REPORT_NOTE;
    return report->section;
}

enum report_result report_end_section(struct report *report)
{
    /* Nothing was proved, for example because the section has returned early. */
    if (report->result == REPORT_NOTE) {
        report_not_verifiable(report, "Run the report again when `strongroom status` is healthy.",
                              "The cluster has returned no evidence.");
    }
    if (json_string_length(json_object_get(report->section, "conclusion")) == 0) {
        report_conclude(report, "Unknown.");
    }
    json_object_set_new(report->section, "result", json_string(result_names[report->result]));
    return report->result;
}

void report_conclude(struct report *report, const char *format, ...)
{
    sr_check(report->section != NULL);
    char text[SENTENCE_BYTES_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    const char *before = json_string_value(json_object_get(report->section, "conclusion"));
    json_t *added = escaped(text, strlen(text));
    json_object_set_new(
        report->section, "conclusion",
        json_sprintf("%s%s%s", before, *before != 0 ? " " : "", json_string_value(added)));
    json_decref(added);
}

void report_add_finding(struct report *report, enum report_result result, const char *remedy,
                        const char *format, ...)
{
    sr_check((remedy != NULL) == (result > REPORT_ATTESTED));
    sr_check(report->section != NULL && result < REPORT_RESULT_COUNT);
    char text[SENTENCE_BYTES_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    report_add_row(json_object_get(report->section, "findings"), "{ss so ss*}", "result",
                   result_names[result], "text", escaped(text, strlen(text)), "remedy", remedy);
    if (result != REPORT_EVENT && result > report->result) {
        report->result = result;
    }
}

bool report_check_request(struct report *report, const struct sr_err *err)
{
    if (err->status != SR_OK) {
        report_not_verifiable(report, REMEDY_REQUEST, "The request to the cluster failed: %s",
                              err->text);
    }
    return err->status == SR_OK;
}

json_t *report_add_table(struct report *report, const char *title, const char *command)
{
    sr_check(report->section != NULL);
    json_t *rows = json_array();
    report_add_row(json_object_get(report->section, "tables"), "{ss ss so}", "title", title,
                   "command", command, "rows", rows);
    return rows;
}

void report_add_row(json_t *rows, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    sr_check(json_array_append_new(rows, json_vpack_ex(NULL, 0, format, arguments)) == 0);
    va_end(arguments);
}

size_t report_row_bytes(const json_t *rows, size_t index)
{
    return json_dumpb(json_array_get(rows, index), NULL, 0, JSON_COMPACT);
}

void report_add_unique(json_t *list, json_t *item)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        if (json_equal(json_array_get(list, i), item)) {
            json_decref(item);
            return;
        }
    }
    json_array_append_new(list, item);
}

json_t *report_json_bytes(const void *data, size_t size)
{
    json_t *value = json_stringn(size > 0 ? data : "", size);
    /* Jansson rejects invalid UTF-8, and a NULL cell would abort report_add_row. */
    return value != NULL ? value : escaped(data, size);
}

json_t *report_json_text(const char *text)
{
    return report_json_bytes(text, strlen(text));
}

json_t *report_json_texts(char *const *texts, size_t count)
{
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++) {
        json_array_append_new(list, report_json_text(texts[i]));
    }
    return list;
}

json_t *report_json_time(uint64_t ms)
{
    char text[SR_RFC3339_CHARS];
    return ms == 0 ? json_null() : json_string(sr_rfc3339_text(ms, text));
}

const void *report_call(struct report *report, enum sr_method_id method,
                        const ProtobufCMessage *request)
{
    struct sr_err err = {0};
    const void *response = report_source_call(report->source, method, request, &err);
    if (response == NULL) {
        (void)report_check_request(report, &err);
    }
    return response;
}

const void *report_call_member(struct report *report, size_t index, enum sr_method_id method,
                               const ProtobufCMessage *request)
{
    sr_check(index < report->members->n_members);
    struct report_member *node = &report->nodes[index];
    struct sr_err err = {0};
    /* Several sections call each member, and each call to one that is down could wait for a
     * timeout. */
    const void *response = node->source == NULL || node->has_failed
                               ? NULL
                               : report_source_call(node->source, method, request, &err);
    if (response == NULL) {
        node->has_failed = true;
        report_not_verifiable(report, REMEDY_REQUEST, "Member %s did not respond%s%s",
                              member_name(report->members->members[index]),
                              err.status != SR_OK ? ": " : ".", err.text);
    }
    return response;
}
