/* SPDX-License-Identifier: Apache-2.0
 *
 * Converts an AuditQuery to the conditions and the index filters that `strongroom audit search`
 * uses, so that both find the same entries. A query that can match nothing is rejected, because an
 * empty result would look like proof that nothing has happened.
 */
#include "storage/state/review/audit_query.h"

#include "proto/limits.h"
#include "proto/message.h"
#include "proto/rejection.h"
#include "storage/audit/operations.h"
#include "storage/mvcc/audit/audit_table.h"
#include "storage/state/audit/audit_step.h"

/* Of all conditions but the subject. They are evaluated for each index page and each entry. */
#define CONDITIONS_BYTES_MAX 4096

static const char *condition_of(const char *text)
{
    return text[0] != 0 ? text : NULL;
}

static bool is_valid(const Strongroom__V1__AuditQuery *message)
{
    ProtobufCBinaryData subject = message->subject;
    return subject.len <= SR_KEY_BYTES_MAX &&
           protobuf_c_message_get_packed_size(&message->base) <=
               subject.len + CONDITIONS_BYTES_MAX &&
           (subject.len == 0 || memchr(subject.data, 0, subject.len) == NULL) &&
           (message->until_ms == 0 || message->since_ms <= message->until_ms) &&
           sr_audit_operations_exist(condition_of(message->operations), message->only_denied);
}

static void add_filter(struct sr_review_query *query, const char *operations, uint64_t since_ms)
{
    size_t at = query->filters.count++;
    query->items[at] = sr_audit_query_filter(&query->conditions, operations, since_ms);
    query->pointers[at] = &query->items[at];
    query->filters.list = query->pointers;
}

int sr_review_query_open(const Strongroom__V1__AuditQuery *message, struct sr_review_query *ret,
                         struct sr_err *err)
{
    static const Strongroom__V1__AuditQuery all = STRONGROOM__V1__AUDIT_QUERY__INIT;
    message = message != NULL ? message : &all;
    if (!is_valid(message)) {
        return sr_reject(err, SR_API_AUDIT_QUERY_INVALID);
    }
    sr_message_append(&ret->scope, &message->base);
    sr_buf_append(&ret->subject, message->subject.data, message->subject.len);
    sr_buf_append_u8(&ret->subject, 0);
    ret->conditions = (struct sr_audit_query){
        .key = message->subject.len > 0 ? (const char *)ret->subject.data : NULL,
        .is_prefix = true,
        .user = condition_of(message->user),
        .on_behalf_of = condition_of(message->on_behalf_of),
        .purpose = condition_of(message->purpose),
        .operation = condition_of(message->operations),
        .reads = message->reads,
        .writes = message->writes,
        .only_denied = message->only_denied,
        .since_ms = message->since_ms,
        .until_ms = message->until_ms};
    add_filter(ret, ret->conditions.operation, message->since_ms);
    if (message->since_ms != 0 && sr_audit_query_includes_watchers(&ret->conditions)) {
        add_filter(ret, "watch", 0);
    }
    return SR_OK;
}

void sr_review_query_close(struct sr_review_query *query)
{
    sr_buf_wipe(&query->scope);
    sr_buf_wipe(&query->subject);
}

uint64_t sr_review_head(struct sr_view *view)
{
    SR_AUTO(sr_audit_cursor_close) struct sr_audit_cursor cursor = sr_audit_cursor_of(view, NULL);
    return cursor.span.head.number;
}

int sr_review_step(struct sr_review_page *page, struct sr_view *view,
                   const struct sr_audit_step_request *request, sr_audit_each *each, void *arg,
                   struct sr_audit_step *ret, struct sr_err *err)
{
    SR_TRY(sr_audit_take_step(page->store, view, page->moved, request, ret, err));
    page->is_waiting = ret->result == SR_AUDIT_STEP_IN_PROGRESS;
    struct sr_reader reader = sr_reader_of(ret->blocks.data, ret->blocks.size);
    struct sr_audit_block block;
    while (sr_reader_left(&reader) > 0 && sr_audit_block_read(&reader, &block)) {
        page->examined += block.end.number - block.first + 1;
        SR_TRY(sr_audit_block_each(&block, each, arg, err));
    }
    return SR_OK;
}
