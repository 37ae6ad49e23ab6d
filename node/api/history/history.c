/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves the History service. Its methods are reads that run in batches like a Range. They are
 * linearizable, unless an export requests otherwise.
 */
#include "node/api/history/history.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/rfc3339.h"
#include "node/api/auth/auth.h"
#include "proto/message.h"
#include "proto/rejection.h"
#include "proto/shared.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/history/retention.h"
#include "storage/state/history/changes.h"
#include "storage/state/history/export.h"
#include "storage/state/history/feed_position.h"
#include "storage/state/history/time_search.h"
#include "storage/state/history/versions.h"

#define SMALL_PAGE_MAX 100 /* versions */

static void start_read(struct sr_api *api, struct api_pending *pending, bool is_serializable)
{
    /* The audit event of a recorded call is as good as a read index. */
    if (is_serializable || pending->call->is_recorded) {
        api_schedule_read(api, pending);
    } else {
        (void)api_read_index(api, pending);
    }
}

/* ---- RevisionAt ---- */

struct time_read {
    struct sr_time_search search;
    bool is_compacted;
    bool may_precede_takeover;
    int64_t header_revision;
};

static struct time_read *time_read_of(struct api_pending *pending)
{
    return API_PENDING_STATE(pending, struct time_read);
}

static int authorize_time(struct sr_api *api, struct api_pending *pending, struct sr_view *view,
                          struct api_batch *batch)
{
    (void)view;
    return sr_reject(&batch->err, api_reidentify(api, pending->call));
}

static int step_time(struct api_pending *pending, struct sr_view *view, struct api_batch *batch)
{
    struct time_read *read = time_read_of(pending);
    SR_AUTO(sr_retention_close) struct sr_retention retention = sr_view_retention(view);
    read->search.includes_retained = sr_retains_any(retention);
    int status = sr_time_search_step(&read->search, view, batch->work_max, &batch->err);

    read->header_revision = sr_view_revision(view);
    read->may_precede_takeover = sr_time_may_precede_takeover(view, read->search.revision);
    read->is_compacted = status == SR_NOT_FOUND;
    return read->is_compacted ? SR_OK : status;
}

static void finish_time(struct sr_api *api, struct api_pending *pending, uint64_t term)
{
    (void)term;
    struct time_read read = *time_read_of(pending);
    struct sr_call *call = api_pending_drop(api, pending);
    Strongroom__V1__RevisionAtResponse response = STRONGROOM__V1__REVISION_AT_RESPONSE__INIT;
    char oldest[SR_RFC3339_CHARS];
    char text[256];

    if (read.is_compacted) {
        (void)snprintf(text, sizeof(text),
                       "%s: the oldest available time is %s; for an earlier one, restore a backup "
                       "with `strongroom takeover restore --at TIME`",
                       sr_api_error_text(SR_API_TIME_COMPACTED),
                       sr_rfc3339_text(read.search.oldest_ms, oldest));
        struct sr_failure failure = sr_failure_of(SR_API_TIME_COMPACTED, text);
        failure.detail = oldest;
        sr_call_fail_with(call, failure);
        return;
    }
    response.revision = read.search.revision;
    response.may_precede_takeover = read.may_precede_takeover;
    api_reply(api, call, read.header_revision, &response.base);
}

static void reset_time(struct api_pending *pending)
{
    (void)pending; /* the search holds no memory, so it keeps its progress */
}

static void handle_revision_at(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    static const struct api_pending_ops ops = {.source = API_FROM_CLUSTER,
                                               .read = authorize_time,
                                               .step = step_time,
                                               .finish = finish_time,
                                               .reset = reset_time};
    struct api_pending *pending = api_suspend(api, call, &ops);

    if (pending != NULL) {
        *time_read_of(pending) = (struct time_read){
            .search = {.time_ms = ((Strongroom__V1__RevisionAtRequest *)message)->time_ms}};
        start_read(api, pending, false);
    }
}

/* ---- List, Export, and Changes, which each read one page ---- */

struct list_read {
    struct sr_buf body;
    int64_t header_revision;
    int64_t fork_revision; /* not 0: the feed cannot continue, and there is no page */
};

static struct list_read *list_read_of(struct api_pending *pending)
{
    return API_PENDING_STATE(pending, struct list_read);
}

/* Whether @request is for a range inside a hidden subject. An empty result would state that the
 * cluster holds nothing about that person, although the erasure can still be canceled. */
static bool is_inside_hidden(const struct sr_view *view,
                             const Strongroom__V1__HistoryRequest *request)
{
    const struct sr_hidden_subject *hidden = sr_view_hides(view, sr_bytes_from(request->key));
    if (hidden == NULL || request->range_end.len < hidden->prefix.size) {
        return false;
    }
    size_t last = hidden->prefix.size - 1;
    bool may_be_prefix_end = request->range_end.len == hidden->prefix.size;
    return memcmp(request->range_end.data, hidden->prefix.data, last) == 0 &&
           request->range_end.data[last] <= hidden->prefix.data[last] + may_be_prefix_end;
}

/* A rejection cannot carry a detail, so finish_list reports the one that has a fork revision. */
static int read_changes(struct list_read *read, const Strongroom__V1__ChangesRequest *request,
                        struct sr_view *view, struct sr_err *err)
{
    int status = sr_changes_page(request, view, &read->body, err);
    bool is_replaced = sr_rejection(status, err) == SR_API_POSITION_REPLACED;
    read->fork_revision = is_replaced ? sr_feed_fork_revision(request, view) : 0;
    return read->fork_revision != 0 ? SR_OK : status;
}

static void fail_at_fork(struct sr_call *call, int64_t fork_revision)
{
    char revision[24];
    char text[256];
    (void)snprintf(revision, sizeof(revision), "%" PRId64, fork_revision);
    (void)snprintf(text, sizeof(text), "%s; the histories parted after revision %s",
                   sr_api_error_text(SR_API_POSITION_REPLACED), revision);
    struct sr_failure failure = sr_failure_of(SR_API_POSITION_REPLACED, text);
    failure.detail = revision;
    sr_call_fail_with(call, failure);
}

static int read_page(struct api_pending *pending, const ProtobufCMessage *request,
                     struct sr_view *view, struct sr_err *err)
{
    if (request->descriptor == &strongroom__v1__export_request__descriptor) {
        return sr_export_page((const Strongroom__V1__ExportRequest *)request, view,
                              &list_read_of(pending)->body, err);
    }
    if (request->descriptor == &strongroom__v1__changes_request__descriptor) {
        return read_changes(list_read_of(pending), (const Strongroom__V1__ChangesRequest *)request,
                            view, err);
    }
    if (is_inside_hidden(view, (const void *)request)) {
        return sr_reject(err, SR_API_SUBJECT_HIDDEN);
    }
    return sr_versions_list((const Strongroom__V1__HistoryRequest *)request, view,
                            &list_read_of(pending)->body, err);
}

static int step_list(struct api_pending *pending, struct sr_view *view, struct api_batch *batch)
{
    struct list_read *read = list_read_of(pending);
    int status = read_page(pending, batch->input, view, &batch->err);
    read->header_revision = sr_view_revision(view);
    batch->held_bytes = read->body.size;
    return status;
}

static void finish_list(struct sr_api *api, struct api_pending *pending, uint64_t term)
{
    struct list_read read = *list_read_of(pending);

    list_read_of(pending)->body = (struct sr_buf){0};
    struct sr_call *call = api_pending_drop(api, pending);
    if (read.fork_revision != 0) {
        fail_at_fork(call, read.fork_revision);
    } else {
        api_reply_with(api, call, read.header_revision, term, &read.body);
    }
    sr_buf_close(&read.body);
}

static void reset_list(struct api_pending *pending)
{
    sr_buf_close(&list_read_of(pending)->body);
}

static void start_page(struct sr_api *api, struct sr_call *call, ProtobufCBinaryData key,
                       enum api_read_size size, bool is_serializable)
{
    static const struct api_pending_ops ops = {.source = API_FROM_CLUSTER,
                                               .read = api_authorize_batch,
                                               .step = step_list,
                                               .finish = finish_list,
                                               .reset = reset_list};

    if (key.len == 0) {
        sr_call_fail_api(call, SR_API_KEY_NOT_PROVIDED);
        return;
    }
    struct api_pending *pending = api_suspend(api, call, &ops);
    if (pending != NULL) {
        *list_read_of(pending) = (struct list_read){0};
        pending->read_size = size;
        start_read(api, pending, is_serializable);
    }
}

static void handle_list(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const Strongroom__V1__HistoryRequest *request = (const void *)message;
    /* A page is read in one batch. Bounds can make it pass any number of versions. */
    bool is_small = request->range_end.len == 0 && request->limit <= SMALL_PAGE_MAX &&
                    request->min_revision == 0 && request->max_revision == 0 &&
                    request->min_time_ms == 0 && request->max_time_ms == 0;
    start_page(api, call, request->key, is_small ? API_READ_SCAN : API_READ_BULK, false);
}

static void handle_export(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const Strongroom__V1__ExportRequest *request = (const Strongroom__V1__ExportRequest *)message;
    start_page(api, call, request->key, API_READ_BULK, request->serializable);
}

static void handle_changes(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    start_page(api, call, ((Strongroom__V1__ChangesRequest *)message)->key, API_READ_BULK, false);
}

/* Learners serve serializable reads. */
static unsigned export_flags(unsigned flags, const ProtobufCMessage *message)
{
    return ((const Strongroom__V1__ExportRequest *)message)->serializable ? flags | ON_LEARNER
                                                                          : flags;
}

static const struct api_method methods[] = {
    {SR_METHOD_HISTORY_REVISION_AT, handle_revision_at, .flags = 0},
    {SR_METHOD_HISTORY_LIST, handle_list, .flags = 0, .returns_records = true},
    {SR_METHOD_HISTORY_CHANGES, handle_changes, .flags = 0, .returns_records = true},
    {SR_METHOD_HISTORY_EXPORT, handle_export, .flags = 0, .flags_for = export_flags,
     .returns_records = true},
    {0},
};

const struct api_service api_history_service = {.methods = methods};
