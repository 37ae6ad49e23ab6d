/* SPDX-License-Identifier: Apache-2.0
 *
 * The state of a client loop's service: the calls that wait, the streams that go on, and the lists
 * that hold them. internal.h declares the functions that work on it.
 */
#ifndef SR_NODE_API_CORE_SERVICE_H
#define SR_NODE_API_CORE_SERVICE_H

#include "base/alloc.h"
#include "base/list.h"
#include "base/log.h"
#include "node/api/api.h"
#include "proto/limits.h"
#include "proto/rpc.pb-c.h"
#include "storage/mvcc/view.h"
#include "storage/state/auth/users.h"

/* What a call waits for, and what happens then. */
enum api_pending_kind {
    API_PENDING_WRITE,       /* to be applied: the answer has the response */
    API_PENDING_RANGE,       /* a read index: then it reads */
    API_PENDING_TXN,         /* a read index: then it reads, since there are only ranges in it */
    API_PENDING_TXN_COST,    /* its turn: the transaction is weighed, then proposed */
    API_PENDING_MEMBERS,     /* a read index: then it lists the members */
    API_PENDING_CHANGE,      /* to be applied, and perhaps to settle: the answer has the response */
    API_PENDING_MOVE_LEADER, /* that the wanted member leads, which a tick finds out */
    API_PENDING_PROBE,       /* a member's answer at its new address: then the call runs again */
    API_PENDING_LEASE,     /* a read index, with what the leader says of the lease: then it reads */
    API_PENDING_KEEPALIVE, /* the same for all that a stream renews: then it answers them */
    API_PENDING_AUDIT,     /* its entry in the audit log: then it runs again */
    API_PENDING_PASSWORD,  /* a thread that hashes or checks its password */
    API_PENDING_CATCH_UP, /* a read index: then the call runs again, as it may have been refused too
                        early */
    API_PENDING_RANGE_STREAM, /* a read index: then it becomes a RangeStream */
};

/* Goes on with a call when an answer has come. @tag is what was kept with it. */
typedef void (*api_resume_fn)(struct sr_api *api, struct sr_call *call, uint64_t tag,
                              struct sr_result *result);

/* Bytes of key and range end that a waiting Range holds without another allocation. */
#define API_KEYS_INLINE 96

/* How a change of the members is answered, and what it waits for before. */
struct api_change {
    /* Answer @call, whose slot is free again. @result is what apply said of the change. */
    void (*finish)(struct sr_api *api, struct sr_call *call, uint64_t member,
                   const struct sr_result *result);
    uint64_t member;                /* the member that changes */
    bool waits_for_role;            /* answer once the member has @role, or at @reply_by_ns */
    enum sr_role role;              /* in libraft's configuration */
    unsigned tries;                 /* how often it met another epoch */
    uint64_t reply_by_ns;           /* 0: not applied yet */
    struct sr_result *saved_result; /* the answer, until it is sent */
};

/* A call that waits, in a slot of the table. It is found by its sequence: the low bits are the
 * number of the slot, the others count how often the slot was used. So a late answer to a call that
 * is gone finds nothing. */
struct api_pending {
    struct sr_list age;  /* in service.waiting, reading or unused */
    struct sr_list poll; /* in service.ready, going, stalled, moves or settling, or in none */
    uint64_t sequence;
    struct sr_call *call; /* NULL: unused */
    bool has_result;      /* it waits for no answer: only a faulty member sends one now */
    bool is_anonymous;    /* proposed while authentication was off on this node */
    uint64_t expires_ns;
    uint64_t transferee;      /* API_PENDING_MOVE_LEADER: the member that is to lead */
    struct api_change change; /* API_PENDING_CHANGE */
    /* What to do with the answer. NULL: what @kind says. The slot is free then. */
    api_resume_fn resume;
    uint64_t tag; /* for it */
    enum api_pending_kind kind;
    /* A copy of a Range's request, since it may be read over many turns. */
    Etcdserverpb__RangeRequest request;
    uint8_t *keys;
    uint8_t keys_inline[API_KEYS_INLINE];
    /* The request of a Txn that is being read or weighed, unpacked again. */
    struct sr_arena arena;
    const Etcdserverpb__TxnRequest *txn;
    /* What has been read so far, by API_PENDING_RANGE, API_PENDING_TXN and API_PENDING_TXN_COST. */
    struct sr_range *range;
    struct sr_txn_read *txn_read;
    struct sr_txn_cost *txn_cost;
    struct sr_lease_read *lease_read;
    /* API_PENDING_LEASE */
    int64_t lease;
    bool with_keys;
    uint64_t remaining_ms;
};

/* A call that goes on, such as a watch. Its owner puts this into an object of its own, which it
 * frees in kind->free (streams.c). */
struct api_stream {
    const struct api_stream_kind *kind;
    struct sr_call *call;
    struct sr_list all;     /* in service.streams */
    struct sr_list pollers; /* in service.turns, if kind->turn is set */
};

struct api_stream_kind {
    /* The next message of the client. It lives until this returns. False: not now; then call
     * sr_call_resume later. NULL: the client sends only one, which began the stream. */
    bool (*message)(struct sr_api *api, struct api_stream *stream, ProtobufCMessage *message);
    /* The client sends no more. NULL: that changes nothing. */
    void (*half_close)(struct sr_api *api, struct api_stream *stream);
    /* About 10 times a second. NULL: nothing to do. */
    void (*tick)(struct sr_api *api, struct api_stream *stream, uint64_t now_ns);
    /* Whenever the loop was woken: for a stream whose messages another thread makes. NULL: not
     * needed. */
    void (*poll)(struct sr_api *api, struct api_stream *stream);
    /* The call has ended. */
    void (*free)(struct sr_api *api, struct api_stream *stream);
    bool ignores_node_state; /* also on a node that must not serve its state */
};

#define API_SLOTS_PER_BLOCK 256
#define API_BLOCKS_MAX      (SR_CALLS_WAITING_MAX / API_SLOTS_PER_BLOCK)

struct sr_api {
    const struct sr_api_env *env;
    uint64_t origin;
    struct sr_mailbox *mailbox;
    struct sr_msg wakeup; /* posted to ourselves when there is more to read in a later turn */
    bool wakeup_posted;
    bool failure_logged;
    unsigned tries;        /* how often the call that runs now has run before */
    bool is_caught_up;     /* this node has applied all that there was when that call came */
    struct sr_arena arena; /* for the request of that call */
    struct sr_buf reply;   /* for its answer */
    uint8_t *token_secret; /* SR_TOKEN_SECRET_BYTES, from which tokens are made */
    /* The part of a response header that never changes: cluster id and member id, packed. */
    uint8_t identity[24];
    size_t identity_size;
    /* Waiting calls. */
    struct api_pending *blocks[API_BLOCKS_MAX];
    size_t block_count;
    struct sr_list unused;
    struct sr_list waiting; /* for consensus, in the order in which they expire */
    struct sr_list reading; /* consensus is done with them: they no longer expire */
    struct sr_list ready;   /* to read in this turn */
    struct sr_list running; /* long reads that have begun: at most SR_LONG_READS_MAX */
    size_t running_count;
    struct sr_list stalled;   /* long reads that wait until one of those ends, or for memory */
    bool responses_full;      /* since the last tick there was no memory for an answer */
    struct sr_list ranges;    /* RangeStreams whose clients take more */
    struct sr_list transfers; /* all API_PENDING_MOVE_LEADER */
    struct sr_list
        awaiting_role;      /* all API_PENDING_CHANGE that were applied and are not settled yet */
    uint64_t leaderless_ns; /* since when no tick has seen a leader; 0: the last one did */
    bool is_learner;        /* this node, at the last tick */
    struct sr_list streams; /* all struct api_stream */
    struct sr_list pollers; /* those with a turn */
    struct sr_list workers; /* calls with threads of their own, until these have ended */
    struct sr_list subrequests; /* all struct api_subrequest */
    struct sr_list ready_subrequests;
    struct api_watches *watches;
    struct sr_subject_encryptor *encryptor;
    bool is_draining; /* no stream may begin any more */

    struct sr_access *access; /* users, roles and sessions, as this loop knows them */
    struct api_logins *logins;
    struct api_audit *audit;
    uint64_t async_origin; /* of commands that this loop proposes on its own account */
    uint64_t async_sequence;
    uint64_t rules_checked_ns;
    uint64_t uses_reported_ns;

    struct sr_log_rate denials;
};

#endif
