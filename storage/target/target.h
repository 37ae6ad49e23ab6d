/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines backup targets: storage outside the cluster, in a bucket or a directory.
 *
 *    s3://BUCKET/PREFIX                 Amazon S3 and compatible servers
 *    azure://ACCOUNT/CONTAINER/PREFIX   Azure Blob Storage, whose container counts as a bucket
 *    gs://BUCKET/PREFIX                 Google Cloud Storage
 *    file:///DIR                        mounted storage
 *
 * An object appears under its name only when it is complete. All calls block for up to the
 * configured timeouts, so make them on a worker thread. A target is not thread-safe, except for
 * sr_target_cancel and sr_target_moved_bytes. The process must ignore SIGPIPE, because a server may
 * disconnect during a write.
 *
 * Errors start with the target and the operation ("s3://b/p: put a/b.sra: ..."), and never contain
 * credentials. The statuses mean:
 *
 *    SR_NETWORK    the target was unreachable, or the connection broke; retries did not help
 *    SR_TIMEOUT    the target was reached, but the transfer stalled
 *    SR_AGAIN      the server was overloaded or failed (5xx, 429); retries did not help
 *    SR_REJECTED   credentials, permissions, a lock, or a residency rule: an operator must act
 *    SR_NOT_FOUND  no such object; for a probe, listing, or put, no such bucket or directory.
 *                  S3 gives no reason for a failed head, so only a get proves an object's absence
 *    SR_EXISTS     the object already exists
 *    SR_NO_SPACE   the target is full, or a quota is exhausted
 *    SR_CORRUPT    the stored data differs from what was sent
 *    SR_IO         the file system of a file:// target failed; the node's own disk may be fine
 *    SR_INVALID    the configuration or a name is invalid
 *    SR_LIMIT      the object is larger than the target accepts
 *    SR_FORMAT     the server's response does not follow its protocol
 *    SR_CLOSED     sr_target_cancel was called
 */
#ifndef SR_STORAGE_TARGET_TARGET_H
#define SR_STORAGE_TARGET_TARGET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/types.h>

#include "base/err.h"
#include "storage/target/kinds.h"

/* Size of a name within a target, with the terminating 0. */
#define SR_TARGET_NAME_MAX 256
/* Size of a target's own name in messages, "s3://bucket/prefix", with the terminating 0. */
#define SR_TARGET_TITLE_MAX 512
/* Parts of a multipart upload. S3 sets the minimum; memory sets the maximum. */
#define SR_TARGET_PART_BYTES_MIN         ((uint64_t)5 * 1024 * 1024)
#define SR_TARGET_PART_BYTES_MAX         ((uint64_t)64 * 1024 * 1024)
#define SR_TARGET_UPLOAD_CONCURRENCY_MAX 8

/* In a directory target, sr_target_clean distinguishes unfinished files of objects under this
 * prefix from all others. */
#define SR_TARGET_KEYS_PREFIX "subjects/"

/* Returns whether @status leaves open what the server has done, or would do. It then shows nothing
 * about an object or a setting, and further requests would probably only wait. */
static inline bool sr_target_is_outage(int status)
{
    return status == SR_NETWORK || status == SR_TIMEOUT || status == SR_AGAIN ||
           status == SR_CLOSED;
}

/* ---- Configuration ---- */

enum sr_target_lock { SR_TARGET_LOCK_NONE, SR_TARGET_LOCK_GOVERNANCE, SR_TARGET_LOCK_COMPLIANCE };
enum sr_target_sse { SR_TARGET_SSE_NONE, SR_TARGET_SSE_AES256, SR_TARGET_SSE_KMS };

/* sr_target_open copies everything. Zero or NULL selects a field's default; only url is required.
 * Each kind of target rejects the fields that it does not support, and invalid combinations. */
struct sr_target_config {
    const char *url;
    /* Where the data is stored. S3: requests are signed for this region; default us-east-1.
     * Azure and Cloud Storage: the location, such as uksouth or europe-west2.
     * file://: whatever the operator enters. */
    const char *region;
    /* Data residency. If this list is not empty, open rejects a target whose region is not in it,
     * and probe rejects a bucket that is actually in another region. */
    const char *const *allowed_regions;
    size_t allowed_regions_count;
    uint64_t bytes_per_second; /* for uploads, and for downloads; 0: no limit */
    /* For root: the user who gets the files that it creates in a directory, which only their owner
     * can read. 0: they stay root's. A bucket ignores it. */
    uid_t file_owner;

    /* Buckets only, from here on. virtual_host, profile, acl, sse, sse_kms_key, checksum_sha256,
     * and soft_delete_disabled are for S3 alone. */
    const char *endpoint; /* https://HOST[:PORT]; default: that of the hosted service. Plain
                           * http:// is taken for a loopback address only. */
    bool virtual_host;    /* https://BUCKET.HOST/KEY instead of https://HOST/BUCKET/KEY */
    /* Set at most one of the two. With neither, the environment or the machine's identity provides
     * the credentials (credentials/credentials.h). They are read again before they expire. */
    const char *credentials_file;    /* in the cloud's usual format; only its owner may read it */
    const char *credentials_command; /* for /bin/sh; prints temporary credentials, or what a
                                      * credentials file holds */
    const char *profile;             /* section of credentials_file; default "default" */
    const char *storage_class;       /* STANDARD_IA ... */
    /* Who else may read the objects: a canned ACL, "bucket-owner-full-control", "bucket-owner-read"
     * or "private"; "none" sends no ACL. Default: the first, if the server accepts it. */
    const char *acl;
    enum sr_target_sse sse;
    const char *sse_kms_key;              /* with SR_TARGET_SSE_KMS; NULL: the bucket's own */
    enum sr_target_lock object_lock_mode; /* for puts that set retain_until_ms */
    bool is_lock_optional;       /* a probe does not require the bucket to support that mode */
    bool checksum_sha256;        /* also send x-amz-checksum-sha256, which the target then stores */
    const char *proxy;           /* http://, https:// or socks5h://HOST:PORT */
    const char *ca_file;         /* PEM; default: the system's */
    unsigned upload_concurrency; /* default 3 */
    uint64_t part_bytes;         /* default 8 MiB; see also expected_bytes */
    unsigned connect_timeout_ms; /* default 10000 */
    unsigned stall_timeout_ms;   /* the longest time without progress; default 30000 */
    unsigned max_attempts;       /* per request; default 6 (see sr_retry_wait_ms for the backoff) */
    /* The operator states that no deleted subject key can be restored. See sr_target_list_versions.
     */
    bool soft_delete_disabled;
    /* Azure only: "/subscriptions/ID/resourceGroups/NAME", which contains the storage account.
     * allowed_regions requires it, because only Azure Resource Manager reports an account's region.
     */
    const char *resource_group;
};

/* Returns the settings of @config for another location, @url, without object lock or a storage
 * class. A directory gets only the settings that apply to it. */
static inline struct sr_target_config sr_target_config_for_url(struct sr_target_config config,
                                                               const char *url)
{
    if (sr_target_is_local(url)) {
        config = (struct sr_target_config){.region = config.region,
                                           .allowed_regions = config.allowed_regions,
                                           .allowed_regions_count = config.allowed_regions_count,
                                           .file_owner = config.file_owner};
    }
    config.url = url;
    config.object_lock_mode = SR_TARGET_LOCK_NONE;
    config.storage_class = NULL;
    return config;
}

/* ---- Targets ---- */

struct sr_target;

/* Validates @config, including residency, and creates the target. Does not connect or check that
 * the target exists. Errors: SR_INVALID, SR_REJECTED (residency). */
int sr_target_open(const struct sr_target_config *config, struct sr_target **ret,
                   struct sr_err *err);
/* Close the target. No put may be open. NULL is fine. */
void sr_target_close(struct sr_target *target);
/* The url without a trailing slash. Messages begin with it. Valid until close. */
const char *sr_target_title(const struct sr_target *target);
/* The region of the configuration, "" if it has none. */
const char *sr_target_region(const struct sr_target *target);
/* Cancel the target. Running and later calls soon fail with SR_CLOSED. Any thread. */
void sr_target_cancel(struct sr_target *target);

/* A condition for modifying a target. */
struct sr_target_guard {
    int (*check)(const struct sr_target_guard *guard, struct sr_err *err);
    struct sr_target *source; /* borrowed; may be the guarded target */
    const void *arg;
    const void *source_arg; /* what the check needs to know about the source */
};
/* From now on, each put, removal, and cleanup first runs the check, and fails with its error.
 * SR_EXISTS means that the writer is superseded, and becomes SR_REJECTED. */
void sr_target_set_guard(struct sr_target *target, struct sr_target_guard guard);

struct sr_target_stats {
    uint64_t requests;
    uint64_t retries;
    uint64_t sent_bytes; /* bodies, repeated ones included */
    uint64_t received_bytes;
};
/* Totals since open. */
void sr_target_stats(const struct sr_target *target, struct sr_target_stats *ret);
/* Bytes sent and received since open, updated during a call. Compare two readings to see whether a
 * call makes progress. Any thread. */
unsigned long long sr_target_moved_bytes(const struct sr_target *target);

/* Check that the target exists, that the credentials work, that the region is right (residency),
 * and that the bucket supports locks if locks are configured. With @writing, also put, read and
 * remove an object "probe-..."; it is fine if removing is forbidden. Call this before the first
 * put. */
int sr_target_probe(struct sr_target *target, bool writing, struct sr_err *err);
/* Checks that the bucket's settings show that it supports locks. Unlike sr_target_probe, this also
 * fails if the credentials may not read them. SR_REJECTED, or another error of the request. */
int sr_target_probe_locks(struct sr_target *target, struct sr_err *err);

/* ---- Objects ----
 *
 * Names are relative to the target: parts of [A-Za-z0-9._=-] that do not begin with a dot, with
 * "/" between them. */

/* The forms in which a bucket can keep the content of an object. */
enum sr_target_copy {
    SR_TARGET_COPY_CURRENT,
    SR_TARGET_COPY_VERSION, /* a noncurrent version */
    SR_TARGET_COPY_SNAPSHOT,
    SR_TARGET_COPY_UNFINISHED, /* the parts of an upload */
    /* Deleted, but restorable. sr_target_remove has no effect on it: it stays until it expires. */
    SR_TARGET_COPY_SOFT_DELETED,
};

/* Returns a static noun phrase for messages, such as "a soft-deleted copy". */
const char *sr_target_copy_text(enum sr_target_copy copy);

struct sr_target_object {
    char name[SR_TARGET_NAME_MAX];
    uint64_t size;
    uint64_t modified_ms;     /* by the target's clock; 0 if not reported */
    uint64_t retain_until_ms; /* head only: locked until then; 0: not locked */
    /* Head only: the object's own lock. retain_until_ms also counts holds, as UINT64_MAX. */
    struct {
        enum sr_target_lock mode;
        uint64_t until_ms;
    } lock;
    /* The remaining fields are set only by sr_target_list_versions. */
    enum sr_target_copy copy;
    /* When the service discards a soft-deleted copy, by its own clock; 0 if not reported. This is a
     * forecast. Only a listing without the copy proves that it is gone. */
    uint64_t expires_ms;
};

struct sr_target_put_options {
    /* Lock the object until then, in the mode of the configuration, which must not be LOCK_NONE. 0:
     * no lock. */
    uint64_t retain_until_ms;
    bool replace; /* otherwise SR_EXISTS when the name is taken */
    /* Send an object of up to this size in one request, even if it exceeds part_bytes. A failure
     * then leaves no parts, which some servers cannot list. 0: part_bytes. */
    size_t single_request_bytes;
    /* An estimate of the size, or 0. Parts are enlarged so that 25 % more than this fits. */
    uint64_t expected_bytes;
    /* Check the guard again afterward, and remove the object if the result is SR_EXISTS, unless it
     * has an earlier version. */
    bool withdraw;
};

struct sr_target_put;

/* Begin to put @name. The size need not be known. @options may be NULL. Finish or abort every put
 * before you make another call on this target. */
int sr_target_put_begin(struct sr_target *target, const char *name,
                        const struct sr_target_put_options *options, struct sr_target_put **ret,
                        struct sr_err *err);
/* Write the next bytes. @arg is the struct sr_target_put, so that this function fits struct
 * sr_archive_sink. After a failure the put can only be aborted. */
int sr_target_put_write(void *arg, const void *data, size_t size, struct sr_err *err);
/* Completes the object and verifies that the target has all of it. Always frees @put. @ret may be
 * NULL. After a failure, the object usually does not exist. After SR_NETWORK, SR_TIMEOUT, or
 * SR_AGAIN, the outcome is unknown: check with sr_target_head, or put it again with replace. */
int sr_target_put_finish(struct sr_target_put *put, struct sr_target_object *ret,
                         struct sr_err *err);
/* Abort the put, and remove what was sent if the target can be reached. NULL is fine. */
void sr_target_put_abort(struct sr_target_put *put);

/* Begin, write and finish in one call. */
int sr_target_put_bytes(struct sr_target *target, const char *name, const void *data, size_t size,
                        const struct sr_target_put_options *options, struct sr_err *err);

/* Receives the next bytes of an object. Any result but SR_OK ends the call. */
typedef int (*sr_target_data_cb)(void *arg, const void *data, size_t size, struct sr_err *err);

/* Read @size bytes of @name from @offset (0: up to the end). @on_data gets each byte once, in
 * order, even if the connection breaks and is opened again. SR_INVALID: the range goes beyond the
 * end of the object. SR_CORRUPT: the object was replaced meanwhile. */
int sr_target_get(struct sr_target *target, const char *name, uint64_t offset, uint64_t size,
                  sr_target_data_cb on_data, void *arg, struct sr_err *err);

/* Reads a small object into a NUL-terminated buffer from sr_alloc. SR_LIMIT: it is larger than
 * @size_max. */
int sr_target_get_bytes(struct sr_target *target, const char *name, size_t size_max,
                        uint8_t **ret_data, size_t *ret_size, struct sr_err *err);

/* SR_NOT_FOUND. */
int sr_target_head(struct sr_target *target, const char *name, struct sr_target_object *ret,
                   struct sr_err *err);

/* Called with each object. Any result but SR_OK ends the listing and becomes its result. It must
 * not call the target. */
typedef int (*sr_target_each_cb)(void *arg, const struct sr_target_object *object,
                                 struct sr_err *err);

/* Lists all objects whose names start with @prefix ("": all), in strcmp order. Objects with invalid
 * names are not ours, and are skipped. */
int sr_target_list(struct sr_target *target, const char *prefix, sr_target_each_cb each, void *arg,
                   struct sr_err *err);

/* As sr_target_list, but lists every stored copy (enum sr_target_copy), in no particular order. A
 * name may repeat. S3 omits unfinished uploads, which sr_target_clean removes. Fails if the bucket
 * may keep copies that the server does not list. The status is SR_REJECTED for Cloud Storage's S3
 * interface, unless soft_delete_disabled is set, and for a gs:// target whose soft delete was
 * turned off while it still kept objects in SR_TARGET_KEYS_PREFIX. */
int sr_target_list_versions(struct sr_target *target, const char *prefix, sr_target_each_cb each,
                            void *arg, struct sr_err *err);

/* As sr_target_list, but list the names that a delete marker hides, from the first that sorts after
 * @after, which starts with @prefix. Their size is 0. On Azure and Cloud Storage, which have no
 * markers, those are the names that have only noncurrent versions. A target without versions has
 * none. Fails if the bucket may keep versions and the server does not list them. */
int sr_target_list_hidden(struct sr_target *target, const char *prefix, const char *after,
                          sr_target_each_cb each, void *arg, struct sr_err *err);

/* Removes @name with all its versions and snapshots, even if a delete marker hides it. Soft-deleted
 * copies may remain. SR_REJECTED: it is locked. SR_NOT_FOUND: there is nothing left to remove. */
int sr_target_remove(struct sr_target *target, const char *name, struct sr_err *err);

/* As sr_target_remove, but sends the requests even if the object is known to be locked, to test
 * whether the server enforces the lock. That may hide the object, so use it only on test objects.
 */
int sr_target_remove_unchecked(struct sr_target *target, const char *name, struct sr_err *err);

/* Removes leftovers of killed processes. On S3, which may be shared, that is unfinished uploads
 * under @prefix that started more than @age_ms ago. In a directory, it is all unfinished files not
 * modified for @age_ms, because their names do not identify the owner. An @age_ms of 0 removes all,
 * regardless of any clock. @ret_count may be NULL. Azure and Cloud Storage discard unfinished
 * uploads themselves after a week. For a prefix of subject keys, Cloud Storage instead updates its
 * records of soft delete (decision 0355). */
int sr_target_clean(struct sr_target *target, const char *prefix, uint64_t age_ms,
                    uint64_t *ret_count, struct sr_err *err);

/* Compares the URLs of two targets, ignoring trailing slashes. */
bool sr_target_same_url(const char *url, const char *other);

/* Whether two configurations name the same objects. */
static inline bool sr_target_same_location(const struct sr_target_config *a,
                                           const struct sr_target_config *b)
{
    return sr_target_same_url(a->url, b->url) &&
           sr_target_same_url(a->endpoint != NULL ? a->endpoint : "",
                              b->endpoint != NULL ? b->endpoint : "");
}

#endif
