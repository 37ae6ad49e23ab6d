/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements strongroom_find, which reads one page of a lookup in one of the server's indexes. An
 * option that a lookup cannot honor is rejected, because ignoring a revision would
 * return records that look right.
 */
#include "client/lib/api/kv.h"
#include "client/lib/core/reserved.h"
#include "proto/index.pb-c.h"
#include "proto/message.h"

static void on_page(struct call *call)
{
    const Strongroom__V1__FindResponse *page = call->response;
    struct strongroom_result *result = &call->result;
    if (call_is_ok(call) && (result->records = kv_records(call, page->kvs, page->n_kvs)) != NULL) {
        result->record_count = page->n_kvs;
        result->page_token = bytes_of(page->next_page_token);
        result->more = page->next_page_token.len > 0;
        result->revision = kv_revision(call, page->header);
    }
}

static void send_query(struct call *call, const struct strongroom_query *query, int64_t limit)
{
    Strongroom__V1__FindRequest request = STRONGROOM__V1__FIND_REQUEST__INIT;
    request.index = sr_unconst(query->index);
    request.values = sr_unconst(query->values);
    request.n_values = query->value_count;
    request.all = query->all;
    request.start = sr_unconst(query->start);
    request.end = sr_unconst(query->end);
    request.prefix = binary_of(query->prefix);
    request.page_token = binary_of(query->page_token);
    request.descending = (call->flags & STRONGROOM_DESCENDING) != 0;
    request.keys_only = (call->flags & STRONGROOM_KEYS_ONLY) != 0;
    request.limit = limit;
    call_send(call, SR_METHOD_INDEX_FIND, CALL_READ, &request.base, on_page);
}

/* protobuf-c would send NULL as an empty string, which is another value. */
static bool lacks_value(const struct strongroom_query *query)
{
    for (size_t i = 0; i < query->value_count; i++) {
        if (query->values == NULL || query->values[i] == NULL) {
            return true;
        }
    }
    return false;
}

enum strongroom_code strongroom_find(struct strongroom *client,
                                     const struct strongroom_query *query,
                                     const struct strongroom_options *options,
                                     const struct strongroom_result **ret)
{
    struct call *call = call_begin(client, &options);
    if (call != NULL && (query == NULL || query->index == NULL)) {
        call_fail(call, STRONGROOM_INVALID, "the query names no index");
    } else if (call != NULL && USES_RESERVED(query)) {
        call_fail(call, STRONGROOM_INVALID, RESERVED_ERROR);
    } else if (call != NULL && lacks_value(query)) {
        call_fail(call, STRONGROOM_INVALID, "a value of the query is NULL");
    } else if (call != NULL && options->revision != 0) {
        call_fail(call, STRONGROOM_INVALID, "a lookup does not support a revision");
    } else if (call != NULL) {
        send_query(call, query, options->limit);
    }
    return call_run(client, call, ret);
}
