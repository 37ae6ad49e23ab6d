/* SPDX-License-Identifier: Apache-2.0
 *
 * Determines which erasures wait for soft-deleted subject keys (decision 0357). A bucket keeps
 * those for days, and no request removes them. Each erasure adds more, so a cluster that waited for
 * a listing without any would never complete an erasure.
 *
 * Only heads matter, because a page cannot be decrypted without a head that lists it. A head delays
 * only the erasures that were applied after it was written. The result depends on nothing but the
 * listing and the replicated state, so it survives restarts and leader changes. Pure functions.
 */
#ifndef SR_NODE_BACKUP_ERASURE_SOFT_DELETED_H
#define SR_NODE_BACKUP_ERASURE_SOFT_DELETED_H

#include "storage/backup/subject_keys.h"

/* Summarizes any number of soft-deleted objects. Set the first two fields, and zero the rest. */
struct sr_soft_deleted {
    const Strongroom__ErasureState *state;     /* borrowed */
    const struct sr_subject_keys_name *stored; /* the current head; borrowed */
    /* Set while the listed location is one from which the keys have moved away. */
    bool is_former_location;
    uint64_t waiting;                 /* the last erasures, of this number, have to wait */
    uint64_t first_expires_ms;        /* until when the first of those waits; 0: unknown */
    struct sr_subject_keys_name last; /* of the objects that delay any, the last to expire */
};

/* Adds an object. This is an sr_soft_deleted_cb, and @arg is the struct sr_soft_deleted. */
void sr_soft_deleted_add(void *arg, const struct sr_subject_keys_name *name);
/* Sets @ret to SR_EXISTS, with a text for the status. At least one erasure must be waiting. */
void sr_soft_deleted_explain(const struct sr_soft_deleted *found, struct sr_err *ret);

/* Replaces @last, which is initially zero, if @name expires later. The order of the calls does not
 * affect the result. */
void sr_soft_deleted_keep_last(struct sr_subject_keys_name *last,
                               const struct sr_subject_keys_name *name);
/* Sets @ret to SR_EXISTS, with a text that states until when @name remains. */
void sr_soft_deleted_describe(const struct sr_subject_keys_name *name, struct sr_err *ret);
/* Whether @text comes from one of the functions above. */
bool sr_soft_deleted_is_reason(const char *text);

#endif
