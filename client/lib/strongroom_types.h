/* SPDX-License-Identifier: Apache-2.0
 *
 * The values that libstrongroom takes and gives. Include strongroom.h, which is the manual.
 *
 * In every struct that you fill in, zero means the default. So begin with `= {0}`, and leave
 * `reserved` alone: later versions put their fields there.
 */
#ifndef STRONGROOM_TYPES_H
#define STRONGROOM_TYPES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

struct strongroom;        /* a client of one cluster */
struct strongroom_txn;    /* a transaction that is being built */
struct strongroom_stream; /* the pages of a range, or the events of a watch */
struct strongroom_cache;  /* a copy of some records that a watch keeps fresh */

/* How a call ended. A write that ends with any code but the first three had no effect, and will
 * have none. */
enum strongroom_code {
    STRONGROOM_OK = 0,
    STRONGROOM_OUTCOME_UNKNOWN = 1, /* it may have taken effect, or may yet: see "Exactly once" */
    STRONGROOM_RESPONSE_LOST = 2,   /* it was executed, once, but its answer is gone: read */
    STRONGROOM_END = 3,             /* the stream has no more */
    STRONGROOM_NOT_FOUND = 4,       /* no such key, lease or leader */
    STRONGROOM_TIMEOUT = 5,         /* the deadline has passed */
    STRONGROOM_UNAVAILABLE = 6,     /* no node can serve it, and it was not to wait */
    STRONGROOM_INVALID = 7,         /* an argument is wrong */
    STRONGROOM_UNAUTHENTICATED = 8, /* the cluster does not know this user, or this password */
    STRONGROOM_DENIED = 9,          /* the user lacks the permission */
    STRONGROOM_COMPACTED = 10,      /* the history no longer has that revision */
    STRONGROOM_EXPIRED = 11,        /* the lease or lock is no longer ours */
    STRONGROOM_REJECTED = 12,       /* the cluster has another reason, such as a full disk */
    STRONGROOM_LIMIT = 13,          /* a bound of this library is reached */
    STRONGROOM_NO_MEMORY = 14,      /* or no descriptor, or no thread */
    STRONGROOM_CANCELLED = 15,      /* by you: a stream or the client was closed */
    STRONGROOM_PROTOCOL = 16,       /* the server's answer makes no sense */
    STRONGROOM_REPLACED = 17        /* another cluster has replaced this one: see "Replacement" */
};

/* Any bytes. They are not followed by a zero: print them with "%.*s". */
struct strongroom_bytes {
    const char *data;
    size_t size;
};

struct strongroom_result;
/* Gets the result of an asynchronous call, which is valid until this returns. */
typedef void strongroom_done(void *arg, const struct strongroom_result *result);

struct strongroom_config {
    /* "https://host:port,host:port,[::1]". One is enough, 32 are the most; the default port is
     * 2379. Either all have TLS, or all begin with http://, which only an etcd serves. */
    const char *endpoints;
    /* Paths of PEM files. They are read again for each new connection, so you may replace them at
     * any time. Keep the subject: it is who you are, also for request ids. */
    const char *ca; /* NULL: the authorities of the system */
    const char *certificate;
    const char *private_key;
    const char *user; /* NULL: the common name of the certificate is the user */
    const char *password;
    const char *zone;    /* where this program runs: reads and watches prefer nodes there */
    uint32_t timeout_ms; /* of calls that name none; default 10,000 */
    uint32_t silence_ms; /* leave a node that answers no PING for this long; default 300 */
    uint32_t calls_max;  /* under way at a time, beyond which they get LIMIT; default 16,384 */
    bool own_loop;       /* start no thread: you poll strongroom_fd */
    bool only_endpoints; /* do not look for other members */
    /* Take what is NULL above from STRONGROOM_ENDPOINTS, _CACERT, _CERT, _KEY, _USER, _PASSWORD
     * and _ZONE. */
    bool from_environment;
    /* Not NULL: follow a cluster that replaces this one, and run this as a completion, with the
     * code REPLACED, each time. See "Replacement". */
    strongroom_done *on_replaced;
    void *on_replaced_arg;
    uint64_t reserved[6];
};

/* Names one write. You may store it, and give it to another process, whose certificate has the same
 * subject and whose clock is within a minute of this one's. */
struct strongroom_request_id {
    uint8_t bytes[16];
};

#define STRONGROOM_KEY_MAX 32768 /* bytes; etcd accepts longer keys */

/* A lock that was taken, or an election that was won. It is a plain value of 32 KiB: copy it. */
struct strongroom_lock {
    int64_t token; /* the fencing token: each later holder has a greater one */
    int64_t lease; /* the lock ends with it */
    size_t key_size;
    char key[STRONGROOM_KEY_MAX];
};

struct strongroom_record {
    struct strongroom_bytes key;
    struct strongroom_bytes value;
    int64_t create_revision;
    int64_t mod_revision; /* of its last change */
    int64_t version;      /* 1 when it is made, and one more with each put; 0: no record */
    int64_t lease;        /* 0: none */
};

struct strongroom_event {
    bool is_delete; /* then `record` has only key and mod_revision */
    struct strongroom_record record;
    struct strongroom_record previous; /* with STRONGROOM_PREVIOUS, if there was one */
};

/* What one operation of a transaction gave. The fields are those of a result. */
struct strongroom_response {
    const struct strongroom_record *records;
    size_t record_count;
    int64_t count;
    bool more;
};

struct strongroom_member {
    uint64_t id;
    const char *name;
    const char *zone; /* "" in an etcd */
    const char *const *urls;
    size_t url_count;
    bool is_learner;
};

/* What one node says of itself. */
struct strongroom_status {
    uint64_t cluster_id;
    uint64_t member_id;
    uint64_t leader_id; /* 0: it knows of none */
    uint64_t term;
    int64_t database_bytes;
    const char *version; /* of etcd's API */
    const char *const *alarms;
    size_t alarm_count;
    bool exactly_once; /* false: it is an etcd, which knows no request ids */
};

/* What a call gave. Each function says which fields it sets; the others are zero. The library owns
 * it and all that it points to, and later versions add fields at its end. */
struct strongroom_result {
    enum strongroom_code code;
    int grpc_code; /* if `message` is the server's own; otherwise 0 */
    /* Each is one line, and never NULL. The library puts no key, value or password into them. */
    const char *message;  /* what went wrong */
    const char *endpoint; /* where: the node that was asked last, if any; also when OK */
    const char *hint;     /* what to do next */

    struct strongroom_request_id request_id; /* of a write */

    int64_t revision; /* of the store when it answered; after a write, that of the write */
    const struct strongroom_record *records;
    size_t record_count;
    int64_t count; /* of the keys in the range, whatever the limit; or of those deleted */
    bool more;     /* the range has records after these */

    bool succeeded; /* all conditions of the transaction held */
    const struct strongroom_response *responses;
    size_t response_count;

    const struct strongroom_event *events;
    size_t event_count;

    int64_t number; /* of a counter, or of an entry of a journal */
    int64_t lease;
    int64_t ttl_seconds;
    const struct strongroom_lock *lock;
    const struct strongroom_member *members;
    size_t member_count;
    const struct strongroom_status *status;
    struct strongroom_bytes packed; /* a protobuf message */
};

enum strongroom_flag {
    STRONGROOM_PREFIX = 1 << 0,     /* all keys that begin with the key; with "", all keys */
    STRONGROOM_FROM_KEY = 1 << 1,   /* the key, and all after it */
    STRONGROOM_STALE = 1 << 2,      /* read what one node has, even without a majority */
    STRONGROOM_KEYS_ONLY = 1 << 3,  /* leave the values out */
    STRONGROOM_COUNT_ONLY = 1 << 4, /* leave the records out */
    STRONGROOM_DESCENDING = 1 << 5, /* the last key first */
    STRONGROOM_PREVIOUS = 1 << 6,   /* also give what a change has replaced */
    STRONGROOM_NO_RENEWAL = 1 << 7, /* do not keep the lease alive */
    STRONGROOM_TRY = 1 << 8,        /* do not wait for a lock that somebody holds */
    /* For any call: end with UNAVAILABLE when the last connection to each node has failed. */
    STRONGROOM_FAIL_FAST = 1 << 9,
    /* For any write: it does no harm if it happens twice, even after a later write. It gets no
     * request id, and is sent again also to an etcd. */
    STRONGROOM_REPEATABLE = 1 << 10
};

#define STRONGROOM_FOREVER UINT32_MAX /* as timeout_ms */

/* How to make a call. NULL stands for all zero. */
struct strongroom_options {
    uint32_t timeout_ms;   /* for all of the call, with its retries; 0: that of the config */
    uint32_t flags;        /* of enum strongroom_flag */
    strongroom_done *done; /* not NULL: the call is asynchronous */
    void *arg;
    struct strongroom_bytes end; /* all keys from the key up to this one, which is left out */
    int64_t revision;            /* 0: the newest */
    int64_t limit;
    int64_t lease;
    const struct strongroom_lock *fence;        /* act only while this is held, or else: EXPIRED */
    const struct strongroom_request_id *repeat; /* see "Exactly once" */
    uint64_t reserved[4];
};

/* What a condition looks at. All are 0 for a key that does not exist. */
enum strongroom_field {
    STRONGROOM_VERSION_OF = 0,
    STRONGROOM_CREATE_REVISION_OF = 1,
    STRONGROOM_MOD_REVISION_OF = 2,
    STRONGROOM_LEASE_OF = 4
};

enum strongroom_relation {
    STRONGROOM_EQUAL = 0,
    STRONGROOM_GREATER = 1,
    STRONGROOM_LESS = 2,
    STRONGROOM_NOT_EQUAL = 3
};

/* Makes the new value of a record from @current, which is NULL if there is none. @ret_value must
 * outlive this function's return: point it into @arg, or into @current. False: change nothing. */
typedef bool strongroom_modify(void *arg, const struct strongroom_record *current,
                               struct strongroom_bytes *ret_value);

#ifdef __cplusplus
}
#endif

#endif
