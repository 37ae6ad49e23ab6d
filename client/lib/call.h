/* SPDX-License-Identifier: Apache-2.0
 *
 * A call is one thing that the user, or the library itself, waits for. It may take several
 * requests: after each a step runs, which sends the next one, or else leaves the call finished.
 *
 *           ┌──call_send──► QUEUED ◄──retry──► SENT ──┐
 *   HELD ───┤                                         ├──► READY ──step──► HELD
 *           └──call_park──► PARKED ───────────────────┘
 *
 * The owner runs the steps: the thread that waits, strongroom_dispatch, or for a chore any turn of
 * the loop. So the synchronous and the asynchronous form of a call are the same code.
 */
#ifndef SR_CLIENT_LIB_CALL_H
#define SR_CLIENT_LIB_CALL_H

#include <protobuf-c/protobuf-c.h>

#include "base/alloc.h"
#include "base/buf.h"
#include "base/list.h"
#include "client/lib/strongroom.h"

#define CALL_NEVER         UINT64_MAX
#define CALL_MESSAGE_BYTES 1024
#define CALL_URL_BYTES     280
/* Before each gRPC message: a flag, and its size. */
#define GRPC_PREFIX_BYTES 5
/* A little more than the largest answer of a server. */
#define GRPC_MESSAGE_BYTES_MAX ((size_t)257 << 20)

enum call_state { CALL_HELD, CALL_QUEUED, CALL_SENT, CALL_PARKED, CALL_READY };

/* What a request is like. */
enum call_trait {
    CALL_CHANGES = 1 << 0,    /* if it may have arrived, a failure is OUTCOME_UNKNOWN */
    CALL_HAS_ID = 1 << 1,     /* it gets a request id */
    CALL_REPEATABLE = 1 << 2, /* it may take effect twice */
    CALL_TO_LEADER = 1 << 3,
    CALL_NEEDS_LEADER = 1 << 4, /* a node without a leader shall refuse it */
    CALL_STREAM = 1 << 5,       /* its owner takes the messages as they come */
    CALL_LONG = 1 << 6,         /* a late answer says nothing about the node */
    CALL_RAW = 1 << 7,          /* the user has packed it */
    CALL_LOGIN = 1 << 8,
    CALL_PROBE = 1 << 9,   /* it is for one node, and is not sent again */
    CALL_URGENT = 1 << 10, /* it waits neither behind other calls nor for a login */

    CALL_READ = CALL_REPEATABLE | CALL_NEEDS_LEADER,
    CALL_WRITE = CALL_CHANGES | CALL_HAS_ID | CALL_TO_LEADER | CALL_NEEDS_LEADER,
    /* A write of the library's own that a lease undoes, whether it took effect or not. */
    CALL_LEASED_WRITE = CALL_READ | CALL_TO_LEADER,
};

struct method {
    const char *path;
    const ProtobufCMessageDescriptor *response; /* NULL: leave it packed */
};

struct call;
typedef void call_step(struct call *call);

/* One time that a request is sent. */
struct attempt {
    struct endpoint *endpoint; /* valid while the call is sent */
    bool is_to_etcd;
    int32_t stream_id;
    uint64_t sent_ms;
    uint64_t login; /* the number of the one whose token it has */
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

    uint64_t generation; /* of the client's cluster, when the call began */
    bool is_background;
    struct waiter *waiter;
    strongroom_done *done;
    void *arg;
    uint32_t flags; /* of the options */
    const struct strongroom_lock *fence;
    uint64_t deadline_ms;
    uint64_t wake_ms; /* delayed or parked until then */

    call_step *then;    /* runs when it is ready, also after a failure */
    call_step *cleanup; /* runs once, when it is finished or dropped */
    void *task;         /* what these work on */
    bool is_opening;    /* it waits for the beginning of a stream */

    /* The present request. */
    struct method method;
    unsigned traits;
    unsigned tries;
    unsigned failovers;   /* how often it was taken from a node that had not answered */
    bool is_repeat;       /* the next write takes result.request_id as it is */
    bool outcome_unknown; /* an attempt may have taken effect */
    bool is_broken;       /* a stream has failed for a reason that will pass */
    int64_t id_created_ms;
    const uint8_t *tag; /* 16 bytes that identify a write whose repeat differs; or NULL */
    struct attempt attempt;
    struct sr_buf *input; /* where the answer goes: `answer`, unless it is a stream */
    void (*on_data)(struct call *call, size_t size); /* of a stream; it may drop the call */
    void *response;                                  /* unpacked, in `arena` */

    /* From here on nothing is cleared when the call is used again. */
    struct sr_buf request;
    struct sr_buf response_buf;
    struct sr_arena arena;   /* lives until the next answer */
    struct sr_arena scratch; /* lives as long as the call */
    char url[CALL_URL_BYTES];
    char message[CALL_MESSAGE_BYTES];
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

/* ---- For public functions: begin, send or park if that gave a call, and run. ---- */

/* Take the mutex, and make a call. Replaces *@options if it is NULL. NULL: call_run tells why. */
struct call *call_begin(struct strongroom *client, const struct strongroom_options **options);
/* Wait for @call unless it is asynchronous, and give the mutex back. */
enum strongroom_code call_run(struct strongroom *client, struct call *call,
                              const struct strongroom_result **ret);

/* ---- For steps: the call is held. ---- */

/* Make a chore without a deadline. It is freed when it is finished. NULL: no memory, or closed. */
struct call *call_new(struct strongroom *client, void *task);
/* Pack @request and queue it. @then finds the answer in `response`, or else a failure. */
void call_send(struct call *call, const struct method *method, unsigned traits,
               const ProtobufCMessage *request, call_step *then);
void call_send_packed(struct call *call, const struct method *method, unsigned traits,
                      struct strongroom_bytes request, call_step *then);
/* Wait in @list, which may be NULL, for call_finish or until @wake_ms. */
void call_park(struct call *call, struct sr_list *list, uint64_t wake_ms, call_step *then);
/* Memory in one of the call's arenas: zeros, or a copy with a zero behind it. NULL: it has failed.
 */
void *call_alloc(struct call *call, struct sr_arena *arena, size_t size);
char *call_copy(struct call *call, struct sr_arena *arena, struct strongroom_bytes bytes);
/* Unpack @packed into `response`. False: the call has failed. */
bool call_unpack(struct call *call, const ProtobufCMessageDescriptor *descriptor,
                 struct sr_bytes packed);

/* ---- In any state. ---- */

/* Take @call out of its list. If it was sent, cancel the attempt. */
void call_dequeue(struct call *call);
/* Let the next turn send it. It is queued, and in no list. */
void call_make_sendable(struct call *call);
/* Make it ready. */
void call_finish(struct call *call);
/* Give it an error, and make it ready unless it is held. The arguments may point to its message. */
void call_fail(struct call *call, enum strongroom_code code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void call_fail_no_memory(struct call *call);
/* Free it without another step. Not from its own step. NULL is fine. */
void call_drop(struct call *call);
/* Run the step of a call that is ready. True: it is finished. For a user's call this may give the
 * mutex back for a while. */
bool call_advance(struct call *call);
/* Free the calls that are kept for their memory. */
void call_free_spares(struct strongroom *client);

#endif
