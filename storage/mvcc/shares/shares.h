/* SPDX-License-Identifier: Apache-2.0
 *
 * Accounts for what each identity uses of each shared resource, and computes its limits (decision
 * 0127, docs/operations/shares.md). Code that uses a resource charges it here, and the API compares
 * the result with the limit before it admits more.
 *
 * An identity is the user of a call, or without one, the name in its certificate. Without
 * shares, one faulty application could fill the database or occupy a thread for all others. No
 * fixed quota suits both one application and a hundred, so a periodic refresh derives each limit
 * from what the other identities, its neighbors, use.
 *
 * Each node keeps its own accounts, from its calls and from all commands that it applies. They are
 * not replicated, because capacities differ between nodes. So the result of a command must never
 * depend on them. Any thread, unless noted.
 */
#ifndef SR_STORAGE_MVCC_SHARES_SHARES_H
#define SR_STORAGE_MVCC_SHARES_SHARES_H

#include <pthread.h>

#include "base/buf.h"
#include "base/list.h"
#include "base/log.h"
#include "base/metrics.h"
#include "base/quota.h"
#include "proto/limits.h"
#include "storage/mvcc/shares/read_volume.h"

struct sr_store;

/* The order matters, because code selects the groups below by ranges of these values. The stored
 * resources are also written to LMDB in this order. Exceeding a resource from SR_RESOURCE_RESPONSES
 * on delays calls, because waiting frees it. The earlier ones cause a rejection. */
enum sr_resource {
    /* Stored resources. Their use is an estimate, because records do not show who wrote them. About
     * once a second, it is scaled down to fit the measured total. */
    SR_RESOURCE_DATABASE, /* bytes, including the audit log */
    SR_RESOURCE_AUDIT,    /* bytes */
    SR_RESOURCE_SUBJECTS,
    SR_RESOURCE_REQUEST_IDS,
    SR_RESOURCE_LEASES,
    SR_RESOURCE_HIDDEN, /* bytes of memory for hidden subjects */
    /* Memory of this node, counted exactly. */
    SR_RESOURCE_WATCHERS,
    SR_RESOURCE_WATCHED_KEYS, /* bytes */
    SR_RESOURCE_CONNECTIONS,
    SR_RESOURCE_OPEN_CALLS, /* bytes of memory; SR_RESOURCE_CALLS is a number of calls */
    SR_RESOURCE_REQUESTS,   /* bytes that are still arriving */
    SR_RESOURCE_RESPONSES,  /* bytes */
    /* Nanoseconds that have not been earned back yet. */
    SR_RESOURCE_APPLY_TIME,
    SR_RESOURCE_LOOP_TIME,
    /* In progress on this node. Time is charged only afterward, so without these limits, an
     * identity could start hundreds of expensive calls before it has any debt. */
    SR_RESOURCE_CALLS,
    SR_RESOURCE_WRITES, /* their weight: at most about a millisecond of apply time for each unit */
    SR_RESOURCES
};
#define SR_STORED_RESOURCES SR_RESOURCE_WATCHERS
#define SR_SPACE_RESOURCES  SR_RESOURCE_APPLY_TIME /* the stored ones, and memory */

enum sr_identity_kind {
    SR_IDENTITY_OTHER,        /* not a user, or one whose roles permit no keys */
    SR_IDENTITY_APPLICATION,  /* a user with permissions for keys */
    SR_IDENTITY_WITHOUT_ROLE, /* a user that has no reason to use much */
    SR_IDENTITY_ADMINISTRATOR /* is never limited */
};

/* What an identity uses in a second, as moving averages over about ten seconds. */
struct sr_share_load {
    double calls;      /* that this node has received */
    double time_ns[2]; /* apply time and loop time */
};

/* The account of one identity. It is valid until its store closes. */
struct sr_share {
    struct sr_shares *shares;
    _Atomic(enum sr_identity_kind) kind;
    struct sr_quota quotas[SR_RESOURCES];
    struct sr_counter limited[SR_RESOURCES]; /* see sr_share_report */
    struct sr_log_rate reports[SR_RESOURCES];
    /* Another identity has many recent_calls. This turns the limits on even if no permissions show
     * a second application, as when clients have only certificates. */
    atomic_bool has_active_neighbor;
    _Atomic int64_t recent_calls; /* halves in a day, so that a retired client stops counting */
    /* The bytes that it has replaced or deleted, and that compaction has not removed yet. They are
     * later returned to this account, so that overwriting one key does not use up a share. */
    _Atomic int64_t obsolete_bytes;
    /* The activity since the last refresh. It is kept apart from the quotas, because it sets the
     * limits of the other identities, which earn as much time as this one has used. */
    _Atomic int64_t calls;
    _Atomic int64_t time_ns[2]; /* apply time and loop time */
    /* These two are only reported. Unlike calls, the count omits the commands of other nodes, so it
     * can be summed over a cluster. The mutex of the table guards the load. */
    _Atomic int64_t received_calls;
    struct sr_share_load load;
    /* The keys of the leases that were allowed to expire. Refreshes reduce this count, and further
     * expiries wait while it is at its maximum. */
    _Atomic int64_t expiring_keys;
    /* A bit for each of the last 64 refreshes in which it was active. Others yield time only to
     * activity in several of them, so that one isolated call does not slow bulk work. */
    uint64_t activity;
    /* The recent peak of the others' calls between refreshes. The higher it is, the less time this
     * identity earns. */
    _Atomic int64_t demand;
    /* Expiries of leases that are admitted and not yet applied. Their time has not been charged, so
     * a refresh waits for them before it allows more. */
    _Atomic int64_t expiries;
    int64_t expiries_waited_ns; /* for those; after a timeout, they count as lost */
    /* For the API: the calls that wait for this share. Their number and bytes are bounded, because
     * they hold memory. */
    _Atomic int64_t delayed_count;
    _Atomic int64_t delayed_bytes;
    /* Loops with delayed calls take turns, or the one on which a call finishes would always start
     * the next. This count lets a call see without the mutex that none is waiting. */
    atomic_uint turn_count;
    struct sr_list turns; /* client loops, oldest first; guarded by the mutex of the table */
    /* This is only reported, because a wrong limit could withhold a record that is needed. */
    struct sr_read_volume subjects_read;
    struct sr_log_rate mass_read_reports;
    char name[];
};

/* A measurement of the store: how much of each resource is in use, and how much there is. */
struct sr_space {
    int64_t totals[SR_SPACE_RESOURCES]; /* only those of stored resources need to be set */
    int64_t capacities[SR_SPACE_RESOURCES];
    int64_t read_limit_bytes; /* the size of the database up to which audit entries are accepted */
    /* These two give the fraction of the history that was removed since the last refresh, and thus
     * of the obsolete_bytes to return. */
    int64_t revision;
    int64_t compacted_to; /* as far as versions have been removed, which a backup can delay */
};

/* All accounts of a store. The mutex serializes refreshes and new accounts. Accounts never move
 * and are never removed, so lookups and charges need no lock. */
struct sr_shares {
    pthread_mutex_t mutex;
    atomic_uint percent;      /* client.share_percent; 0: nothing is limited */
    atomic_uint applications; /* users of that kind, with or without an account */
    struct sr_space space;    /* at the last refresh */
    uint64_t refreshed_ns;
    uint64_t reconciled_ns;
    uint64_t decayed_ns;
    /* The largest totals since reconciled_ns. Accounts are scaled down to these, because a single
     * measurement can be too low, and would return space that is still in use. */
    int64_t peaks[SR_STORED_RESOURCES];
    /* The first account is named "". It is for unidentified callers, and is never limited. */
    atomic_size_t count;
    struct sr_share *list[SR_SHARES_MAX];
    /* A hash table by name. A slot has 1 + the position in the list, or 0 if it is free. The table
     * is at most half full, so a search always ends. */
    _Atomic uint16_t slots[2 * SR_SHARES_MAX];
};

/* Estimates what a version takes in LMDB, which stores its key in both the index and the log. The
 * constant stands for headers, encryption, and LMDB's overhead. Apply needs an estimate, because it
 * charges before the flush. */
static inline size_t sr_share_version_bytes(size_t key_size, size_t value_size)
{
    return 2 * key_size + value_size + 140;
}

/* ---- shares.c ---- */

struct sr_shares *sr_shares_new(void);
void sr_shares_free(struct sr_shares *shares); /* accepts NULL */
/* Finds or creates the account of @name. Beyond SR_SHARES_MAX, identities share the account "*",
 * which bounds the memory. */
struct sr_share *sr_shares_get(struct sr_shares *shares, const char *name);
/* As in errors, logs, and metrics. */
const char *sr_resource_name(enum sr_resource resource);

/* Adds to the use of a resource. A negative @amount returns some. */
void sr_share_charge(struct sr_share *share, enum sr_resource resource, int64_t amount);
/* Exempts the time of an ordinary call from one of the two time resources. That is
 * SR_SHARE_FREE_CALL_NS, about ten times what a small put or get takes, so such calls do not use up
 * a share of time. */
void sr_share_credit_call(struct sr_share *share, enum sr_resource resource);
/* Whether limits apply to @share, because there is another application to protect, or because it is
 * a user without a role. Administrators and unidentified callers are exempt. The only application
 * of a cluster is not limited in this sense, but is still held to the capacities for subjects,
 * request IDs, leases, and hidden subjects. */
bool sr_share_is_limited(const struct sr_share *share);
bool sr_share_exceeds(const struct sr_share *share, enum sr_resource resource);
/* Counts and logs that something was delayed or rejected because of @resource. */
void sr_share_report(struct sr_share *share, enum sr_resource resource);
/* Whether a lease of @share with about @keys keys may expire now. If so, it is counted. An
 * expiry takes apply time without any call that could be delayed, so it has its own admission. */
bool sr_share_admit_expiry(struct sr_share *share, uint32_t keys);

struct sr_busy_share {
    const struct sr_share *share;
    struct sr_share_load load;
};
/* Fills @out with the at most @max accounts that use the most time, the busiest first, and returns
 * their number. Idle accounts are omitted. */
size_t sr_shares_busiest(struct sr_shares *shares, struct sr_busy_share *out, size_t max);

/* ---- share_limits.c ---- */

/* Sets the kind of @share, and its limits on space, because a new account has none, and could take
 * any amount before the next refresh. */
void sr_share_set_kind(struct sr_share *share, enum sr_identity_kind kind);
/* Recomputes all limits, unless that was just done. Call it about ten times a second. */
void sr_shares_refresh(struct sr_shares *shares, struct sr_space space, uint64_t now_ns);

/* ---- share_store.c ---- */

struct sr_shares *sr_store_shares(const struct sr_store *store);
/* Counts that @share has read @subject, and logs a warning beyond @max_per_hour subjects. */
void sr_share_count_subject(const struct sr_store *store, struct sr_share *share,
                            struct sr_bytes subject, uint64_t max_per_hour);
/* Measures the resources of @store, including what is not flushed yet. */
struct sr_space sr_store_space(struct sr_store *store);
/* Whether the database has reached 95 % of its limit. Large uploads and index builds stop then,
 * because one that cannot fit would stop all puts and audited reads. */
bool sr_store_is_nearly_full(struct sr_store *store);
/* Whether it would reach that with @bytes more. */
bool sr_store_would_be_nearly_full(struct sr_store *store, int64_t bytes);

/* Returns the apply time that @share is charged for each byte that it writes. Any thread. It stands
 * for the work of replicating, logging, and flushing on other threads, which the measured apply
 * time omits. */
int64_t sr_share_byte_ns(const struct sr_share *share);

#endif
