/* SPDX-License-Identifier: Apache-2.0
 *
 * The memory of request ids. A client may send a command again with the same id, and it still takes
 * effect only once (P3). The store remembers each command with an id from the last ten minutes
 * (request_clock.h), in order, with its answer. This memory is part of the replicated
 * state: all nodes remember and forget the same.
 *
 * Ids are always in memory. An answer waits in the list of its memtable until a flush writes it to
 * the table `request`. Later it is read from there:
 *
 *   request: number u64 (order of application)
 *            -> sealed format, flags, error, revision, id, digest, body
 *
 * For the apply thread, unless a comment says otherwise. The functions for request ids that
 * store_internal.h declares are implemented here too.
 */
#ifndef SR_STORAGE_MVCC_DEDUP_REQUEST_IDS_H
#define SR_STORAGE_MVCC_DEDUP_REQUEST_IDS_H

#include "proto/api_error.h"
#include "proto/command.h"
#include "storage/mvcc/store_internal.h"

/* The name under which a command is remembered: a digest of the client's id, the actor and the kind
 * of operation. So nobody gets another client's answer, or an answer of the wrong type. */
struct sr_request_name {
    uint8_t bytes[16];
};

/* One answer on its way to disk. The memory of ids and the list of a memtable share it. */
struct sr_dedup_entry {
    struct sr_dedup_entry *next; /* in the list; oldest first */
    atomic_uint references;
    atomic_bool durable; /* set when the list is released */
    uint64_t number;
    struct sr_request_name name;
    uint64_t digest; /* Command.request_digest */
    enum sr_api_error error;
    int64_t revision;
    bool without_body; /* it was larger than SR_DEDUP_RESULT_BYTES_MAX */
    size_t size;
    uint8_t body[];
};

/* The name of a command with an id, for @user, who may be "". SR_CRYPTO. */
int sr_request_name(const Strongroom__Command *command, const char *user,
                    struct sr_request_name *ret, struct sr_err *err);

/* Look for a remembered answer, and set error, revision and body of @ret to it. The error is
 * SR_API_RESULT_NOT_STORED when the answer was too large to keep, and SR_API_REQUEST_ID_REUSED,
 * with nothing of the answer, when its @digest was different. SR_NOT_FOUND (without @err) when
 * @name is not remembered. Any other status: the store has failed. */
int sr_requests_find(struct sr_store *store, const struct sr_request_name *name, uint64_t digest,
                     struct sr_outcome *ret, struct sr_err *err);

/* Remember the outcome of a command whose name is not remembered yet. The outcome is copied.
 * @without_body: the body was too large to build. */
void sr_requests_add(struct sr_store *store, const struct sr_request_name *name, uint64_t digest,
                     const struct sr_outcome *outcome, bool without_body);

/* Remember a copy of @from under the next number, unless its name is remembered already. For
 * changes from a backup that are applied on top of a restored state. SR_CORRUPT. */
int sr_requests_install(struct sr_store *store, const struct sr_dedup_entry *from,
                        struct sr_err *err);

/* Advance the clock before a command of this date is applied, and forget ids that are old enough.
 */
void sr_requests_tick(struct sr_store *store, uint64_t wall_ms);
/* Whether the memory is full. There is room again once the oldest ids are old enough. */
bool sr_requests_are_full(const struct sr_store *store);
/* Start the numbers where store->apply.requests says. Only while nothing is remembered. */
void sr_requests_start(struct sr_store *store);

/* How many are remembered. */
size_t sr_requests_count(const struct sr_store *store);

#endif
