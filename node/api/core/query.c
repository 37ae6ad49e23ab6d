/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the handlers of read-only methods for other threads, so that each fact has one
 * implementation.
 *
 * A thread posts a query and waits. The loop admits it like a call, waits for a read index if the
 * method needs one, runs the handler, and posts the query back. This bypasses the pipeline instead
 * of adding an exception to it, so no call of a client can be mistaken for a query.
 *
 * The thread may give up at any time. So it and the loop each have a reference, and the thread
 * reads the outcome only after the query has come back.
 */
#include "node/api/core/query.h"

#include "base/clock.h"
#include "node/api/core/internal.h"
#include "proto/message.h"

#define STOP_POLL_MS 50
/* A loop locates its master key for one call at a time, and two reports can coincide. */
#define BUSY_ATTEMPTS 20

struct api_queries {
    struct sr_mailbox posted;
    struct sr_list running;
    bool is_stopped;
};

struct query {
    struct sr_msg msg;
    struct sr_list link; /* in api_queries.running */
    atomic_int references;
    struct sr_mailbox returned;
    enum sr_method_id method;
    struct sr_buf request;
    struct sr_call call;
    enum sr_api_error error;
    struct sr_buf response; /* or the text of the error */
};

/* None of these changes anything, or returns a record or a secret. */
static bool is_permitted(enum sr_method_id method)
{
    switch (method) {
    case SR_METHOD_AUDIT_READ:
    case SR_METHOD_AUDIT_STATUS:
    case SR_METHOD_BACKUP_STATUS:
    case SR_METHOD_CLUSTER_MEMBER_STATUS:
    case SR_METHOD_ENCRYPTION_LIST:
    case SR_METHOD_ERASURE_LIST_CLOSED:
    case SR_METHOD_ERASURE_LIST_DUE:
    case SR_METHOD_ERASURE_STATUS:
    case SR_METHOD_ETCD_CLUSTER_MEMBER_LIST:
    case SR_METHOD_NODE_TLS_STATUS:
    case SR_METHOD_POLICY_DESCRIBE_ACCESS:
    case SR_METHOD_POLICY_GET:
    case SR_METHOD_POLICY_LIST_HOLDS:
        return true;
    default:
        return false;
    }
}

static void release(struct query *query)
{
    if (atomic_fetch_sub(&query->references, 1) == 1) {
        (void)sr_mailbox_take(&query->returned);
        sr_mailbox_close(&query->returned);
        sr_call_release(&query->call);
        sr_buf_close(&query->request);
        sr_buf_wipe(&query->response);
        sr_free(query);
    }
}

/* ---- The loop ---- */

static void finish(struct sr_call *call, enum sr_api_error error, struct sr_bytes response)
{
    struct query *query = sr_container(call, struct query, call);
    query->error = error;
    sr_buf_append(&query->response, response.data, response.size);
    sr_list_remove(&query->link);
    sr_mailbox_post(&query->returned, &query->msg);
    release(query);
}

static void on_reply(struct sr_call *call, struct sr_buf *message)
{
    finish(call, SR_API_NONE, sr_buf_bytes(message));
    sr_buf_clear(message);
}

static void on_reject(struct sr_call *call, const struct sr_failure *failure)
{
    finish(call, failure->error, sr_bytes_of(failure->text));
}

/* A few threads each wait for one page, so queries need no memory budget. */
static bool on_read(struct sr_call *call)
{
    (void)call;
    return true;
}

static bool on_reserve(struct sr_call *call, size_t size)
{
    (void)size;
    return on_read(call);
}

/* The permitted methods are unary, so they use no other operation. */
static const struct sr_call_operations operations = {
    .reply = on_reply, .reject = on_reject, .read = on_read, .reserve = on_reserve};

bool api_is_query(const struct sr_call *call)
{
    return call->operations == &operations;
}

static void resume(struct sr_api *api, struct api_pending *pending, struct sr_result *result);

static void run(struct sr_api *api, struct sr_call *call, bool is_caught_up)
{
    static const struct api_pending_ops ops = {.source = API_FROM_CLUSTER, .resume = resume};
    const struct api_method *method = api->methods[sr_container(call, struct query, call)->method];
    api_assign_identity(api, call); /* this also refreshes the policy and the permissions */
    ProtobufCMessage *message = api_unpack_request(api, call);
    unsigned flags = message != NULL && method->flags_for != NULL
                         ? method->flags_for(method->flags, message)
                         : method->flags;
    enum sr_api_error error =
        message == NULL ? SR_API_REQUEST_MALFORMED : api_admit(api, call, flags);
    if (error != SR_API_NONE) {
        sr_call_fail_api(call, error);
    } else if (is_caught_up || (flags & LINEARIZABLE) == 0) {
        method->handle(api, call, message);
    } else {
        struct api_pending *pending = api_suspend(api, call, &ops);
        if (pending != NULL) {
            (void)api_read_index(api, pending);
        }
    }
    sr_arena_reset(&api->arena);
}

static void resume(struct sr_api *api, struct api_pending *pending, struct sr_result *result)
{
    (void)result;
    run(api, api_pending_drop(api, pending), true);
}

static void start_posted(struct sr_api *api)
{
    struct api_queries *queries = api_state(api, &api_query_service);
    struct sr_msg *next = queries->is_stopped ? NULL : sr_mailbox_take(&queries->posted);
    while (next != NULL) {
        struct query *query = sr_container(next, struct query, msg);
        next = next->next;
        sr_list_append(&queries->running, &query->link);
        run(api, &query->call, false);
    }
}

void api_queries_stop(struct sr_api *api)
{
    struct api_queries *queries = api_state(api, &api_query_service);
    queries->is_stopped = true;
    while (!sr_list_is_empty(&queries->running)) {
        struct sr_call *call = &sr_container(queries->running.next, struct query, link)->call;
        api_call_cancel(api, call);
        sr_call_fail_api(call, SR_API_STOPPED);
    }
}

static void wake_loop(void *mailbox)
{
    sr_mailbox_wake(mailbox);
}

static void *open_queries(struct sr_api *api)
{
    struct api_queries *queries = sr_zalloc(sizeof(*queries));
    sr_mailbox_init(&queries->posted, wake_loop, api->mailbox);
    sr_list_init(&queries->running);
    return queries;
}

static void close_queries(void *state)
{
    struct api_queries *queries = state;
    for (struct sr_msg *next = sr_mailbox_take(&queries->posted); next != NULL;) {
        struct query *query = sr_container(next, struct query, msg);
        next = next->next;
        release(query);
    }
    sr_mailbox_close(&queries->posted);
    sr_free(queries);
}

static const struct api_method no_methods[] = {{0}};

const struct api_service api_query_service = {
    .methods = no_methods, .open = open_queries, .close = close_queries, .wake = start_posted};

/* ---- The waiting thread ---- */

static struct query *new_query(enum sr_method_id method, struct sr_bytes request)
{
    struct query *query = sr_zalloc(sizeof(*query));
    atomic_init(&query->references, 2);
    sr_list_init(&query->link);
    sr_mailbox_init(&query->returned, NULL, NULL);
    sr_buf_append(&query->request, request.data, request.size);
    query->method = method;
    query->call = (struct sr_call){.operations = &operations,
                                   .path = sr_method(method)->path,
                                   .message = sr_buf_bytes(&query->request),
                                   .actor = "",
                                   .token = "",
                                   .started_ns = sr_clock_monotonic_ns(),
                                   .deadline_ns = UINT64_MAX};
    return query;
}

static enum sr_api_error await_outcome(struct query *query, const atomic_bool *stop,
                                       struct sr_buf *out)
{
    sr_buf_wipe(out);
    while (sr_mailbox_take(&query->returned) == NULL) {
        if (atomic_load(stop)) {
            sr_buf_append_text(out, "the query was canceled");
            return SR_API_STOPPED;
        }
        sr_mailbox_wait(&query->returned, STOP_POLL_MS);
    }
    *out = SR_TAKE(query->response);
    return query->error;
}

enum sr_grpc_code api_query(struct api_queries *queries, enum sr_method_id method,
                            struct sr_bytes request, const atomic_bool *stop, struct sr_buf *out)
{
    sr_check(is_permitted(method));
    enum sr_api_error error = SR_API_NONE;
    unsigned attempts = 0;
    do {
        struct query *query = new_query(method, request);
        sr_mailbox_post(&queries->posted, &query->msg);
        error = await_outcome(query, stop, out);
        release(query);
    } while (error == SR_API_TOO_MANY_REQUESTS && ++attempts < BUSY_ATTEMPTS &&
             sr_clock_sleep(STOP_POLL_MS, stop));
    return sr_failure_of(error, NULL).code;
}
