/* SPDX-License-Identifier: Apache-2.0
 *
 * An index finds records by fields of their JSON values, and each member derives its entries
 * itself. It rejects a put that it cannot index, or that duplicates a unique value. Apply has no
 * rollback, so that must be known before the command changes anything.
 *
 * This module keeps the indexes consistent with the records (decision 0173). An index *covers* the
 * keys that match it if it is ready, and those up to its position while it is being built. The
 * build indexes the later keys when it reaches them. The entries of covered keys are the same on
 * all members, so they may decide whether a command is rejected. Other entries must not, or the
 * members could diverge.
 *
 *    plan each put and delete ──► check ──► execute the command ──► commit
 *
 * Apart from the rejections of sr_index_plan_check, an error means that the store has failed. Apply
 * thread.
 */
#ifndef SR_STORAGE_STATE_INDEX_UPDATE_H
#define SR_STORAGE_STATE_INDEX_UPDATE_H

#include "proto/policy.pb-c.h"
#include "storage/state/core/change.h"
#include "storage/state/index/extract.h"

/* What one command will do to the indexes. Set @change, which needs a cost budget, and zero the
 * rest. It borrows the keys. Single keys are kept apart from ranges so that the check can bisect
 * them. rejected_key is the put that the error names. */
struct sr_index_plan {
    struct sr_change *change;
    struct sr_buf records; /* that are put, or deleted by name */
    struct sr_buf ranges;  /* struct sr_interval of each range that is deleted */
    unsigned rejected_by;  /* the ID of an index that cannot take a value, or 0 */
    struct sr_bytes rejected_key;
    Strongroom__V1__IndexConflict__Cause cause; /* of the rejection; NONE: the index is suspended */
    bool is_checked; /* sr_index_plan_check has accepted it, so nothing more may be planned */
};

/* Extracts the entries of @put, and charges the command's budget for them. @plain_size is the
 * value's size before compression, or 0 if it is not compressed. The value arrives as it will be
 * stored, and must be decompressed for parsing. sr_index_plan_check reports any problem. */
void sr_index_plan_put(struct sr_index_plan *plan, const Etcdserverpb__PutRequest *put,
                       uint32_t plain_size);
/* Notes that the command deletes @keys, so that its puts may take their unique values. */
void sr_index_plan_delete(struct sr_index_plan *plan, const struct sr_interval *keys);
/* Rejects the command with INDEX_VALUE, INDEX_LIMIT, INDEX_TIME, INDEX_DUPLICATE, INDEX_SUSPENDED,
 * or the result of sr_cost_error. For the first five, appends the body of the error to @detail.
 * Uniqueness is checked against the state after the entire command, so a transaction can swap two
 * values. This changes nothing in the store, so a rejected plan only has to be closed. */
int sr_index_plan_check(struct sr_index_plan *plan, struct sr_buf *detail, struct sr_err *err);
/* Stores the entries of the puts. sr_index_plan_check must have accepted @plan. This does not look
 * for duplicates again. The plan has kept the entries, so no value is parsed twice. */
int sr_index_plan_commit(struct sr_index_plan *plan, struct sr_err *err);
/* Frees @plan, whether or not it was committed, and wipes the values in it. */
void sr_index_plan_close(struct sr_index_plan *plan);

/* Removes the entries of @key, which @change deletes. This needs no plan, and is free. A removal
 * cannot violate an index, and some deletes, such as those of an expired lease, must not be
 * rejected. */
int sr_index_remove(struct sr_change *change, struct sr_bytes key, struct sr_err *err);

/* Why a record cannot be indexed. The status of the failed index shows the duplicate, so that an
 * operator can correct the records. */
struct sr_index_conflict {
    unsigned id; /* of the index; 0: there is no conflict */
    Strongroom__V1__IndexConflict__Cause cause;
    bool is_stored; /* the index only lists its conflicts, so the record has got its entries */
    struct sr_buf duplicate; /* the key that has its unique value, if any; the caller closes it */
};

/* Derives the entries of the live @version of @key again, for the indexes in @state, and charges
 * @work. With a conflict that is not is_stored, nothing changes. This serves builds and drops
 * (build.h), whose @state is not installed yet. The record exists already, so a conflict is no
 * rejection, and the caller marks the index as failed. */
int sr_index_refresh(struct sr_view *writer, const Strongroom__V1__PolicyState *state,
                     struct sr_bytes key, const struct sr_version *version, struct sr_work *work,
                     struct sr_index_conflict *ret, struct sr_err *err);

/* ---- Any thread, for a rebuild (rebuild.h) ---- */

/* Whether an index in @state covers @key. */
bool sr_indexes_cover(const Strongroom__V1__PolicyState *state, struct sr_bytes key);
/* Fills the zeroed @ret with the names of the live @version of @key, in the indexes that cover it.
 * An index that cannot take the record is left out. Unless it is listing its conflicts already,
 * its sr_index_bit is added to *@conflicting. Nothing is stored, or compared with other records.
 * @stored is the value, encrypted and compressed if @version is marked so. */
void sr_index_derive(struct sr_view *view, const Strongroom__V1__PolicyState *state,
                     struct sr_bytes key, const struct sr_version *version, struct sr_bytes stored,
                     uint64_t *conflicting, struct sr_index_names *ret);

#endif
