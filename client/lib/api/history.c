/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements strongroom_revision_at, strongroom_history, and strongroom_changes.
 *
 * Each call reads one page, and the application passes its token or position to the next. So the
 * library keeps no state between pages, and any node can serve each of them. A page is delivered
 * whole or not at all: the result is set only after every element has been converted. Its strings
 * point into the unpacked response, which lives as long as the call.
 */
#include <string.h>

#include "client/lib/api/kv.h"
#include "client/lib/core/reserved.h"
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

/* @version may be NULL. False: it is invalid, and @call has failed. */
static bool convert_version(struct call *call, const Strongroom__V1__Version *version,
                            struct strongroom_change *ret)
{
    if (version == NULL || version->kv == NULL) {
        call_fail(call, STRONGROOM_PROTOCOL, "a version has no key");
        return false;
    }
    *ret = (struct strongroom_change){.record = kv_record(version->kv),
                                      .is_delete = version->deleted,
                                      .time_ms = version->time_ms,
                                      .size = version->size,
                                      .author = version->author,
                                      .on_behalf_of = version->on_behalf_of,
                                      .purpose = version->purpose,
                                      .end_user_verified = version->end_user_verified};
    if (version->origin == NULL) {
        return true;
    }
    struct strongroom_origin *origin = call_alloc(call, &call->arena, sizeof(*origin));
    if (origin != NULL) {
        *origin = (struct strongroom_origin){.time_ms = version->origin->time_ms,
                                             .author = version->origin->author,
                                             .on_behalf_of = version->origin->on_behalf_of,
                                             .purpose = version->origin->purpose};
    }
    ret->origin = origin;
    return origin != NULL;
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
        if (!convert_version(call, page->versions[i], &changes[i])) {
            return;
        }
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
    if (call != NULL && USES_RESERVED(bounds)) {
        call_fail(call, STRONGROOM_INVALID, RESERVED_ERROR);
    } else if (call != NULL && kv_keys(call, &call->scratch, key, options, &range)) {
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

/* ---- The change feed ---- */

#define SAME_TYPE(name) ((int)STRONGROOM_FEED_##name == (int)STRONGROOM__V1__CHANGE__TYPE__##name)
_Static_assert(SAME_TYPE(PUT) && SAME_TYPE(DELETE) && SAME_TYPE(HIDE) && SAME_TYPE(RESTORE) &&
                   SAME_TYPE(ERASE) && SAME_TYPE(PURGE),
               "the types of changes have the numbers of the protocol");

/* False: @call has failed. */
static bool convert_change(struct call *call, const Strongroom__V1__Change *change,
                           struct strongroom_feed_change *ret)
{
    *ret = (struct strongroom_feed_change){.type = (enum strongroom_feed_type)change->type,
                                           .revision = change->revision,
                                           .time_ms = change->time_ms,
                                           .key = bytes_of(change->key),
                                           .subject = bytes_of(change->subject),
                                           .before_revision = change->before_revision};
    /* A consumer that skipped such a change might keep records that it must delete. */
    if (ret->type < STRONGROOM_FEED_PUT || ret->type > STRONGROOM_FEED_PURGE) {
        call_fail(call, STRONGROOM_PROTOCOL, "a change has an unknown type");
        return false;
    }
    if (ret->type != STRONGROOM_FEED_PUT && ret->type != STRONGROOM_FEED_DELETE) {
        return true;
    }
    struct strongroom_change *version = call_alloc(call, &call->arena, sizeof(*version));
    ret->version = version;
    return version != NULL && convert_version(call, change->version, version);
}

static void on_changes(struct call *call)
{
    const Strongroom__V1__ChangesResponse *response = call->response;
    struct strongroom_feed_page *page =
        call_is_ok(call) ? call_alloc(call, &call->arena, sizeof(*page)) : NULL;
    struct strongroom_feed_change *changes =
        page != NULL ? call_alloc(call, &call->arena, response->n_changes * sizeof(*changes))
                     : NULL;
    if (changes == NULL) {
        return;
    }
    for (size_t i = 0; i < response->n_changes; i++) {
        if (!convert_change(call, response->changes[i], &changes[i])) {
            return;
        }
    }
    *page = (struct strongroom_feed_page){.changes = changes,
                                          .change_count = response->n_changes,
                                          .position = bytes_of(response->position),
                                          .complete_revision = response->complete_revision,
                                          .is_retained = response->retained};
    call->result.feed = page;
    call->result.more = response->more;
    call->result.revision = response->header != NULL ? response->header->revision : 0;
}

/* Derives the range and the pattern of @request from @keys. A position is valid only for the same
 * two, so all clients derive them alike (decision 0268). False: @call has failed. */
static bool select_keys(struct call *call, struct strongroom_bytes keys,
                        const struct strongroom_options *options,
                        Strongroom__V1__ChangesRequest *request)
{
    const char *star = keys.data != NULL ? memchr(keys.data, '*', keys.size) : NULL;
    struct strongroom_bytes prefix = {keys.data,
                                      star != NULL ? (size_t)(star - keys.data) : keys.size};
    struct strongroom_options as_prefix = *options;
    struct key_range range;
    as_prefix.flags |= STRONGROOM_PREFIX;
    if (!kv_keys(call, &call->scratch, prefix, &as_prefix, &range)) {
        return false;
    }
    request->key = range.key;
    request->range_end = range.end;
    if (star == NULL) {
        return true;
    }
    /* The server validates the pattern, but would receive only the part before a NUL. */
    if (memchr(keys.data, 0, keys.size) != NULL) {
        call_fail(call, STRONGROOM_INVALID, "a key pattern must not contain a NUL");
        return false;
    }
    request->pattern = call_copy(call, &call->scratch, keys);
    return request->pattern != NULL;
}

enum strongroom_code strongroom_changes(struct strongroom *client, struct strongroom_bytes keys,
                                        struct strongroom_bytes position,
                                        const struct strongroom_options *options,
                                        const struct strongroom_result **ret)
{
    Strongroom__V1__ChangesRequest request = STRONGROOM__V1__CHANGES_REQUEST__INIT;
    struct call *call = call_begin(client, &options);
    if (call != NULL && select_keys(call, keys, options, &request)) {
        request.position = binary_of(position);
        /* A position takes precedence, so that a loop can pass the same options for every page. */
        request.after_revision = position.size == 0 ? options->revision : 0;
        request.limit = options->limit;
        call_send(call, SR_METHOD_HISTORY_CHANGES, CALL_READ, &request.base, on_changes);
    }
    return call_run(client, call, ret);
}
