/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds an answer of `strongroom evidence`. A call that fails is a finding, so that no answer is
 * "ok" for lack of knowledge.
 */
#include <stdarg.h>
#include <string.h>

#include "base/check.h"
#include "client/cli/evidence.h"
#include "storage/backup/rfc3339.h"

static const char *const verdicts[EVIDENCE_VERDICTS] = {"ok", "unknown", "attention"};

static json_t *escaped(const void *data, size_t size)
{
    struct sr_buf text = {0};
    text_escape((struct strongroom_bytes){data, size}, false, &text);
    json_t *value = json_stringn(text.size > 0 ? (const char *)text.data : "", text.size);
    sr_buf_close(&text);
    return value;
}

json_t *evidence_begin(struct evidence *evidence, const char *id, const char *question)
{
    evidence->answer = json_pack("{ss ss ss s[] s[]}", "id", id, "question", question, "verdict",
                                 verdicts[EVIDENCE_OK], "findings", "tables");
    return evidence->answer;
}

void evidence_say(struct evidence *evidence, enum evidence_verdict verdict, const char *format, ...)
{
    char text[2 * SR_ERR_TEXT_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    evidence_row(json_object_get(evidence->answer, "findings"), "{ss so}", "verdict",
                 verdicts[verdict], "text", escaped(text, strlen(text)));
    json_t *so_far = json_object_get(evidence->answer, "verdict");
    if (verdict != EVIDENCE_OK &&
        strcmp(json_string_value(so_far), verdicts[EVIDENCE_ATTENTION]) != 0) {
        json_string_set(so_far, verdicts[verdict]);
    }
}

json_t *evidence_table(struct evidence *evidence, const char *title, const char *command)
{
    json_t *rows = json_array();
    evidence_row(json_object_get(evidence->answer, "tables"), "{ss ss so}", "title", title,
                 "command", command, "rows", rows);
    return rows;
}

void evidence_row(json_t *rows, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    sr_check(json_array_append_new(rows, json_vpack_ex(NULL, 0, format, arguments)) == 0);
    va_end(arguments);
}

json_t *evidence_bytes(const void *data, size_t size)
{
    json_t *value = json_stringn(data, size);
    return value != NULL ? value : escaped(data, size);
}

json_t *evidence_text(const char *text)
{
    return evidence_bytes(text, strlen(text));
}

json_t *evidence_texts(char *const *texts, size_t count)
{
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++) {
        json_array_append_new(list, evidence_text(texts[i]));
    }
    return list;
}

json_t *evidence_time(uint64_t ms)
{
    char text[SR_RFC3339_CHARS];
    return ms == 0 ? json_null() : json_string(sr_rfc3339_text(ms, text));
}

/* All empty messages are the same on the wire. */
static const Strongroom__V1__MemberStatusRequest empty =
    STRONGROOM__V1__MEMBER_STATUS_REQUEST__INIT;

const void *evidence_ask(struct evidence *evidence, const char *method,
                         const ProtobufCMessage *request, const ProtobufCMessageDescriptor *answer)
{
    struct sr_err err = {0};
    const void *response = sr_remote_call(&evidence->remote, method, REMOTE_READ,
                                      request != NULL ? request : &empty.base, answer, NULL, &err);
    if (response == NULL) {
        evidence_say(evidence, EVIDENCE_UNKNOWN, "The cluster did not tell: %s", err.text);
    }
    return response;
}

const void *evidence_ask_member(struct evidence *evidence, size_t place, const char *method,
                                const ProtobufCMessageDescriptor *answer)
{
    struct sr_remote *node = &evidence->nodes[place];
    struct sr_err err = {0};
    const void *response =
        node->endpoint_count == 0 || node->advice != NULL
            ? NULL
            : sr_remote_call(node, method, REMOTE_READ, &empty.base, answer, NULL, &err);
    if (response == NULL) {
        evidence_say(evidence, EVIDENCE_UNKNOWN, "Member %s did not tell%s%s",
                     member_name(evidence->members->members[place]),
                     err.status != SR_OK ? ": " : ".", err.text);
    }
    return response;
}
