/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the client's internal state. One mutex protects it and its calls and streams.
 * Every function in this folder's private headers requires that mutex unless noted otherwise.
 *
 *    kv, txn, range, watch, lease, lock, records           turn API calls into requests
 *    call, loop                                            queue them, wait, deliver the results
 *    routing, retry, probe, login, token, replacement      choose the node, and decide on retries
 *    endpoint, connection, transport                       one node: HTTP/2, TLS, a socket
 *
 * The library never aborts when out of memory: it allocates only with sr_try_alloc.
 */
#ifndef SR_CLIENT_LIB_CLIENT_H
#define SR_CLIENT_LIB_CLIENT_H

#include <pthread.h>

#include "client/lib/call.h"
#include "client/lib/login.h"
#include "client/lib/net/credentials.h"
#include "client/lib/result.h"
#include "client/lib/token/renewal.h"
#include "client/lib/token/text.h"
#include "proto/limits.h"

#define CLIENT_END_USER_RULE                                                                       \
    "the end user's token excludes on-behalf-of, and must have " TOKEN_TEXT_RULE

#define CLIENT_ENDPOINTS_MAX    48  /* those of the config, and those that members advertise */
#define CLIENT_CANCEL_BUCKETS   251 /* a prime, because IDs are often addresses */
#define CLIENT_PREDECESSORS_MAX 16

/* See replacement.c. */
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
    enum result_constant rejection;                   /* why call_begin gave NULL */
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
    int poller; /* epoll: sockets, lookups, `timer`, `wake` */
    int timer;
    int wake;  /* eventfd: there is work */
    int outer; /* epoll, the one of strongroom_fd: `poller`, `ready` */
    int ready; /* eventfd: there are completions */
    uint32_t tick_ms;
    bool has_work;
    bool is_woken;
    bool is_ready;
    bool is_dispatching;
    pthread_t dispatcher;   /* while is_dispatching */
    struct sr_list waiters; /* threads in synchronous calls */
    struct waiter *driver;  /* the one of them that sleeps on `poller` */
    bool has_thread;
    pthread_t thread;
};

/* Locks the mutex. */
void client_lock(struct strongroom *client);
/* Wakes threads that have work and unlocks the mutex. Frees the client if it has no references. */
void client_unlock(struct strongroom *client);
/* Reads a clock directly, because base/clock.h has global state. */
uint64_t client_clock_ms(clockid_t clock);
/* Set now_ms. */
void client_read_clock(struct strongroom *client);
/* Returns the delay before attempt @tries + 1: @initial_ms, doubled each time up to @max_ms, minus
 * a random jitter of up to half. */
uint64_t client_backoff_ms(struct strongroom *client, unsigned tries, unsigned initial_ms,
                           unsigned max_ms);
/* Whether @caller, which may be NULL, can be sent as metadata. */
bool client_caller_is_valid(const struct strongroom_caller *caller);
/* Whether @caller, which may be NULL, follows CLIENT_END_USER_RULE. */
bool client_end_user_is_valid(const struct strongroom_caller *caller);
/* Returns the end user's token of @caller, or the client's if @caller is NULL. NULL: it has none.
 */
const char *client_end_user_token(const struct strongroom *client,
                                  const struct strongroom_caller *caller);
/* Fill in a new @client from @config. SR_INVALID names the field. SR_LIMIT: no memory. */
int client_configure(struct strongroom *client, const struct strongroom_config *config,
                     struct sr_err *err);

#endif
