/* SPDX-License-Identifier: Apache-2.0
 *
 * The API core: dispatches the calls of one client event loop to services, and tracks the calls
 * that wait. It depends on no service (decision 0094). Everything here runs on that loop.
 *
 *   authenticate ─► pace ─► admit ─► authorize ─► audit ─► handle ─┬─► respond
 *        ▲                                                         └─► suspend ─► result ─► resume
 *        └───────────────────────────── retry ◄─────────────────────────────────────────────┘
 *
 * Security checks in each service would be easy to forget, so every call passes through this one
 * pipeline. Pacing delays an identity (a user or a certificate) that has used more than its share
 * of the node. Admission checks that the node's state allows the method.
 *
 * A loop serves many connections, so a handler must not block. It suspends its call, which is then
 * pending until a result arrives in the loop's mailbox. A write waits until its command is applied.
 * A linearizable read waits for a read index: the confirmation that this node has applied all that
 * was committed before the request. Every call is completed exactly once, unless it is canceled.
 */
#ifndef SR_NODE_API_CORE_CORE_H
#define SR_NODE_API_CORE_CORE_H

#include "base/alloc.h"
#include "base/hashmap.h"
#include "base/list.h"
#include "node/api/core/env.h"
#include "node/rpc/rpc.h"
#include "proto/command.pb-c.h"
#include "proto/limits.h"
#include "proto/methods.h"
#include "proto/response_tags.h"
#include "storage/mvcc/view.h"
#include "storage/state/policy/policy_state.h"

struct sr_access;
struct sr_api;
struct api_pending;
struct api_stream;

/* Larger responses are not copied, and their memory is reserved first (sr_call_reserve). Otherwise
 * clients that are slow to receive them could exhaust the node's memory. */
#define API_COPIED_BYTES_MAX ((size_t)64 * 1024)

/* ---- Services ---- */

/* A method without flags is served only by healthy voters, and standbys that have caught up. Once
 * authentication is enabled, it requires a user with permission for the keys in the request. The
 * flags are neither stored nor sent, so the order of their bits and the gaps mean nothing. */
enum api_method_flags {
    /* Admission: the other nodes that serve it. */
    ON_LEARNER = 1 << 0,
    /* On a node whose state has failed a consistency check. */
    ON_QUARANTINED = 1 << 1,
    BEFORE_PROMOTION = 1 << 17, /* on a node that has not applied its cluster's promotion yet */
    ON_ANY = ON_LEARNER | ON_QUARANTINED | BEFORE_PROMOTION,
    /* For health checks, which must be able to report that failure. */
    ON_FAILED_STORE = 1 << 2,
    /* Also on a standby that lags or has no leader, so that a client that knows only standbys can
     * log in and list the voters. ON_LEARNER includes this. */
    ON_STANDBY = 1 << 20,
    /* In every state, even while the node is being sealed. It is for the seal itself, the emergency
     * stop. */
    ALWAYS = 1 << 3,
    /* The handler runs after a read index, so it sees all that was committed before the call. */
    LINEARIZABLE = 1 << 4,
    /* The client may send several messages. Only the first passes through the pipeline. That
     * message is not kept, so a call that is suspended in the pipeline runs again with an empty
     * request. */
    STREAM = 1 << 5,
    /* Authentication of clients without a certificate. */
    LOGIN = 1 << 6,        /* needs no token */
    CHECKS_TOKEN = 1 << 7, /* needs a token, which the handler validates */
    /* Authorization. */
    OPEN = 1 << 8,        /* none here: the handler checks whatever is needed */
    ROOT = 1 << 9,        /* manages users: the role root, or an administrator without a login */
    ADMIN_ONLY = 1 << 10, /* cluster.administrators; the role root if that list is empty */
    /* With ADMIN_ONLY: also read permission for all keys. It is for etcd's hashes, which are
     * unkeyed, and so can confirm a guess of a value. */
    READS_ALL_KEYS = 1 << 11,
    COMPACTS = 1 << 12,    /* with ADMIN_ONLY: the role SR_ROLE_COMPACT is sufficient */
    READS_AUDIT = 1 << 15, /* likewise, the role SR_ROLE_AUDIT */
    ERASES = 1 << 16,      /* likewise, the right to erase the subject in the request */
    PRIVACY = 1 << 24,     /* likewise, the role SR_ROLE_PRIVACY_OFFICER */
    DIAGNOSTIC = 1 << 21,  /* reports only status, so the permissions may be of any age */
    /* With ADMIN_ONLY: the permission to read, or to write, all keys of the subject in the request
     * is sufficient. With both flags, the caller needs both permissions. */
    READS_SUBJECT = 1 << 26,
    WRITES_SUBJECT = 1 << 27,
    /* Also for a revoked administrator, so that a thief does not win by revoking the others first.
     * Apply limits what such a caller can do. */
    FOR_REVOKED = 1 << 29,
    /* It changes something, but not under the call's request ID, so it cannot be canceled. */
    IGNORES_REQUEST_ID = 1 << 30,
};

/* Responds to @call, suspends it, or opens a stream. @message is valid until it returns. */
typedef void api_handler(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);

/* How a service serves one method. proto/methods.h has its path, its messages, and its auditing. */
struct api_method {
    enum sr_method_id id;
    api_handler *handle;
    unsigned flags;
    /* Its responses can contain records, whose subjects then count as read (subject_reads.h). That
     * count raises an alert if one identity reads too many people's records. */
    bool returns_records;
    /* Optional: adjusts the admission and authorization flags for one request. For example, a
     * learner may serve a range only if it is serializable. */
    unsigned (*flags_for)(unsigned flags, const ProtobufCMessage *message);
};

/* All callbacks are optional, except that a service whose open returns a state needs close. Each
 * event loop has its own state for each service. */
struct api_service {
    const struct api_method *methods;  /* terminated by a row without a handler */
    void *(*open)(struct sr_api *api); /* returns the state, for api_state */
    void (*close)(void *state);
    void (*tick)(struct sr_api *api, uint64_t now_ns); /* before pending calls time out */
    void (*poll)(struct sr_api *api);                  /* after messages and after each tick */
    void (*wake)(struct sr_api *api);                  /* sr_rpc_handler.on_wake */
    bool (*on_msg)(struct sr_api *api, const struct sr_msg *msg); /* true: it owns @msg */
    void (*drain)(struct sr_api *api); /* at shutdown, before streams are closed */
    void (*join)(struct sr_api *api);  /* stops its threads, which may wake the loop; idempotent */
};

/* The security steps. All are mandatory, so that a missing one cannot fail open. Those that return
 * a bool return false if they have failed or suspended the call. */
struct api_hooks {
    /* Returns the account of the caller, who need not be authenticated. */
    struct sr_share *(*share_of)(struct sr_api *api, const struct sr_call *call);
    /* Runs before the request is unpacked. An unauthenticated client must not reach the parser,
     * except for a method with LOGIN or CHECKS_TOKEN. */
    bool (*authenticate)(struct sr_api *api, struct sr_call *call, unsigned flags);
    bool (*authorize)(struct sr_api *api, struct sr_call *call, const ProtobufCMessage *message,
                      unsigned flags);
    bool (*audit)(struct sr_api *api, struct sr_call *call, const ProtobufCMessage *message,
                  enum sr_method_audit audit);
    /* Auditing needs current rules, as authentication does, so it also makes the node limit their
     * age (sr_api.confirmed_ms). */
    bool (*is_audit_enabled)(struct sr_api *api);
    /* Audits a call that fails before it is proposed (sr_call.on_fail). */
    void (*rejected)(void *api, const struct sr_call *call, const struct sr_failure *failure);
    /* Adds the caller's identity to @command, using @caller as storage. Apply checks the
     * permissions again, because an earlier entry may have revoked them. */
    bool (*prepare)(struct sr_api *api, struct api_pending *pending, Strongroom__Command *command,
                    Strongroom__Caller *caller);
    /* Compresses and encrypts the values in @command, after its size has been validated. */
    bool (*encode)(struct sr_api *api, struct api_pending *pending, Strongroom__Command *command);
    /* Whether apply returned @error because those two used stale state, so a retry can succeed. */
    bool (*is_stale)(const struct api_pending *pending, enum sr_api_error error);
};

/* ---- Pending calls (pending.c, read.c) ---- */

/* Where the result for a pending call may come from. This is a security check: a malicious leader
 * can commit a command with any sequence number, and so forge any result but a local one. Without
 * it, such a command could pass for a successful password check. */
enum api_source {
    API_FROM_NONE,    /* accepts no result; its service completes it */
    API_FROM_APPLY,   /* the call's own command, which may take effect even if the call fails */
    API_FROM_CLUSTER, /* a read index, an audit event, or a probe */
    API_FROM_LOCAL,   /* a thread of this node (sr_result.is_local) */
};

/* How many pages of the database a read can touch. That decides where it runs (read_threads.h). */
enum api_read_size {
    API_READ_GET,  /* those of one record */
    API_READ_SCAN, /* usually few, as in a list or a lookup */
    API_READ_BULK, /* many, as in a page of an export */
};

/* One batch of a read. */
struct api_batch {
    size_t work_max;        /* as for sr_range_step */
    struct sr_arena *arena; /* it is reset after the batch */
    /* NULL if the batch runs on the loop. Otherwise its thread's own cache of the permissions,
     * which is NULL until a read has created it. */
    struct sr_access **access;
    const void *input; /* what `read` passes to `step`, such as the request in the arena */

    /* The outcome. */
    size_t held_bytes; /* of the response so far */
    bool is_waiting;   /* with SR_AGAIN: continue after api_reads_resume, or at the next tick */
    struct sr_err err; /* why the read has failed, or is rejected (proto/rejection.h) */
};

/* What a suspended call waits for, and how it continues. It must outlive the call. */
struct api_pending_ops {
    enum api_source source;
    enum sr_api_error timeout_error; /* default: SR_API_TIMED_OUT */
    bool handles_errors;             /* otherwise a result with an error fails the call */
    /* A read of one batch that must never queue behind its identity's long reads, which can take
     * minutes. It still waits while that identity has used too much time. */
    bool is_urgent;
    /* Receives the result, at most once. The result is freed on return. If this is NULL, the call
     * is queued with api_schedule_read. */
    void (*resume)(struct sr_api *api, struct api_pending *pending, struct sr_result *result);
    void (*destroy)(struct api_pending *pending); /* optional: frees what the state holds */

    /* Reads only. Authorizes one batch. */
    int (*read)(struct sr_api *api, struct api_pending *pending, struct sr_view *view,
                struct api_batch *batch);
    /* Reads the batch after `read` has returned SR_OK; SR_AGAIN if there is more. It may run on a
     * read thread, and the call may end meanwhile. So it may use only the state of @pending and its
     * other arguments. The state then outlives the call until the step has returned. */
    int (*step)(struct api_pending *pending, struct sr_view *view, struct api_batch *batch);
    /* Drops the pending call, and responds, after the last batch. */
    void (*finish)(struct sr_api *api, struct api_pending *pending, uint64_t term);
    /* Discards what was read, but keeps the request. A read that must wait for memory or for its
     * turn starts over, so that it holds no memory meanwhile. This also runs before destroy, if the
     * read has started. */
    void (*reset)(struct api_pending *pending);
};

/* A suspended call. The low bits of its sequence number are its slot, and the others count the uses
 * of that slot, so a late result for a finished call matches nothing. */
struct api_pending {
    struct sr_list age;  /* in sr_api.waiting, reading, or unused */
    struct sr_list link; /* in a list of reads, writes, or delayed calls, or of a service */
    uint64_t sequence;
    /* NULL if the slot is free, or if its call was canceled. The slot can then stay in use until
     * the command's result arrives, so that canceling does not evade the limit on writes in
     * progress. */
    struct sr_call *call;
    struct api_identity *identity; /* NULL: the slot is free */
    unsigned weight;               /* sr_call.weight, if is_admitted */
    bool is_admitted;              /* counted in the share of the identity */
    bool is_proposed;              /* a command has its sequence number */
    const struct api_pending_ops *ops;
    uint64_t expires_ns;
    /* The sr_clock_boot_ms at which it requested a read index; 0: it did not. The result advances
     * sr_api.confirmed_ms to this time. */
    uint64_t read_index_ms;
    unsigned tries; /* sr_api.tries when it was suspended */
    /* Further results are dropped, so that a forged one cannot resume the call twice. */
    bool has_result;
    bool is_reading;   /* a batch has begun, so ops->reset is due */
    bool is_long;      /* counted in api_identity.running_count */
    bool is_on_thread; /* a read thread has its state, so the slot stays even without a call */
    bool is_write;     /* counted in sr_api.write_count */
    /* For the hooks: it was proposed while authentication was disabled. If that is enabled before
     * the command is applied, a rejection for a missing user is retried. */
    bool is_anonymous;
    /* Of the next batch of a read. The service sets it; the default is SCAN. */
    enum api_read_size read_size;
    uint64_t tag;                          /* for the service */
    _Alignas(uint64_t) uint8_t state[272]; /* likewise; inline, so that a get allocates nothing */
    struct sr_wait_mark mark;              /* the consensus loop writes it */
};

/* The state of @pending as a @type. It is uninitialized at first. Fails to compile if too large. */
#define API_PENDING_STATE(pending, type)                                                           \
    ((void)sizeof(char[sizeof(type) <= sizeof((pending)->state) ? 1 : -1]),                        \
     (type *)(void *)(pending)->state)

/* Suspends @call, which must not be pending already, until a result or the request timeout. Returns
 * NULL if SR_CALLS_WAITING_MAX calls are pending; api_suspend then also fails the call. */
struct api_pending *api_pending_add(struct sr_api *api, struct sr_call *call,
                                    const struct api_pending_ops *ops);
struct api_pending *api_suspend(struct sr_api *api, struct sr_call *call,
                                const struct api_pending_ops *ops);
/* Returns NULL if the call has finished. */
struct api_pending *api_pending_find(struct sr_api *api, uint64_t sequence);
/* Ends the wait, destroys the state, and returns the call, which still needs a response. The slot
 * is freed, unless it must wait for its command (api_pending.call). */
struct sr_call *api_pending_drop(struct sr_api *api, struct api_pending *pending);
void api_pending_fail(struct sr_api *api, struct api_pending *pending, enum sr_api_error error);

/* Requests a read index, and with it the TTLs of @count leases, which the leader restarts if
 * @renews is set. After false, the call has failed, and @pending must not be used. */
bool api_read_index(struct sr_api *api, struct api_pending *pending);
bool api_read_index_with_leases(struct sr_api *api, struct api_pending *pending, const int64_t *ids,
                                size_t count, bool renews);
/* Like api_read_index. False: consensus is busy, and the call is still pending. A watch stream uses
 * this, because failing its call would end all of its watchers. */
bool api_try_read_index(struct sr_api *api, struct api_pending *pending);
/* Requests a read index without a call, only to advance sr_api.confirmed_ms. */
void api_confirm_state(struct sr_api *api);
/* Fails @call, which is neither pending nor an open stream, with the cause of a read that has
 * failed or was rejected (proto/rejection.h). Only a failure is logged. */
void api_fail_read(struct sr_api *api, struct sr_call *call, const struct sr_err *err);
/* Queues @pending for ops->read. It no longer times out, because the request timeout is meant for
 * consensus, and a large read can take longer. False: the call has failed at once, and
 * @pending must not be used. */
bool api_schedule_read(struct sr_api *api, struct api_pending *pending);
/* Continues the reads that wait for another thread (api_batch.is_waiting). */
void api_reads_resume(struct sr_api *api);

/* A large batch that serves several calls, as the history of a group of watchers does. Its service
 * authorizes the result, and charges the time. */
struct api_read_task {
    void (*step)(struct api_read_task *task, struct sr_view *view); /* on a read thread */
    bool is_done;    /* set on the loop, before the services are polled */
    uint64_t cpu_ns; /* that the step has used */
};
/* Whether the loop has a read thread, or could start one now. Once true, it stays so. */
bool api_has_read_thread(struct sr_api *api);
/* Queues @task for such a thread. A loop has one task at a time. Keep it until it is done, or until
 * the service is closed. */
void api_schedule_task(struct sr_api *api, struct api_read_task *task);

/* Requests another iteration of the event loop. Without it, queued work would wait for the next
 * message or tick. */
void api_schedule_poll(struct sr_api *api);

/* ---- Proposals (propose.c) ---- */

/* A loop rejects writes of records while at least this many wait for their result, and the oldest
 * has waited for this long. Queued writes would otherwise time out with an unknown outcome. The
 * number alone would reject a harmless burst, and the age alone a few writes that wait for an
 * election. */
#define API_OVERLOAD_WRITES  1024
#define API_OVERLOAD_WAIT_MS 500

/* Completes @command, whose operation must be set, proposes it, and suspends @call. Returns NULL if
 * the call has failed or will be retried. */
struct api_pending *api_propose_with(struct sr_api *api, struct sr_call *call,
                                     Strongroom__Command *command,
                                     const struct api_pending_ops *ops);
/* Like api_propose_with, and responds to @call with the result of applying @command. */
void api_propose(struct sr_api *api, struct sr_call *call, Strongroom__Command *command);
/* Proposes a command of this node, without the hooks. Its result goes to @pending, unless NULL. It
 * is for audit events and the upkeep of sessions, which are not subject to the limits on a client's
 * writes. */
enum sr_api_error api_propose_internal(struct sr_api *api, Strongroom__Command *command,
                                       struct api_pending *pending);

/* ---- Streams (streams.c) ---- */

/* A long-running call, such as a watch. Its service embeds it, and frees it in kind->free. */
struct api_stream {
    const struct api_stream_kind *kind;
    struct sr_call *call;
    struct sr_list all;         /* in sr_api.streams */
    struct sr_list poller_link; /* in sr_api.pollers, if kind->poll is set */
    struct sr_list reader_link; /* in sr_api.readers, while it wants kind->read */
};

/* All callbacks but free are optional. */
struct api_stream_kind {
    /* Handles a further message of the client. False defers it until sr_call_resume. */
    bool (*message)(struct sr_api *api, struct api_stream *stream, ProtobufCMessage *message);
    void (*half_close)(struct sr_api *api, struct api_stream *stream);
    void (*tick)(struct sr_api *api, struct api_stream *stream, uint64_t now_ns); /* about 10 Hz */
    void (*poll)(struct sr_api *api,
                 struct api_stream *stream); /* on wakeup, and in place of tick */
    /* Schedules a pending read of one batch, or sends its result. Runs for each identity's first
     * SR_LONG_READS_MAX readers, except while they have such a read. */
    void (*read)(struct sr_api *api, struct api_stream *stream);
    void (*free)(struct sr_api *api, struct api_stream *stream);
    /* The stream stays open after a store failure or quarantine, as a health watch must in order to
     * report it. */
    bool ignores_node_state;
};

/* Registers @stream for @call, which must be neither pending nor a stream yet. */
void api_stream_open(struct sr_api *api, struct api_stream *stream, struct sr_call *call,
                     const struct api_stream_kind *kind);
/* Free the stream, and complete its call with OK or with @error. */
void api_stream_end(struct sr_api *api, struct api_stream *stream);
void api_stream_fail(struct sr_api *api, struct api_stream *stream, enum sr_api_error error);
/* Like api_stream_fail, with the error of api_fail_read. */
void api_stream_fail_read(struct sr_api *api, struct api_stream *stream, const struct sr_err *err);
/* Frees the stream without completing its call. */
void api_stream_cancel(struct sr_api *api, struct api_stream *stream);

/* ---- The state of one event loop ---- */

/* The size of sr_api.states. api_open aborts if there are more services. */
#define API_SERVICES_MAX    24
#define API_SLOTS_PER_BLOCK 256
#define API_BLOCKS_MAX      (SR_CALLS_WAITING_MAX / API_SLOTS_PER_BLOCK)

struct sr_api {
    const struct sr_api_env *env;
    const struct api_hooks *hooks;
    const struct api_service *const *services; /* NULL-terminated */
    void *states[API_SERVICES_MAX];
    const struct api_method *methods[SR_METHOD_COUNT]; /* the rows of all services, by ID */
    /* Identifies this loop in its commands and reads, so that their results return to its
     * mailbox. */
    uint64_t origin;
    /* The origin of commands whose result is discarded. It differs, so that their sequence numbers
     * cannot match a pending call. */
    uint64_t async_origin;
    uint64_t async_sequence;
    struct sr_mailbox *mailbox;
    struct sr_msg wakeup; /* posted by api_schedule_poll */
    /* The message above is queued, and must not be posted again until it is taken. */
    bool wakeup_posted;
    bool failure_logged;
    bool is_learner;  /* as of the last tick, or a learner's last call, like the next two */
    bool is_standby;  /* a learner that is a standby, or that a switchover is making a voter */
    bool forwards;    /* such a learner has caught up, and serves all calls as a follower does */
    bool is_draining; /* new streams are rejected */
    /* Since when there has been no leader; 0: there is one. Streams that require a leader fail only
     * after a delay, so that they survive an election. */
    uint64_t leaderless_ns;
    uint8_t identity[24]; /* the packed cluster ID and member ID of a response header */
    size_t identity_size;
    /* This node has applied all that was committed before this sr_clock_boot_ms; 0: unknown. It
     * bounds the age of the permissions, or a node that is cut off would serve a deleted user
     * forever. */
    uint64_t confirmed_ms;
    /* The cluster's policy as of the last api_access_refresh. Read it with api_policy. */
    struct sr_policy_cache policy;
    /* This node has applied the entry that records its first start. Until then, a node that has
     * joined has the rules of the cluster's past, and rejects the calls that need authorization,
     * except DIAGNOSTIC ones (api_is_joining). */
    bool has_own_entry;

    /* The call that is being dispatched. */
    unsigned tries;        /* as for api_dispatch */
    bool is_caught_up;     /* this node has applied all that was committed when it arrived */
    struct sr_arena arena; /* holds its request */
    struct sr_buf reply;

    /* The slots of pending calls. Blocks are allocated on demand, and never move, because calls and
     * lists point into them. */
    struct api_pending *blocks[API_BLOCKS_MAX];
    size_t block_count;
    struct sr_list unused;
    struct sr_list waiting; /* for a result, in order of expiry */
    struct sr_list writes;  /* those that are proposed writes of records, the oldest first */
    size_t write_count;
    struct sr_list reading; /* scheduled reads, which do not expire */
    struct sr_list ready;   /* reads that have not started */
    struct sr_list running; /* long reads in progress */
    struct sr_list paused;  /* such reads that wait for the next tick, or for another thread */
    struct sr_list stalled; /* api_identity.stalled_link */
    /* The reads that wait for an idle read thread. */
    struct sr_list cold_gets;
    struct sr_list cold_scans;
    struct api_read_task *cold_task; /* may be NULL */
    uint64_t resume_count;           /* of api_reads_resume */
    /* Memory for responses has run out since the last tick. Stalled reads then wait for the next
     * one, or the loop would spin on them. */
    bool responses_full;
    struct api_read_threads *read_threads; /* may be NULL */

    /* What this loop has of each identity's share of the node (shares.h). */
    struct sr_hashmap identities;
    /* The head of a list of all identities, by which the loop visits them when it closes. */
    struct api_identity *last_identity;
    /* The identities among which the next api_charge_work divides its time. */
    struct api_identity *working;
    /* The identity that is charged for the loop's time at the moment; NULL: none. */
    struct api_identity *payer;
    uint64_t payer_since_ns;
    struct sr_list delayed; /* api_identity.delayed_link */
    /* The loop is closing, so other loops must not wake it any more. */
    bool is_stopped;
    /* The text of the last api_share_message, which the next one overwrites. */
    char share_message[SR_ACTOR_BYTES_MAX + 128];

    /* Each tick visits the streams. Wakeups and reads are far more frequent, so they visit only the
     * pollers and the readers. */
    struct sr_list streams;
    struct sr_list pollers;
    struct sr_list readers;
    struct sr_list workers; /* until their threads are joined */
    /* The calls that the API makes on a client's behalf (subrequest.h), and those whose next step
     * is due. */
    struct sr_list subrequests;
    struct sr_list ready_subrequests;
};

/* Returns the cluster's policy, or the initial one until the state has one. It is valid until the
 * next api_access_refresh. */
static inline const struct sr_policy *api_policy(const struct sr_api *api)
{
    return api->policy.version > 0 ? &api->policy.policy : api->env->policy;
}

/* The same for a read thread, which must not use the loop's copy. Parses the policy into @cache,
 * and returns it, or else @initial. */
static inline const struct sr_policy *api_policy_in(struct sr_policy_cache *cache,
                                                    struct sr_store *store,
                                                    const struct sr_policy *initial)
{
    sr_policy_cache_refresh(cache, store);
    return cache->version > 0 ? &cache->policy : initial;
}

/* Returns what @service's open returned on this loop. */
static inline void *api_state(const struct sr_api *api, const struct api_service *service)
{
    size_t i = 0;
    for (; api->services[i] != service; i++) {
        sr_check(api->services[i] != NULL);
    }
    return api->states[i];
}

/* ---- Dispatch (dispatch.c, loop.c) ---- */

/* Creates the API of one client loop. @services and @hooks must outlive the result. Services are
 * closed in reverse order. */
struct sr_api *api_open(const struct sr_api_env *env, uint64_t origin, struct sr_mailbox *mailbox,
                        const struct api_service *const *services, const struct api_hooks *hooks);
/* Stops all threads and other loops from waking the mailbox. Call it before that is freed. */
void api_join_threads(struct sr_api *api);
void api_close(struct sr_api *api);
struct sr_rpc_handler api_rpc_handler(struct sr_api *api);
/* Sets call->identity. It can change when this node learns of a session. */
void api_assign_identity(struct sr_api *api, struct sr_call *call);
/* Runs @call through the entire pipeline. @tries counts the earlier runs of its handler, so that a
 * handler can limit its retries, or recognize that a preliminary check has passed. A rerun after
 * pacing or a read index does not count. */
void api_dispatch(struct sr_api *api, struct sr_call *call, unsigned tries);
/* Frees @pending, and runs its call again with is_caught_up set. */
void api_retry_caught_up(struct sr_api *api, struct api_pending *pending, struct sr_result *result);
/* Fails @call with @error if this node is caught up. Otherwise the error may be due to stale state,
 * so the call is retried after a read index. */
void api_reject_after_catch_up(struct sr_api *api, struct sr_call *call, enum sr_api_error error);
/* Returns is_caught_up. If false, @call is retried after a read index. */
bool api_is_caught_up(struct sr_api *api, struct sr_call *call);
/* Unpacks the request of @call into sr_api.arena, which the caller resets. NULL: out of memory. A
 * resumed call needs this, because only its packed request was kept. */
ProtobufCMessage *api_unpack_request(struct sr_api *api, const struct sr_call *call);
/* The same into @arena. */
ProtobufCMessage *api_unpack_request_into(struct sr_arena *arena, const struct sr_call *call);

/* ---- Node state (admission.c) ---- */

bool api_has_leader(const struct sr_api *api);
/* Whether a consistency check has found that this node's state has diverged. */
bool api_is_quarantined(const struct sr_api *api);
/* Whether the store has failed permanently. Logs the reason once. */
bool api_store_failed(struct sr_api *api);
/* Whether this node's database and Raft log have space for puts. */
bool api_has_space(const struct sr_api_env *env);
/* Whether, in addition, the alarms show that a majority of the voters have space. */
bool api_accepts_puts(const struct sr_api *api);
/* Likewise for the calls that add only an audit entry, which go on for longer (decision 0486). */
bool api_accepts_audited_reads(const struct sr_api *api);
/* Whether commits depend on a voter with a NOSPACE alarm, because others are down or far behind
 * (decision 0015). The member @stopping counts as down; 0: none. */
bool api_quorum_needs_full_voter(const struct sr_api_env *env, uint64_t stopping);

/* Returns client.max_txn_ops. Until the state has a policy, this is the lowest possible setting,
 * which every policy permits. Apply checks writes again, because the policy can change after the
 * proposal. */
static inline size_t api_txn_ops_max(const struct sr_api *api)
{
    return api->policy.version > 0 ? api->policy.policy.client.max_txn_ops : SR_TXN_OPS_MAX;
}

/* ---- Responses (response.c) ---- */

/* Appends the response header, which is field 1 of every response. It is encoded by hand, because
 * storage returns packed responses, and unpacking one to add a header would cost time for every
 * record. */
void api_header_append(const struct sr_api *api, struct sr_buf *buf, int64_t revision,
                       uint64_t term);
/* Appends the @tag and the length of a field that holds a message of @size bytes. @size must not be
 * 0. */
void api_message_begin(struct sr_buf *buf, enum sr_response_tag tag, size_t size);
/* Appends a varint field, unless @value is 0. */
void api_number_append(struct sr_buf *buf, enum sr_response_tag tag, uint64_t value);
/* Responds with a header and @body, a packed response without one. */
void api_reply_body(struct sr_api *api, struct sr_call *call, int64_t revision, uint64_t term,
                    struct sr_bytes body);
/* Like api_reply_body, but takes over a large @body instead of copying it. */
void api_reply_with(struct sr_api *api, struct sr_call *call, int64_t revision, uint64_t term,
                    struct sr_buf *body);
/* Responds with a header and @response, whose header must not be set. */
void api_reply(struct sr_api *api, struct sr_call *call, int64_t revision,
               const ProtobufCMessage *response);
/* Appends a header and @response to @buf. */
void api_pack(struct sr_api *api, struct sr_buf *buf, int64_t revision,
              const ProtobufCMessage *response);
/* Returns the loop's reusable response buffer, emptied. */
struct sr_buf *api_reply_buffer(struct sr_api *api);

#endif
