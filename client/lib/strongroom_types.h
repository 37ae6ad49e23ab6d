/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the types of libstrongroom. Include strongroom.h, which documents the API.
 *
 * In every struct that you fill in, zero selects the default. Initialize it with `= {0}`, and do
 * not touch `reserved`, which later versions use for new fields. A call fails with INVALID if that
 * is not zero, or if a flag is unknown, so that an earlier library does not ignore a later setting.
 * The structs that a result has in arrays never change their size either.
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
struct strongroom_blob;   /* a blob that is being read or uploaded */

/* The outcome of a call. A write that returns any code other than the first three had no effect,
 * and will have none. */
enum strongroom_code {
    STRONGROOM_OK = 0,
    STRONGROOM_OUTCOME_UNKNOWN =
        1,                        /* the write may take or have taken effect: see "Exactly once" */
    STRONGROOM_RESPONSE_LOST = 2, /* executed once, but the response was not kept */
    STRONGROOM_END = 3,           /* end of stream */
    STRONGROOM_NOT_FOUND = 4,     /* no such key, lease, leader, or index */
    STRONGROOM_TIMEOUT = 5,       /* the deadline expired */
    STRONGROOM_UNAVAILABLE = 6,   /* no node is available, and the call was not to wait */
    STRONGROOM_INVALID = 7,       /* invalid argument */
    STRONGROOM_UNAUTHENTICATED = 8, /* unknown user, wrong password, or no valid token */
    STRONGROOM_DENIED = 9,          /* the user lacks the permission */
    STRONGROOM_COMPACTED = 10,      /* the revision has been compacted */
    STRONGROOM_EXPIRED = 11,        /* the lease or lock is no longer held */
    STRONGROOM_REJECTED = 12,       /* rejected for another reason, such as a full disk */
    STRONGROOM_LIMIT = 13,          /* a limit of this library was reached */
    STRONGROOM_NO_MEMORY = 14,      /* out of memory, descriptors, or threads */
    STRONGROOM_CANCELLED =
        15, /* the application canceled the call, or closed its stream or client */
    STRONGROOM_PROTOCOL = 16, /* the server's response is invalid */
    STRONGROOM_REPLACED = 17, /* another cluster has replaced this one: see "Replacement" */
    STRONGROOM_CORRUPT = 18,  /* a stored value or chunk cannot be decoded */
    STRONGROOM_DUPLICATE = 19 /* another record has this value in a unique index */
};

/* A byte string. It is not NUL-terminated: print it with "%.*s". */
struct strongroom_bytes {
    const char *data;
    size_t size;
};

struct strongroom_result;
/* The completion callback of an asynchronous call. @result is valid until it returns. */
typedef void strongroom_done(void *arg, const struct strongroom_result *result);

/* Who and what a call is for. The audit log records this next to the authenticated user, and a role
 * can require the first two fields. Each of the first three is NULL, or at most 255 bytes of UTF-8,
 * without control characters or a space at either end. The end user must not be "". */
struct strongroom_caller {
    const char *on_behalf_of;   /* the end user, such as an employee's ID */
    const char *purpose;        /* such as "direct-care" */
    const char *correlation_id; /* such as a W3C traceparent */
    /* Instead of on_behalf_of: the end user's own token, of up to STRONGROOM_TOKEN_MAX bytes, which
     * the cluster verifies. It is not renewed: once it expires, calls and streams get DENIED. */
    const char *end_user_token;
    uint64_t reserved[3];
};

#define STRONGROOM_TOKEN_MAX 16384 /* bytes of an identity token */

/* Writes an identity token to @out and returns true, or writes the reason and returns false. @out
 * has @capacity bytes, including the NUL. @rejected is NULL, or a token that a cache should not
 * return again. It runs on a thread of its own, once at a time. It may block, but needs a timeout,
 * because strongroom_close waits for it. It must not use the client. */
typedef bool strongroom_token_provider(void *arg, const char *rejected, char *out, size_t capacity);

struct strongroom_config {
    /* 1 to 32 endpoints, as in "https://host:port,host:port,[::1]". The default port is 2379.
     * Either all use TLS, or all start with http://, which only etcd serves. */
    const char *endpoints;
    /* Paths of PEM files. They are reread for each new connection, so you may replace them at any
     * time. Keep the subject unchanged: it is the client's identity, also for request IDs. */
    const char *ca; /* NULL: the system's trust store */
    const char *certificate;
    const char *private_key;
    const char *user; /* NULL: the common name of the certificate is the user */
    const char *password;
    const char *zone;    /* the client's zone: reads and watches prefer nodes in it */
    uint32_t timeout_ms; /* default call timeout; default 10,000 */
    uint32_t silence_ms; /* fail over when a PING gets no reply for this long; default 300 */
    uint32_t calls_max;  /* calls in flight, beyond which they fail with LIMIT; default 16,384 */
    bool own_loop;       /* start no thread: the application polls strongroom_fd */
    bool only_endpoints; /* do not discover other members */
    /* Read NULL fields from STRONGROOM_ENDPOINTS, _CACERT, _CERT, _KEY, _USER, _PASSWORD, _ZONE,
     * _REGION, and _TOKEN_FILE. */
    bool from_environment;
    /* If set, the client also follows an unrelated cluster that replaces this one, and runs this as
     * a completion with the code REPLACED each time. See "Replacement". */
    strongroom_done *on_replaced;
    void *on_replaced_arg;
    const struct strongroom_caller *caller; /* for the calls without options->caller; copied */
    const char *region; /* the client's region: STALE reads prefer its members, even standbys */
    /* If set, this runs as a completion with the code REPLACED each time that the client follows a
     * takeover: a promotion, a restore, or a recovery. See "Takeovers". */
    strongroom_done *on_promoted;
    void *on_promoted_arg;
    /* Set at most one of `user` and these two sources. See "Identity tokens". */
    const char *token_file;
    strongroom_token_provider *token_provider;
    void *token_provider_arg;
    /* Never follow a takeover: fail with REPLACED instead. For a job that must not continue after
     * its earlier writes may have been lost. It excludes on_promoted and on_replaced. */
    bool no_follow;
    uint64_t reserved[12];
};

/* Identifies one write. You may store it or pass it to another process whose certificate has the
 * same subject and whose clock is within a minute of this one's. */
struct strongroom_request_id {
    uint8_t bytes[16];
};

#define STRONGROOM_KEY_MAX 32768 /* bytes; etcd accepts longer keys */

/* An acquired lock or a won election. It is a plain 32 KiB value that may be copied. */
struct strongroom_lock {
    int64_t token; /* the fencing token: each later holder has a greater one */
    int64_t lease; /* the lock is lost when this lease expires */
    size_t key_size;
    char key[STRONGROOM_KEY_MAX];
};

struct strongroom_record {
    struct strongroom_bytes key;
    struct strongroom_bytes value;
    int64_t create_revision;
    int64_t mod_revision; /* of its last change */
    int64_t version;      /* 1 on creation, incremented by each put; 0: no record */
    int64_t lease;        /* 0: none */
};

struct strongroom_event {
    bool is_delete; /* then `record` has only key and mod_revision */
    struct strongroom_record record;
    struct strongroom_record previous; /* with STRONGROOM_PREVIOUS, if there was one */
};

/* When and by whom a version was written in the system from which it is imported. The importer
 * states this, and the cluster does not verify it (docs/operations/import.md). */
struct strongroom_origin {
    uint64_t time_ms; /* since 1970 UTC, and not 0; retention counts from it */
    /* Each has the limits of struct strongroom_caller. "": none. In a put, NULL means the same. */
    const char *author;
    const char *on_behalf_of;
    const char *purpose;
    uint64_t reserved[4];
};

/* One change in the history of a key. */
struct strongroom_change {
    struct strongroom_record record; /* of a delete: only key and mod_revision */
    bool is_delete;
    uint64_t time_ms; /* when it was committed, since 1970 UTC */
    uint64_t size;    /* of the value, also with STRONGROOM_KEYS_ONLY */
    /* Who wrote it, and what that call stated. "" if it stated nothing, or if the cluster wrote it.
     */
    const char *author;
    const char *on_behalf_of;
    const char *purpose;
    bool end_user_verified; /* a token proved on_behalf_of; otherwise the call only claimed it */
    const struct strongroom_origin *origin; /* NULL unless it was imported with one */
    uint64_t reserved[2];
};

/* Selects a part of the history. Each bound is inclusive, and 0 means none. */
struct strongroom_bounds {
    int64_t min_revision;
    int64_t max_revision;
    uint64_t min_time_ms; /* since 1970 UTC */
    uint64_t max_time_ms;
    uint64_t reserved[4];
};

/* What a consumer of the change feed must do to keep its copy of the records correct. */
enum strongroom_feed_type {
    STRONGROOM_FEED_PUT = 1,     /* store the record */
    STRONGROOM_FEED_DELETE = 2,  /* delete the record */
    STRONGROOM_FEED_HIDE = 3,    /* delete the subject's records, or stop using them */
    STRONGROOM_FEED_RESTORE = 4, /* delete them; a PUT of each of its records follows */
    STRONGROOM_FEED_ERASE = 5,   /* delete them, and everything that was derived from them */
    STRONGROOM_FEED_PURGE = 6    /* delete the record's versions before `before_revision` */
};

/* One change in the change feed. A field that does not apply to its type is empty, 0, or NULL. */
struct strongroom_feed_change {
    enum strongroom_feed_type type;
    int64_t revision;            /* its place in the feed; a PUT may have an earlier mod_revision */
    uint64_t time_ms;            /* when it was committed, since 1970 UTC */
    struct strongroom_bytes key; /* PUT, DELETE, and PURGE */
    struct strongroom_bytes subject;         /* HIDE, RESTORE, and ERASE: a prefix of keys */
    const struct strongroom_change *version; /* PUT and DELETE */
    int64_t before_revision;                 /* PURGE */
    uint64_t reserved[4];
};

struct strongroom_feed_page {
    const struct strongroom_feed_change *changes;
    size_t change_count;
    /* Store it atomically with the effect of the changes, also if there are none. */
    struct strongroom_bytes position;
    /* All changes up to this revision have been returned, so a later one in the page may be a part
     * of a transaction. 0: the records at the start are not complete yet. */
    int64_t complete_revision;
    /* One retention or hold covers the keys. If not, a compaction can invalidate the position. */
    bool is_retained;
};

/* The result of one operation of a transaction. The fields are as in struct strongroom_result. */
struct strongroom_response {
    const struct strongroom_record *records;
    size_t record_count;
    int64_t count;
    bool more;
};

struct strongroom_member {
    uint64_t id;
    const char *name;
    const char *zone; /* "" for etcd */
    const char *const *urls;
    size_t url_count;
    bool is_learner;
    uint64_t reserved[4];
};

/* The status that one node reports. */
struct strongroom_status {
    uint64_t cluster_id;
    uint64_t member_id;
    uint64_t leader_id; /* 0: no known leader */
    uint64_t term;
    int64_t database_bytes;
    const char *version; /* of etcd's API */
    const char *const *alarms;
    size_t alarm_count;
    bool exactly_once; /* false for etcd, which does not support request IDs */
};

/* What an upload declares. Zero means the default. */
struct strongroom_upload {
    /* In bytes; 0: unknown. With a size, a blob that cannot fit fails before any data is sent, and
     * one with more or less data is never published. */
    int64_t size;
    const char *media_type; /* such as "application/pdf"; NULL: none */
    int64_t ttl_seconds;    /* it expires after this long without a new chunk; 0: 600 */
    uint64_t reserved[4];
};

struct strongroom_blob_info {
    int64_t size;           /* in bytes */
    int64_t mod_revision;   /* of its commit */
    uint8_t digest[32];     /* the SHA-256 of the SHA-256 hashes of its chunks */
    const char *media_type; /* "": none */
};

/* A lookup in an index. It has values for the first fields, and optionally bounds for the next one.
 * Both are UTF-8: "42" finds the string and the number, and a time field takes a time such as
 * "2026-03". It needs a value, a bound, or `all`, so that a blank search is an error. */
struct strongroom_query {
    const char *index;
    const char *const *values; /* none may be NULL */
    size_t value_count;
    const char *start;                  /* inclusive; NULL or "": no bound */
    const char *end;                    /* exclusive; NULL or "": no bound */
    struct strongroom_bytes prefix;     /* only keys that begin with it */
    struct strongroom_bytes page_token; /* of the previous page */
    bool all;                           /* without values and bounds, find all indexed records */
    uint64_t reserved[4];
};

enum strongroom_erasure_state {
    STRONGROOM_ERASURE_NONE = 0,       /* none was requested, or it was canceled */
    STRONGROOM_ERASURE_HIDDEN = 1,     /* in its grace period: it can still be canceled */
    STRONGROOM_ERASURE_DESTROYING = 2, /* deleted; a member or a target may still have the key */
    STRONGROOM_ERASURE_COMPLETE = 3    /* the key is destroyed everywhere */
};

/* Times are in milliseconds since 1970 UTC. A field is 0 if it is unknown or does not apply. */
struct strongroom_erasure {
    enum strongroom_erasure_state state;
    uint64_t time_ms; /* when it was hidden or deleted */
    uint64_t due_ms;  /* when its grace period ends */
    uint64_t records; /* that were hidden or deleted */
    bool is_held;     /* a legal hold blocks it */
};

/* Whether a write has taken effect, in any of its attempts. */
enum strongroom_outcome {
    STRONGROOM_NOT_APPLIED = 0,   /* and it never will */
    STRONGROOM_MAYBE_APPLIED = 1, /* the outcome is unknown, and it may still take effect */
    STRONGROOM_APPLIED = 2        /* also for every call that succeeds */
};

/* A detail of an error, such as the name "index" with the value "nhs". */
struct strongroom_detail {
    const char *name;
    const char *value;
};

/* The result of a call. Each function documents the fields that it sets; the others are zero. The
 * library owns the result and everything it points to. Later versions append fields. */
struct strongroom_result {
    enum strongroom_code code;
    int grpc_code; /* set if `message` came from the server; otherwise 0 */
    /* Single lines, never NULL. The library never puts a key, value, password, or token in them. */
    const char *message;  /* what went wrong */
    const char *endpoint; /* the node contacted last, if any; also set on OK */
    const char *hint;     /* what to do next */

    struct strongroom_request_id request_id; /* of a write */

    int64_t revision; /* the store's revision at the response, or that of the write */
    const struct strongroom_record *records;
    size_t record_count;
    int64_t count; /* keys in the range, ignoring the limit; or keys deleted */
    bool more;     /* the range has records after these */

    bool succeeded;                  /* all conditions of the transaction held */
    enum strongroom_outcome outcome; /* set by every call */
    const struct strongroom_response *responses;
    size_t response_count;

    const struct strongroom_event *events;
    size_t event_count;

    int64_t number; /* a counter's value, or a journal entry's number */
    int64_t lease;
    int64_t ttl_seconds;
    const struct strongroom_lock *lock;
    const struct strongroom_member *members;
    size_t member_count;
    const struct strongroom_status *status;
    struct strongroom_bytes packed; /* a protobuf message */

    const struct strongroom_change *changes;
    size_t change_count;
    struct strongroom_bytes page_token;
    const struct strongroom_blob_info *blob;
    struct strongroom_bytes data; /* a part of a blob, or of a subject's export */
    const struct strongroom_erasure *erasure;
    const char *retain_until; /* a date, as "2051-03-14"; empty: there is none */
    const struct strongroom_feed_page *feed;

    /* Why the server rejected the last attempt, such as "SUBJECT_HIDDEN"; "" if it did not. Unlike
     * messages, reasons never change. docs/reference/errors.md lists them with their details. */
    const char *reason;
    const struct strongroom_detail *details;
    size_t detail_count;
};

enum strongroom_flag {
    STRONGROOM_PREFIX = 1 << 0,     /* all keys that start with the key; with "", all keys */
    STRONGROOM_FROM_KEY = 1 << 1,   /* the key, and all after it */
    STRONGROOM_STALE = 1 << 2,      /* serializable read from one node, even without quorum */
    STRONGROOM_KEYS_ONLY = 1 << 3,  /* omit values */
    STRONGROOM_COUNT_ONLY = 1 << 4, /* omit records */
    STRONGROOM_DESCENDING = 1 << 5, /* the last key first */
    STRONGROOM_PREVIOUS = 1 << 6,   /* also return the previous records */
    STRONGROOM_NO_RENEWAL = 1 << 7, /* do not keep the lease alive */
    STRONGROOM_TRY = 1 << 8,        /* do not wait for a held lock */
    /* For any call: fail with UNAVAILABLE if the latest connection to every node has failed. */
    STRONGROOM_FAIL_FAST = 1 << 9,
    /* For any write: executing it twice is harmless, even after a later write. It gets no request
     * ID, and is also resent to etcd. */
    STRONGROOM_REPEATABLE = 1 << 10,
    STRONGROOM_OLDEST_FIRST =
        1 << 11 /* list the changes of each key in the order of their commits */
};

#define STRONGROOM_FOREVER UINT32_MAX /* as timeout_ms */

/* Per-call options. NULL is equivalent to all zero. */
struct strongroom_options {
    uint32_t timeout_ms;   /* for the entire call, including retries; 0: the client's default */
    uint32_t flags;        /* of enum strongroom_flag */
    strongroom_done *done; /* not NULL: the call is asynchronous */
    void *arg;
    struct strongroom_bytes end; /* exclusive end of the range that starts at the key */
    int64_t revision;            /* 0: the newest */
    int64_t limit;
    int64_t lease;
    /* Fail with EXPIRED unless this lock is held. A call that does not list it fails with INVALID.
     */
    const struct strongroom_lock *fence;
    const struct strongroom_request_id *repeat; /* see "Exactly once" */
    /* Also for the requests that the call causes later: those of its stream or blob, and
     * the renewals and cleanup of its lease or lock. */
    const struct strongroom_caller *caller;
    uint64_t cancel_id; /* any number, for strongroom_cancel; 0: none */
    uint64_t reserved[8];
};

/* The field that a condition compares. All are 0 for a key that does not exist. */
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

/* Computes a record's new value from @current, which is NULL if the record does not exist.
 * @ret_value must stay valid after the return: point it into @arg or @current. Return false to
 * change nothing. */
typedef bool strongroom_modify(void *arg, const struct strongroom_record *current,
                               struct strongroom_bytes *ret_value);

#ifdef __cplusplus
}
#endif

#endif
