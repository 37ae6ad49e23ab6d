/* SPDX-License-Identifier: Apache-2.0
 *
 * What the install_*.c files share. Errors are as in install.h.
 *
 * An install changes the first state of a new cluster to match the later control rows of other
 * sources. A control row is one fact that must not be rolled back, such as a user or a legal hold.
 * The first byte of its ID is its kind, its stamp orders its versions, and an empty value means
 * that the fact was removed. A restore or a recovery installs in a private store without threads. A
 * promotion installs in apply, where every member must reach the same result, and an error would
 * stop all.
 */
#ifndef SR_STORAGE_STATE_TAKEOVER_INSTALL_INTERNAL_H
#define SR_STORAGE_STATE_TAKEOVER_INSTALL_INTERNAL_H

#include "storage/mvcc/history/retention.h"
#include "storage/state/audit/audit_apply.h"
#include "storage/state/control/values.h"
#include "storage/state/core/context.h"
#include "storage/state/takeover/install.h"

struct sr_control_install {
    struct sr_store *store; /* during a step */
    const struct sr_audit_origin *origin;
    /* That of a promotion, which is being applied. NULL: the store has no threads. */
    const Strongroom__ControlInstall *command;
    uint8_t seed[SR_KEY_BYTES]; /* of sr_control_install_random */
    uint64_t derived;           /* how many values that has returned */
    /* A promotion keeps all of its changes in memory until its log entry ends, so it needs a
     * budget. */
    size_t cost; /* of subject changes so far; limited in a promotion */
    /* The last restored revision, if a restore has stopped within an archive; otherwise 0. */
    int64_t stopped_revision;
    /* The packed rows. The three indexes point into these, and must be rebuilt if one changes. */
    struct sr_buf own_list;
    struct sr_buf newer_list;
    struct sr_buf merged_list;
    /* The steps need all three: `newer` selects the work, `merged` shows whether a row's user,
     * role, or hold still exists, and `own` has the name of what a tombstone removes. */
    struct sr_control_index own;    /* the store's rows before the install */
    struct sr_control_index newer;  /* the rows to install */
    struct sr_control_index merged; /* those, and the store's own that they do not replace */
    struct sr_arena arena;          /* for unpacked values; a step resets it before use */
    /* The next three count the changes that a hold or a conflicting pattern has prevented. They are
     * reported to the operator. Unlike `omitted`, they do not make a promotion treat its backups as
     * unread, which blocks erasures. */
    uint64_t held_erasures;
    uint64_t conflicting_erasures;
    uint64_t held_purges;
    uint64_t undecided_erasures; /* as in struct sr_control_installed */
    uint64_t unreadable_dates;   /* newer retain-until dates whose key this store lacks */
    /* The erasures that another cluster's subject keys already have, of people who have returned.
     */
    struct sr_buf returned_list;
    struct sr_control_index returned;
    /* For each erasure in `newer`: whether a hold has prevented it. NULL: none was considered. */
    bool *is_erasure_held;
    uint64_t dropped_actions; /* pending actions beyond their limits */
    uint64_t omitted;         /* see sr_control_install_omit */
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

/* Returns the rows of @index whose kinds are from @first to @last. They are consecutive because an
 * index is sorted by ID, so the range follows the field numbers of ControlValue. */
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

/* Returns the retain-until dates to install, including removals. */
static inline struct sr_control_rows
sr_control_newer_dates(const struct sr_control_install *install)
{
    return sr_control_rows_of(&install->newer, SR_CONTROL_KIND(RETAIN_UNTIL),
                              SR_CONTROL_KIND(RETAIN_UNTIL));
}

/* Returns the row to install that has @kind and @name, or NULL. */
static inline const struct sr_control_row *
sr_control_find_newer(const struct sr_control_install *install,
                      Strongroom__ControlValue__KindCase kind, struct sr_bytes name)
{
    uint8_t id[SR_CONTROL_ID_BYTES];
    sr_control_id(kind, name, id);
    return sr_control_index_find(&install->newer, id);
}

/* Whether @row may depend on the row of @kind with @name: that exists, and has not changed since.
 * Equal stamps count, because one log entry can create both rows.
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

/* Derives the merged list and the indexes from own_list and newer_list. Both must be merged lists,
 * which are sorted by ID. Release the previous results before a second call, or they would leak. */
void sr_control_install_index(struct sr_control_install *install);

/* ---- install_context.c: what differs between apply and a store without threads ---- */

/* Flush the store, or do so if its memtable is full. In apply they do nothing, because a crash
 * would leave half of the log entry. */
int sr_control_install_flush(struct sr_control_install *install, struct sr_err *err);
int sr_control_install_flush_if_full(struct sr_control_install *install, struct sr_err *err);
/* Returns the next secret value, which is the same on all members. New keys are made from it, so
 * members that drew their own random bytes would diverge. */
void sr_control_install_random(struct sr_control_install *install, uint8_t ret[SR_KEY_BYTES]);
/* Handles the @status of a change that reads nothing from disk, and has no effect if it fails. Only
 * such a change fails on all members alike. @what names it in the audit log, and @subject may be
 * empty. Without threads, this returns @status. In apply, it records the omission and returns
 * SR_OK, except for SR_CRYPTO, which is this node's own failure. */
int sr_control_install_omit(struct sr_control_install *install, int status, const char *what,
                            struct sr_bytes subject, struct sr_err *err);

/* ---- install_users.c ---- */

/* Rebuilds the users and roles from the merged rows, if any of their rows is newer. They are one
 * record, so a promotion that cannot store it omits all their changes. */
int sr_control_install_users(struct sr_control_install *install, struct sr_err *err);
/* Gives a store with authentication its user root, if the merge has left it without. No client
 * could manage the users otherwise. Call it after the merged rows are stored, which would overwrite
 * the rows of this change. */
int sr_control_ensure_root(struct sr_control_install *install, struct sr_err *err);

/* ---- install_policy.c ---- */

/* Installs the settings, holds, revocations, and pending actions. A promotion may omit the settings
 * or the actions, but never a hold or a revocation. */
int sr_control_install_policy(struct sr_control_install *install, struct sr_err *err);
/* Replaces the stored rows of the pending actions that were not installed with tombstones. No
 * administrator can cancel those, but the next takeover could install them. They can also name a
 * person, and an erasure finds only the actions in the policy record. */
int sr_control_remove_omitted_actions(struct sr_control_install *install, struct sr_err *err);
/* Drops and creates indexes. In apply, their builds would be unbounded, and are left to the
 * leader. */
int sr_control_install_indexes(struct sr_control_install *install, struct sr_err *err);
/* Sets the zeroed @ret, after the indexes are installed. Fails only if a row is invalid. */
int sr_control_find_unenforced(struct sr_control_install *install,
                               struct sr_unenforced_indexes *ret, struct sr_err *err);

/* ---- install_purges.c ---- */

/* Scans the records for those that have a newer purge, and appends their keys to @out, as in
 * ControlInstall.purged_keys. The scan is needed because a row has only a hash of its key. It is a
 * separate function so that a promotion can run it on one node, before apply. */
int sr_control_find_purged(struct sr_control_install *install, struct sr_buf *out,
                           struct sr_err *err);
/* Removes the versions that the newer purges cover, unless a legal hold protects them. */
int sr_control_install_purges(struct sr_control_install *install, struct sr_err *err);
/* Deletes each current value that a decided purge covers. Its history stays until that purge is
 * witnessed, but hiding or showing its subject meanwhile would copy the value out of the scope. */
int sr_control_delete_decided(struct sr_control_install *install, struct sr_err *err);

/* ---- subject_scan.c ---- */

/* Scans the records for the subjects that need an erasure, and appends them to @out, as in
 * ControlInstall.erased_subjects. As with purges, a row has only a hash, so that it does not name
 * the person. */
int sr_control_find_erased(struct sr_control_install *install, struct sr_keys_point keys,
                           struct sr_buf *out, struct sr_err *err);
/* Likewise for the subjects that have a newer retain-until date, as in
 * ControlInstall.dated_subjects. */
int sr_control_find_dated(struct sr_control_install *install, struct sr_buf *out,
                          struct sr_err *err);

/* ---- install_subjects.c ---- */

/* Repeats the newer erasures, requests, and cancellations, except those that the subject keys as of
 * @keys already have. The holds must be installed first, because they can prevent an erasure. */
int sr_control_install_subjects(struct sr_control_install *install, struct sr_keys_point keys,
                                struct sr_err *err);
/* Replaces the row of each final erasure that a hold has prevented by a tombstone. The person lives
 * on in this cluster, and a later takeover must not destroy the key once the hold is released.
 * Conversely, undoes such a tombstone of another cluster if this store has destroyed the key. Call
 * it after the rows are stored. */
int sr_control_settle_held_erasures(struct sr_control_install *install, struct sr_err *err);
/* Cancels the pending erasures of the subjects that a hold names, as placing the hold does.
 * Otherwise its release would destroy the records. A subject that only a hold on a prefix covers
 * stays hidden. */
int sr_control_show_held_subjects(struct sr_control_install *install, struct sr_err *err);

/* ---- legacy_erasures.c: only for erasures that are not final ---- */

/* Appends to install->newer_list each erasure in @stored, the rows of @view, that the imported
 * subject keys lack, and sets install->returned. Call it only once. It reads all versions if any
 * erased subject has a key. */
int sr_legacy_select_missed_erasures(struct sr_control_install *install, struct sr_view *view,
                                     const struct sr_control_index *stored,
                                     struct sr_keys_doubts doubts, struct sr_err *err);
/* Whether that function has found that the key of the subject of @erasure is a later one. */
bool sr_legacy_has_returned(const struct sr_control_install *install,
                            const struct sr_control_row *erasure, struct sr_keys_point keys);

/* ---- install_register.c ---- */

/* Whether this store had erased the subject @id for good before the takeover, and has no key of it.
 */
bool sr_control_was_destroyed(const struct sr_control_install *install,
                              const uint8_t id[SR_SUBJECT_ID_BYTES]);
/* Undoes the newer rows that request or cancel the erasure of such a subject, and keeps each own
 * certificate that a newer one has replaced. Call it after all rows are stored. Fails only if the
 * store fails, or an own row is invalid. */
int sr_control_keep_own_erasures(struct sr_control_install *install, struct sr_err *err);

#endif
