/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines a call: one operation that the application or the library waits for. It may consist of
 * several requests. After each, a step runs that either sends the next or finishes the call.
 *
 *            ┌──call_send──► QUEUED ◄──retry──► SENT ──┐
 *    HELD ───┤                                         ├──► READY ──step──► HELD
 *            └──call_park──► PARKED ───────────────────┘
 *
 * The call's owner runs the steps: the waiting thread, strongroom_dispatch, or, for a background
 * call, any loop iteration. Synchronous and asynchronous calls therefore share the same code. A
 * call is HELD while its owner works on it. If a step leaves it so, it has finished.
 */
#ifndef SR_CLIENT_LIB_CORE_CALL_H
#define SR_CLIENT_LIB_CORE_CALL_H

#include <protobuf-c/protobuf-c.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "client/lib/core/client.h"
#include "client/lib/net/address.h"
#include "client/lib/net/connection.h"
#include "proto/methods.h"

#define CALL_NEVER UINT64_MAX
#define CALL_HINT_TOO_LARGE                                                                        \
    "store a large value as a blob: `strongroom blob put`, or strongroom_blob_create"
/* Before each gRPC message: a flag, and its size. */
#define GRPC_PREFIX_BYTES 5
/* Slightly more than a server's largest response. */
#define GRPC_MESSAGE_BYTES_MAX ((size_t)257 << 20)

enum call_state { CALL_HELD, CALL_QUEUED, CALL_SENT, CALL_PARKED, CALL_READY };

/* Properties of a request that determine routing and retries. */
enum call_trait {
    CALL_CHANGES = 1 << 0,    /* if it may have arrived, a failure is OUTCOME_UNKNOWN */
    CALL_HAS_ID = 1 << 1,     /* it gets a request id */
    CALL_REPEATABLE = 1 << 2, /* safe to execute twice */
    CALL_TO_LEADER = 1 << 3,
    CALL_NEEDS_LEADER = 1 << 4, /* a node without a leader must reject it */
    CALL_STREAM = 1 << 5,       /* its owner consumes messages as they arrive */
    CALL_LONG = 1 << 6,         /* a slow response does not indicate an unhealthy node */
    CALL_RAW = 1 << 7,          /* packed by the application */
    CALL_LOGIN = 1 << 8,
    CALL_PROBE = 1 << 9,     /* bound to one node and never retried */
    CALL_URGENT = 1 << 10,   /* bypasses the queue and does not wait for a login */
    CALL_STALE = 1 << 11,    /* a serializable read */
    CALL_PAGED = 1 << 12,    /* a Range whose response the server limits by bytes */
    CALL_CANCELS = 1 << 13,  /* it cancels its request ID, and is not executed */
    CALL_RETAINED = 1 << 14, /* a Range that may read retained history below the compact revision */
    CALL_ONE_CLUSTER = 1 << 15, /* once it may have taken effect, no other cluster may get it */

    CALL_READ = CALL_REPEATABLE | CALL_NEEDS_LEADER,
    CALL_WRITE = CALL_CHANGES | CALL_HAS_ID | CALL_TO_LEADER | CALL_NEEDS_LEADER,
    /* An internal write that is safe to retry, because lease expiry undoes it. */
    CALL_LEASED_WRITE = CALL_READ | CALL_TO_LEADER,
};

struct call;
typedef void call_step(struct call *call);

/* One transmission of a request. */
struct attempt {
    struct endpoint *endpoint; /* valid while the call is sent; only higher layers look into it */
    struct connection *connection; /* of that endpoint */
    bool is_to_etcd;
    int32_t stream_id; /* 0: the stream is closed */
    uint64_t sent_ms;
    uint64_t login; /* number of the login whose token was sent */
    size_t sent_bytes;
    bool has_data;
    bool has_message;
    int http_status;
    int grpc_code; /* -1: none yet */
};

struct call {
    struct strongroom_result result;
    struct strongroom *client;
    enum call_state state;
    struct sr_list link;   /* in the list of its state */
    struct sr_list active; /* in client.active, unless it is held or ready */

    struct sr_list cancel_link; /* in client.cancelable or client.cancellations, or in no list */
    uint64_t cancel_id;         /* of the options */
    uint64_t order;             /* among writes and cancellations; 0: not routed yet */

    uint64_t generation; /* of the client's cluster, when the call began */
    bool is_background;
    bool is_canceled; /* it sends no further request */
    bool is_finished; /* its last step has run */
    bool is_kept;     /* both a running completion and the application own the result */
    struct waiter *waiter;
    strongroom_done *done;
    void *arg;
    uint32_t flags; /* of the options */
    const struct strongroom_lock *fence;
    const struct strongroom_caller *caller; /* NULL: the client's; must outlive each send */
    uint64_t deadline_ms;
    uint64_t wake_ms; /* delayed or parked until then */

    call_step *then;    /* runs when it is ready, also after a failure */
    call_step *cleanup; /* runs once, when it is finished or dropped */
    void *task;         /* what these work on */
    bool is_opening;    /* it waits for the beginning of a stream */

    /* The current request. */
    const char *path;                                /* of the gRPC method */
    const ProtobufCMessageDescriptor *response_type; /* NULL: leave the response packed */
    unsigned traits;
    unsigned tries;
    unsigned failovers;       /* moves away from unresponsive nodes */
    uint64_t awaited_renewal; /* the number of the one that follows its rejected token; or 0 */
    uint64_t rejected_login;  /* the login.number of that token */
    bool omits_end_user;      /* it is repeated without the end user's token */
    bool is_repeat;           /* the next write takes result.request_id as it is */
    bool outcome_unknown;     /* an attempt may have taken effect */
    bool is_broken;           /* a stream failed with a transient error */
    int64_t id_created_ms;
    uint32_t cluster_mark; /* the low bits of the ID of the cluster that may have applied it */
    const uint8_t *tag;    /* 16 bytes that identify a write whose repeat differs; or NULL */
    struct attempt attempt;
    struct sr_buf *input; /* receives the response: `response_buf`, unless it is a stream */
    void (*on_data)(struct call *call, size_t size); /* of a stream; it may drop the call */
    void *response;                                  /* unpacked, in `arena` */

    /* The following fields are not cleared when the call is reused. */
    struct sr_buf request;
    struct sr_buf response_buf;
    struct sr_arena arena;   /* reset for each response */
    struct sr_arena scratch; /* lives as long as the call */
    char url[ADDRESS_URL_BYTES];
    char message[CALL_MESSAGE_BYTES];
    struct server_error error;                                  /* of the last attempt */
    struct strongroom_detail details[SERVER_ERROR_DETAILS_MAX]; /* these point into `error` */
};

static inline struct call *call_of(struct sr_list *link)
{
    return sr_container(link, struct call, link);
}

static inline bool call_has(const struct call *call, unsigned traits)
{
    return (call->traits & traits) != 0;
}

static inline bool call_is_ok(const struct call *call)
{
    return call->result.code == STRONGROOM_OK;
}

/* ---- For steps: the call is held. ---- */

/* Creates a background call without a deadline, which is freed when it finishes. Returns NULL if
 * out of memory or closed. */
struct call *call_new(struct strongroom *client, void *task);
/* The same, with a copy of @caller (may be NULL), for work that another call has caused. */
struct call *call_new_for(struct strongroom *client, const struct strongroom_caller *caller,
                          void *task);
/* Packs and queues @request, which must have the type that @method declares. @then runs with
 * `response` set, or with a failed result. */
void call_send(struct call *call, enum sr_method_id method, unsigned traits,
               const ProtobufCMessage *request, call_step *then);
/* The same, for a request in which every field has its default value. */
void call_send_empty(struct call *call, enum sr_method_id method, unsigned traits, call_step *then);
/* Queues a packed @request for any gRPC @path, which is borrowed. The response stays packed. */
void call_send_packed(struct call *call, const char *path, unsigned traits,
                      struct strongroom_bytes request, call_step *then);
/* Wait in @list, which may be NULL, for call_finish or until @wake_ms. */
void call_park(struct call *call, struct sr_list *list, uint64_t wake_ms, call_step *then);
/* Allocate zeroed memory or a NUL-terminated copy in one of the call's arenas. On failure, they
 * fail the call and return NULL. */
void *call_alloc(struct call *call, struct sr_arena *arena, size_t size);
char *call_copy(struct call *call, struct sr_arena *arena, struct strongroom_bytes bytes);
/* The same for @caller, which may be NULL. */
const struct strongroom_caller *call_copy_caller(struct call *call, struct sr_arena *arena,
                                                 const struct strongroom_caller *caller);
/* Unpack @packed into `response`. False: the call has failed. */
bool call_unpack(struct call *call, const ProtobufCMessageDescriptor *descriptor,
                 struct sr_bytes packed);

/* ---- In any state. ---- */

/* Take @call out of its list. If it was sent, cancel the attempt. */
void call_dequeue(struct call *call);
/* Sends the queued @call after @ms, or at the next call_wake_delayed. */
void call_delay(struct call *call, uint64_t ms);
/* Requeues all delayed calls, because a new node, leader, or token is available. */
void call_wake_delayed(struct strongroom *client);
/* Marks the call ready, and hands it to its owner. */
void call_finish(struct call *call);
/* Sets an error and marks the call ready unless it is held. Arguments may alias its message. */
void call_fail(struct call *call, enum strongroom_code code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void call_fail_no_memory(struct call *call);
/* Frees @call (may be NULL) without running another step. Must not be called from its own step. */
void call_drop(struct call *call);
/* Drops the finished @call, unless its result has a second owner. */
void call_release(struct call *call);
/* Runs the step of a ready call and returns whether the call has finished. May temporarily release
 * the mutex for an application call. Before the application gets the result, call result_explain.
 */
bool call_advance(struct call *call);
/* Frees the calls cached for reuse. */
void call_free_spares(struct strongroom *client);

#endif
