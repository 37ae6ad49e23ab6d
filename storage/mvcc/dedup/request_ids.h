/* SPDX-License-Identifier: Apache-2.0
 *
 * Deduplicates commands by request ID, so that a retried command takes effect only once. The
 * store retains the IDs and results of at least the last ten minutes (request_clock.h), in order.
 * They are replicated state: all nodes retain and expire the same entries.
 *
 * A client that gets no response cannot know whether its write was committed. It sends the same
 * ID again, possibly to another node, and gets the stored result.
 *
 * IDs are always in memory, so that a new ID needs no disk access. A result stays in its memtable's
 * list until a flush writes it to the `request` table, from which it is read afterward:
 *
 *    request: number u64 (order of application)
 *             -> encrypted format, flags, revision, name, digest, error, body
 *
 * Apply thread only, unless noted. Also implements the request ID functions of store_internal.h.
 */
#ifndef SR_STORAGE_MVCC_DEDUP_REQUEST_IDS_H
#define SR_STORAGE_MVCC_DEDUP_REQUEST_IDS_H

#include "proto/api_error.h"
#include "proto/command.h"
#include "storage/mvcc/store_internal.h"

/* The deduplication key of a command: a digest of the request ID, the name in the caller's
 * certificate, and its user, followed by the operation type. A client therefore cannot get another
 * client's result, or a result of the wrong type. */
struct sr_request_name {
    uint8_t bytes[16];
};

/* A result awaiting flush, shared between a memtable's list and the ring, which is the table of IDs
 * in memory. The ring needs it for a retry that arrives before the flush. */
struct sr_dedup_entry {
    struct sr_dedup_entry *next; /* in the list; oldest first */
    atomic_uint references;      /* either the apply or the flush thread may drop the last one */
    /* Set by the flush thread when it releases the list. The apply thread then drops its own
     * reference, and reads the result from LMDB if it is needed. */
    atomic_bool durable;
    uint64_t number; /* consecutive, so that one bound expires all older IDs */
    struct sr_request_name name;
    uint64_t digest; /* Command.request_digest, a keyed hash of the client's request */
    enum sr_api_error error;
    int64_t revision;
    bool without_body;  /* it was larger than SR_DEDUP_RESULT_BYTES_MAX */
    bool wrote_nothing; /* as in struct sr_outcome */
    size_t size;
    uint8_t body[];
};

/* Computes the name of a command that has a request ID. @user may be "". SR_CRYPTO. */
int sr_request_name(const Strongroom__Command *command, const char *user,
                    struct sr_request_name *ret, struct sr_err *err);
/* Returns the name that the same caller and request ID have with @operation, which is a value of
 * Command.operation_case. */
struct sr_request_name sr_request_name_for(struct sr_request_name name, unsigned operation);

/* Whether a result is stored under @name. It never reads the disk. */
bool sr_requests_contain(const struct sr_store *store, const struct sr_request_name *name);

/* Copies the error, revision, and body of the stored result to @ret. The error is
 * SR_API_RESULT_NOT_STORED if the result was too large to keep, and SR_API_REQUEST_ID_REUSED,
 * with no result, if @digest differs. SR_NOT_FOUND (without @err) if @name is unknown. Any other
 * error means that the store has failed. Without the digest, a different request under a used ID
 * would be acknowledged but never executed. */
int sr_requests_find(struct sr_store *store, const struct sr_request_name *name, uint64_t digest,
                     struct sr_outcome *ret, struct sr_err *err);

/* Stores a copy of @outcome under @name, which must be new. @without_body: the body was too large
 * to build. A body above SR_DEDUP_RESULT_BYTES_MAX is omitted too. The name is stored in any case,
 * so that a retry is not executed again. */
void sr_requests_add(struct sr_store *store, const struct sr_request_name *name, uint64_t digest,
                     const struct sr_outcome *outcome, bool without_body);

/* Stores a copy of @from, an entry of an incremental backup, so that the restored cluster
 * recognizes its retry too. Does nothing if the name exists, because consecutive backups can
 * overlap. The copy gets the next number, because numbers must have no gaps. If the table is full,
 * the oldest ID is evicted. Always returns SR_OK. */
int sr_requests_install(struct sr_store *store, const struct sr_dedup_entry *from,
                        struct sr_err *err);

/* Advances the clock and expires old IDs. Call it before applying a command with this timestamp.
 * With a local clock instead, members would expire an ID at different entries, and only some would
 * execute its retry. */
void sr_requests_tick(struct sr_store *store, uint64_t wall_ms);
/* Whether the table is full. Capacity is freed as the oldest IDs expire. Until then, the caller
 * must reject commands with new IDs, because an eviction would silently break another client's
 * guarantee. */
bool sr_requests_are_full(const struct sr_store *store);
/* Starts numbering at store->apply.requests.first. The table must be empty. Call it before
 * importing the entries of a snapshot. They keep their numbers, because the replicated clock
 * expires IDs by number. */
void sr_requests_start(struct sr_store *store);

/* Returns the number of retained IDs. The difference across a command is charged to its caller's
 * share of the table. */
size_t sr_requests_count(const struct sr_store *store);

#endif
