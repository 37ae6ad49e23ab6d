/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the client's internal state, which all layers from this one up share. "Source layout" in
 * docs/architecture.md describes the layers.
 *
 * Threads. One mutex protects a client and all its calls, endpoints, streams, and blobs. Every
 * function in the library's private headers requires it, unless noted otherwise. No thread waits
 * for the network or runs the application's code while it holds the mutex. Name lookups and token
 * sources can block, and so have threads of their own, which never touch the client.
 *
 * Failures. The library runs in the application's process, so it must not abort because of memory,
 * an argument, or a response. It allocates only with the sr_try functions, and asserts only its own
 * invariants.
 */
#ifndef SR_CLIENT_LIB_CORE_CLIENT_H
#define SR_CLIENT_LIB_CORE_CLIENT_H

#include <pthread.h>

#include "base/list.h"
#include "client/lib/core/auth_state.h"
#include "client/lib/net/credentials.h"
#include "client/lib/net/poller.h"
#include "client/lib/strongroom.h"
#include "proto/limits.h"

#define CLIENT_ENDPOINTS_MAX    48  /* those of the config, and those that members advertise */
#define CLIENT_CANCEL_BUCKETS   251 /* a prime, because IDs are often addresses */
#define CLIENT_PREDECESSORS_MAX 16

#define CLIENT_TICK_BUSY_MS     10 /* the period of the loop's timer while something is due soon */
#define CLIENT_TICK_IDLE_MS     100
#define CALL_MESSAGE_BYTES      1024

/* A thread that is blocked in a call. It is on that thread's stack. */
struct waiter {
    struct sr_list link; /* in client.waiters */
    pthread_cond_t cond;
};

/* See cluster/successor.c and cluster/replacement.c. */
struct replacement {
    strongroom_done *on_follow; /* NULL: the client does not follow */
    void *arg;
    uint64_t generation;   /* counts replacements */
    uint64_t suspected_ms; /* since when only another cluster has responded; 0: not suspected */
    bool is_replaced;      /* and not followed: calls fail */
    uint64_t previous_id;  /* of the cluster that the client has left */
    char message[CALL_MESSAGE_BYTES];

    bool follows_takeovers;       /* false: a takeover counts as a replacement */
    strongroom_done *on_promoted; /* may be NULL */
    void *promoted_arg;
    uint64_t promotions;   /* counts those that the client has followed */
    uint64_t promoted_ms;  /* when it followed the last one */
    uint64_t successor_id; /* verified, and not followed yet; 0: none */
    bool is_promotion;     /* that cluster lists this one as a predecessor */
    /* Of the client's cluster and of that successor, as in MemberStatusResponse; empty: unknown. */
    char cluster_generation[SR_CLIENT_GENERATION_BYTES];
    char successor_generation[SR_CLIENT_GENERATION_BYTES];
    uint64_t predecessors[CLIENT_PREDECESSORS_MAX]; /* a ring */
    size_t predecessor_count;
    size_t lock_checks; /* held locks that are being verified after a promotion */
};

struct strongroom {
    pthread_mutex_t mutex;
    size_t references; /* the user's, and one for each call and stream */
    bool is_shut_down; /* application calls are rejected */
    bool is_closed;    /* background calls are rejected too */
    bool has_results;  /* a node has responded to more than probes and logins */
    uint64_t now_ms;   /* start of the current call or iteration; includes system suspend */
    unsigned random;   /* for rand_r: jitter, and nothing secret */

    /* From the configuration. */
    uint32_t timeout_ms;
    uint32_t silence_ms;
    uint32_t calls_max;
    bool only_endpoints;
    bool is_plain; /* http:// */
    char zone[256];
    char region[256];
    char on_behalf_of[256], purpose[256], correlation_id[256]; /* of config->caller */
    char end_user_token[STRONGROOM_TOKEN_MAX + 1];             /* likewise */
    struct credentials credentials;
    struct login login;
    struct token_renewal renewal;

    /* The cluster. */
    struct endpoint *endpoints[CLIENT_ENDPOINTS_MAX];
    size_t endpoint_count;
    uint64_t cluster_id; /* 0: no node has responded yet */
    uint64_t bound_ms;   /* when the first one did */
    uint64_t term;       /* the greatest that had a leader */
    int64_t revision;    /* the highest that any node has reported */
    struct replacement replacement;
    uint64_t alert_since_ms; /* calls are failing or slow, so nodes are probed often */
    uint64_t alert_until_ms;

    /* Calls. */
    struct sr_list active;           /* all calls with a running deadline */
    struct sr_list sendable;         /* waiting for the next iteration or for capacity */
    struct sr_list delayed;          /* these wait for a time, a node, or the login */
    struct sr_list background_calls; /* ready, and the library's own */
    struct sr_list completions;      /* ready, and asynchronous */
    struct sr_list spare;            /* cached for reuse */
    size_t spare_count;
    size_t call_count;                                /* application calls in flight */
    const struct strongroom_result *rejection;        /* why call_begin gave NULL */
    struct sr_list cancelable[CLIENT_CANCEL_BUCKETS]; /* by cancel_id */
    struct sr_list cancellations;                     /* of request IDs, oldest first (cancel.c) */
    uint64_t last_order;                              /* see struct call */
    uint64_t next_id;
    size_t stream_count;
    struct sr_list contenders; /* asynchronous updates that have met a conflict (records.c) */
    struct sr_list keepalives;
    struct sr_list lease_calls; /* the application's renewals and revocations (lease.c) */
    size_t keepalive_count;
    size_t revoke_count; /* of leases that are revoked in the background */

    /* The loop. */
    struct poller poller;
    bool has_work; /* a background call is ready, or there is something to send */
    bool is_dispatching;
    pthread_t dispatcher;   /* while is_dispatching */
    struct sr_list waiters; /* threads in synchronous calls */
    struct waiter *driver;  /* the one of them that sleeps on the poller */
    bool has_thread;
    pthread_t thread;
};

/* Locks the mutex. */
void client_lock(struct strongroom *client);
/* Wakes threads that have work and unlocks the mutex. Frees the client if it has no references. */
void client_unlock(struct strongroom *client);
/* Wakes threads that have work. Call it before releasing the mutex in any other way. */
void client_notify(struct strongroom *client);
/* Makes the loop tick often, since something is due soon. */
void client_use_fast_tick(struct strongroom *client);
/* Reads a clock directly, because base/clock.h has global state. */
uint64_t client_clock_ms(clockid_t clock);
/* Set now_ms. */
void client_read_clock(struct strongroom *client);
/* Returns the delay before attempt @tries + 1: @initial_ms, doubled each time up to @max_ms, minus
 * a random jitter of up to half. */
uint64_t client_backoff_ms(struct strongroom *client, unsigned tries, unsigned initial_ms,
                           unsigned max_ms);
#endif
