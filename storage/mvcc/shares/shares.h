/* SPDX-License-Identifier: Apache-2.0
 *
 * Accounts for what each identity uses of each shared resource, and computes its limits (decision
 * 0127, docs/operations/shares.md). Code that uses a resource charges it here, and the API compares
 * the result with the limit before it admits more.
 *
 * Each node keeps its own accounts, from its calls and from all commands that it applies. They are
 * not replicated, so the result of a command must never depend on them. Any thread, unless noted.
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

enum sr_resource {
    /* Stored resources. Their use is an estimate, which never exceeds the measured total. */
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
    SR_RESOURCE_OPEN_CALLS, /* bytes */
    SR_RESOURCE_REQUESTS,   /* bytes that are still arriving */
    SR_RESOURCE_RESPONSES,  /* bytes */
    /* Nanoseconds that have not been earned back yet. */
    SR_RESOURCE_APPLY_TIME,
    SR_RESOURCE_LOOP_TIME,
    /* In progress on this node. */
    SR_RESOURCE_CALLS,
    SR_RESOURCE_WRITES, /* their weight: at most about a millisecond of apply time for each unit */
    SR_RESOURCES
};
#define SR_STORED_RESOURCES SR_RESOURCE_WATCHERS
#define SR_SPACE_RESOURCES  SR_RESOURCE_APPLY_TIME /* the stored ones, and memory */

enum sr_identity_kind {
    SR_IDENTITY_OTHER,
    SR_IDENTITY_APPLICATION,  /* a user with permissions for keys */
    SR_IDENTITY_WITHOUT_ROLE, /* a user that has no reason to use much */
    SR_IDENTITY_ADMINISTRATOR /* is never limited */
};

/* The account of one identity. It is valid until its store closes. */
struct sr_share {
    struct sr_shares *shares;
    _Atomic(enum sr_identity_kind) kind;
    struct sr_quota quotas[SR_RESOURCES];
    struct sr_counter limited[SR_RESOURCES]; /* see sr_share_report */
    struct sr_log_rate reports[SR_RESOURCES];
    atomic_bool has_active_neighbor;
    _Atomic int64_t recent_calls;   /* decays like a stored resource */
    _Atomic int64_t obsolete_bytes; /* replaced or deleted by it, and not removed yet */
    /* Since the last refresh. */
    _Atomic int64_t calls;
    _Atomic int64_t time_ns[2];    /* apply time and loop time */
    _Atomic int64_t expiring_keys; /* less what earlier refreshes have allowed */
    uint64_t activity;             /* a bit for each of the last refreshes: it was active */
    _Atomic int64_t demand;        /* the recent peak of the others' calls between refreshes */
    _Atomic int64_t expiries;      /* admitted, and not yet applied */
    int64_t expiries_waited_ns;
    /* For the API: the calls that wait for this share. */
    _Atomic int64_t delayed_count;
    _Atomic int64_t delayed_bytes;
    atomic_uint turn_count;
    struct sr_list turns; /* client loops, oldest first; guarded by the mutex of the table */
    struct sr_read_volume subjects_read; /* is reported, and never limited */
    struct sr_log_rate mass_read_reports;
    char name[];
};

struct sr_space {
    int64_t totals[SR_SPACE_RESOURCES]; /* only those of stored resources need to be set */
    int64_t capacities[SR_SPACE_RESOURCES];
    int64_t revision;
    int64_t compacted_to; /* as far as versions have been removed, which a backup can delay */
};

struct sr_shares {
    pthread_mutex_t mutex;
    atomic_uint percent;      /* client.share_percent; 0: nothing is limited */
    atomic_uint applications; /* users of that kind, with or without an account */
    struct sr_space space;    /* at the last refresh */
    uint64_t refreshed_ns;
    uint64_t reconciled_ns;
    uint64_t decayed_ns;
    int64_t peaks[SR_STORED_RESOURCES]; /* the largest totals since reconciled_ns */
    /* The first account is named "". It is for unidentified callers, and is never limited. */
    atomic_size_t count;
    struct sr_share *list[SR_SHARES_MAX];
    _Atomic uint16_t slots[2 * SR_SHARES_MAX]; /* by name: 1 + the position in the list */
};

/* Estimates what a version takes in LMDB, which stores its key twice. */
static inline size_t sr_share_version_bytes(size_t key_size, size_t value_size)
{
    return 2 * key_size + value_size + 140;
}

/* ---- shares.c ---- */

struct sr_shares *sr_shares_new(void);
void sr_shares_free(struct sr_shares *shares); /* accepts NULL */
/* Finds or creates the account of @name. Beyond SR_SHARES_MAX, identities share the account "*". */
struct sr_share *sr_shares_get(struct sr_shares *shares, const char *name);
/* As in errors, logs, and metrics. */
const char *sr_resource_name(enum sr_resource resource);

/* Adds to the use of a resource. A negative @amount returns some. */
void sr_share_charge(struct sr_share *share, enum sr_resource resource, int64_t amount);
/* Exempts the time of an ordinary call from one of the two time resources. */
void sr_share_credit_call(struct sr_share *share, enum sr_resource resource);
/* Whether limits apply to @share, because there is someone to protect from it. */
bool sr_share_is_limited(const struct sr_share *share);
bool sr_share_exceeds(const struct sr_share *share, enum sr_resource resource);
/* Counts and logs that something was delayed or rejected because of @resource. */
void sr_share_report(struct sr_share *share, enum sr_resource resource);
/* Whether a lease of @share with about @keys keys may expire now. If so, it is counted. */
bool sr_share_admit_expiry(struct sr_share *share, uint32_t keys);

/* ---- share_limits.c ---- */

/* Sets the kind of @share, and its limits on space, which must not wait for the next refresh. */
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
/* Whether the rest of the database is kept for records. Large uploads and index builds stop then,
 * because one that cannot fit would stop all puts and audited reads. */
bool sr_store_is_nearly_full(struct sr_store *store);

/* Returns the apply time that @share is charged for each byte that it writes. Any thread. */
int64_t sr_share_byte_ns(const struct sr_share *share);

#endif
