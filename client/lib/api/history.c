/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements strongroom_revision_at and strongroom_history.
 */
#include "client/lib/api/kv.h"
#include "proto/history.pb-c.h"

static void on_revision(struct call *call)
{
    if (call_is_ok(call)) {
        call->result.revision =
            ((const Strongroom__V1__RevisionAtResponse *)call->response)->revision;
    }
}

enum strongroom_code strongroom_revision_at(struct strongroom *client, uint64_t time_ms,
                                            const struct strongroom_options *options,
                                            const struct strongroom_result **ret)
{
    Strongroom__V1__RevisionAtRequest request = STRONGROOM__V1__REVISION_AT_REQUEST__INIT;
    struct call *call = call_begin(client, &options);
    request.time_ms = time_ms;
    if (call != NULL) {
        call_send(call, SR_METHOD_HISTORY_REVISION_AT, CALL_READ, &request.base, on_revision);
    }
    return call_run(client, call, ret);
}

static void on_history(struct call *call)
{
    const Strongroom__V1__HistoryResponse *page = call->response;
    struct strongroom_change *changes =
        call_is_ok(call) ? call_alloc(call, &call->arena, page->n_versions * sizeof(*changes))
                         : NULL;
    if (changes == NULL) {
        return;
    }
    for (size_t i = 0; i < page->n_versions; i++) {
        const Strongroom__V1__Version *one = page->versions[i];
        if (one->kv == NULL) {
            call_fail(call, STRONGROOM_PROTOCOL, "a version has no key");
            return;
        }
        changes[i] = (struct strongroom_change){.record = kv_record(one->kv),
                                                .is_delete = one->deleted,
                                                .time_ms = one->time_ms,
                                                .size = one->size,
                                                .author = one->author,
                                                .on_behalf_of = one->on_behalf_of,
                                                .purpose = one->purpose};
    }
    call->result.changes = changes;
    call->result.change_count = page->n_versions;
    call->result.page_token = bytes_of(page->next_page_token);
    call->result.more = page->next_page_token.len > 0;
    call->result.number = page->compact_revision;
    call->result.revision = page->header != NULL ? page->header->revision : 0;
}

enum strongroom_code strongroom_history(struct strongroom *client, struct strongroom_bytes key,
                                        const struct strongroom_bounds *bounds,
                                        struct strongroom_bytes page_token,
                                        const struct strongroom_options *options,
                                        const struct strongroom_result **ret)
{
    Strongroom__V1__HistoryRequest request = STRONGROOM__V1__HISTORY_REQUEST__INIT;
    struct call *call = call_begin(client, &options);
    struct key_range range;
    if (call != NULL && kv_keys(call, &call->scratch, key, options, &range)) {
        request.key = range.key;
        request.range_end = range.end;
        request.limit = options->limit;
        request.with_values = (options->flags & STRONGROOM_KEYS_ONLY) == 0;
        request.page_token = binary_of(page_token);
        request.oldest_first = (options->flags & STRONGROOM_OLDEST_FIRST) != 0;
        if (bounds != NULL) {
            request.min_revision = bounds->min_revision;
            request.max_revision = bounds->max_revision;
            request.min_time_ms = bounds->min_time_ms;
            request.max_time_ms = bounds->max_time_ms;
        }
        call_send(call, SR_METHOD_HISTORY_LIST, CALL_READ, &request.base, on_history);
    }
    return call_run(client, call, ret);
}
