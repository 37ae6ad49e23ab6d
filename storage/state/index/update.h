/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the indexes equal to the records (decision 0173). An index *covers* the keys that match it
 * if it is ready, and those up to its position while it is being built. The entries of covered keys
 * depend only on the replicated state. Nothing that is replicated depends on other entries.
 *
 *    plan each put and delete ──► check ──► execute the command ──► commit
 *
 * A function that returns a status fails only if the store fails. Apply thread.
 */
#ifndef SR_STORAGE_STATE_INDEX_UPDATE_H
#define SR_STORAGE_STATE_INDEX_UPDATE_H

#include "proto/policy.pb-c.h"
#include "storage/state/kv/revision.h"

/* What one command will do to the indexes. Set @change, and zero the rest. It borrows the keys. */
struct sr_index_plan {
    struct sr_change *change;
    struct sr_buf records; /* that are put, or deleted by name */
    struct sr_buf ranges;  /* struct sr_interval of each range that is deleted */
    unsigned rejected_by;  /* the ID of an index that cannot take a value, or 0 */
    struct sr_bytes rejected_key;
};

/* Extracts the entries of @put, and charges for them. @plain_size is as in struct sr_version. */
void sr_index_plan_put(struct sr_index_plan *plan, const Etcdserverpb__PutRequest *put,
                       uint32_t plain_size);
void sr_index_plan_delete(struct sr_index_plan *plan, const struct sr_interval *keys);
/* Sets @ret_error to INDEX_VALUE, INDEX_DUPLICATE, or the result of sr_cost_error. For the first
 * two, appends the end of the error's text to @detail. */
int sr_index_plan_check(struct sr_index_plan *plan, enum sr_api_error *ret_error,
                        struct sr_buf *detail, struct sr_err *err);
/* Stores the entries of the puts. */
int sr_index_plan_commit(struct sr_index_plan *plan, struct sr_err *err);
void sr_index_plan_close(struct sr_index_plan *plan);

/* Removes the entries of @key, which @change deletes. This needs no plan, and is free. */
int sr_index_remove(struct sr_change *change, struct sr_bytes key, struct sr_err *err);

/* Why a record cannot be indexed. */
struct sr_index_conflict {
    unsigned id;             /* of the index; 0: there is no conflict */
    struct sr_buf duplicate; /* the key that has its unique value, if any; the caller closes it */
};

/* Derives the entries of the live @version of @key again, for the indexes in @state, and charges
 * @work. With a conflict, nothing changes. */
int sr_index_refresh(struct sr_view *writer, const Strongroom__V1__PolicyState *state,
                     struct sr_bytes key, const struct sr_version *version, struct sr_work *work,
                     struct sr_index_conflict *ret, struct sr_err *err);

#endif
