/* SPDX-License-Identifier: Apache-2.0
 *
 * What the install_*.c files share. Errors are as in install.h.
 */
#ifndef SR_STORAGE_STATE_CONTROL_INSTALL_INTERNAL_H
#define SR_STORAGE_STATE_CONTROL_INSTALL_INTERNAL_H

#include "storage/mvcc/history/retention.h"
#include "storage/state/apply_internal.h"
#include "storage/state/control/install.h"
#include "storage/state/control/values.h"

struct sr_control_install {
    struct sr_store *store; /* during a step */
    const struct sr_audit_origin *origin;
    /* That of a promotion, which is being applied. NULL: the store has no threads. */
    const Strongroom__ControlInstall *command;
    uint8_t seed[SR_KEY_BYTES]; /* of sr_control_install_random */
    uint64_t derived;           /* how many values that has returned */
    size_t cost;                /* of the changes of subjects so far */
    struct sr_buf own_list;
    struct sr_buf newer_list;
    struct sr_buf merged_list;
    struct sr_control_index own;    /* the store's rows before the install */
    struct sr_control_index newer;  /* the rows to install */
    struct sr_control_index merged; /* those, and the store's own that they do not replace */
    struct sr_arena arena;          /* for unpacked values; reset after each part */
    uint64_t held_erasures;
    uint64_t conflicting_erasures;
    uint64_t held_purges;
    uint64_t omitted; /* see sr_control_install_omit */
};

/* The store's current legal holds, until the next policy record is installed. */
static inline struct sr_hold_set *sr_control_current_holds(const struct sr_control_install *install)
{
    return sr_retention_in(install->store->system_records[SR_SYSTEM_POLICY]).holds;
}

/* Consecutive rows of an index. */
struct sr_control_rows {
    const struct sr_control_row *list;
    size_t count;
};

/* Returns the rows of @index whose kinds are from @first to @last. */
static inline struct sr_control_rows sr_control_rows_of(const struct sr_control_index *index,
                                                        Strongroom__ControlValue__KindCase first,
                                                        Strongroom__ControlValue__KindCase last)
{
    struct sr_control_rows rows = {index->rows, 0};
    for (size_t i = 0; i < index->count && index->rows[i].id[0] <= last; i++) {
        if (index->rows[i].id[0] < first) {
            rows.list++;
        } else {
            rows.count++;
        }
    }
    return rows;
}

/* Whether @row may depend on the row of @kind with @name: that exists, and has not changed since.
 *
 * A merge can have combinations that no cluster had. A grant from one cluster must not
 * apply to a user whom another has deleted, or to a later user with the same name. Likewise, a
 * pending action must not release a later hold. */
static inline bool sr_control_has_parent(const struct sr_control_index *index,
                                         const struct sr_control_row *row,
                                         Strongroom__ControlValue__KindCase kind,
                                         struct sr_bytes name)
{
    uint8_t id[SR_CONTROL_ID_BYTES];
    sr_control_id(kind, name, id);
    const struct sr_control_row *parent = sr_control_index_find(index, id);
    return parent != NULL && parent->value.size > 0 &&
           sr_control_stamp_compare(parent->stamp, row->stamp) <= 0;
}

/* ---- install.c ---- */

/* Derives the merged list and the indexes from own_list and newer_list. */
void sr_control_install_index(struct sr_control_install *install);

/* ---- install_context.c: what differs between apply and a store without threads ---- */

/* Flush the store, or do so if its memtable is full. In apply they do nothing. */
int sr_control_install_flush(struct sr_control_install *install, struct sr_err *err);
int sr_control_install_flush_if_full(struct sr_control_install *install, struct sr_err *err);
/* Returns the next secret value, which is the same on all members. */
void sr_control_install_random(struct sr_control_install *install, uint8_t ret[SR_KEY_BYTES]);
/* Handles the @status of a change that reads nothing from disk, and has no effect if it fails.
 * @what names it in the audit log, and @subject may be empty. Without threads, this returns
 * @status. In apply, it records a failure and returns SR_OK. */
int sr_control_install_omit(struct sr_control_install *install, int status, const char *what,
                            struct sr_bytes subject, struct sr_err *err);

/* ---- install_users.c ---- */

int sr_control_install_users(struct sr_control_install *install, struct sr_err *err);
/* Gives a store with authentication its user root, if the merge has left it without. */
int sr_control_ensure_root(struct sr_control_install *install, struct sr_err *err);

/* ---- install_policy.c ---- */

/* The settings, holds, revocations, and pending actions. */
int sr_control_install_policy(struct sr_control_install *install, struct sr_err *err);
int sr_control_install_indexes(struct sr_control_install *install, struct sr_err *err);

/* ---- install_purges.c ---- */

/* Scans the records for those that have a newer purge, and appends their keys to @out, as in
 * ControlInstall.purged_keys. */
int sr_control_find_purged(struct sr_control_install *install, struct sr_buf *out,
                           struct sr_err *err);
int sr_control_install_purges(struct sr_control_install *install, struct sr_err *err);
/* Deletes each current value that a decided purge covers. Its history stays until that purge is
 * witnessed, but hiding or showing its subject meanwhile would copy the value out of the scope. */
int sr_control_delete_decided(struct sr_control_install *install, struct sr_err *err);

/* ---- install_subjects.c ---- */

/* Scans the records for the subjects that need an erasure, and appends them to @out, as in
 * ControlInstall.erased_subjects. */
int sr_control_find_erased(struct sr_control_install *install, struct sr_keys_point keys,
                           struct sr_buf *out, struct sr_err *err);
int sr_control_install_subjects(struct sr_control_install *install, struct sr_keys_point keys,
                                struct sr_err *err);
/* Cancels the pending erasures of held subjects, as placing a hold does. */
int sr_control_show_held_subjects(struct sr_control_install *install, struct sr_err *err);

#endif
