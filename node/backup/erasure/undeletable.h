/* SPDX-License-Identifier: Apache-2.0
 *
 * Determines which erasures wait for old subject keys that no request can remove: those that are
 * still locked (decision 0373), and those that soft delete keeps (decision 0357). Either lasts for
 * days. Each erasure adds more, so a cluster that waited for a listing without any would never
 * complete one.
 *
 * Only heads matter, because a page cannot be decrypted without a head that lists it. A head delays
 * only the erasures that were applied after it was written. The result depends on nothing but the
 * listing and the replicated state, so it survives restarts and leader changes. Pure functions.
 */
#ifndef SR_NODE_BACKUP_ERASURE_UNDELETABLE_H
#define SR_NODE_BACKUP_ERASURE_UNDELETABLE_H

#include "storage/backup/subject_keys.h"

/* Summarizes any number of such objects. Set the first two fields, and zero the rest. */
struct sr_undeletable {
    const Strongroom__ErasureState *state;     /* borrowed */
    const struct sr_subject_keys_name *stored; /* the current head; borrowed */
    /* Set while the listed location is one from which the keys have moved away. */
    bool is_former_location;
    uint64_t waiting;                 /* the last erasures, of this number, have to wait */
    uint64_t first_expires_ms;        /* until when the first of those waits; 0: unknown */
    struct sr_subject_keys_name last; /* of the objects that delay any, the last to expire */
};

/* Adds an object that stays until its expires_ms. It counts as locked unless it is a soft-deleted
 * copy. This is an sr_soft_deleted_cb, and @arg is the struct sr_undeletable. */
void sr_undeletable_add(void *arg, const struct sr_subject_keys_name *name);
/* Sets @ret to SR_EXISTS, with a text for the status. At least one erasure must be waiting. */
void sr_undeletable_explain(const struct sr_undeletable *found, struct sr_err *ret);

/* Replaces @last, which is initially zero, if @name expires later. The order of the calls does not
 * affect the result. */
void sr_undeletable_keep_last(struct sr_subject_keys_name *last,
                              const struct sr_subject_keys_name *name);
/* Sets @ret to SR_EXISTS, with a text that states until when @name remains. */
void sr_undeletable_describe(const struct sr_subject_keys_name *name, struct sr_err *ret);
/* Whether @text comes from one of the functions above. */
bool sr_undeletable_is_reason(const char *text);

#endif
