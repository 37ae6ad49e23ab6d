/* SPDX-License-Identifier: Apache-2.0
 *
 * What install_subjects.c uses to repeat erasures in a takeover. Errors and threads are as in
 * install.h. Private to these files:
 *
 *   subject_commands.c  makes one change of a subject
 *   subject_holds.c     decides whether a legal hold prevents an erasure
 *   subject_scan.c      finds the prefixes of the subjects that rows name only by their IDs
 */
#ifndef SR_STORAGE_STATE_TAKEOVER_SUBJECTS_INTERNAL_H
#define SR_STORAGE_STATE_TAKEOVER_SUBJECTS_INTERNAL_H

#include "storage/state/takeover/install_internal.h"

/* The reason that is recorded for a repeated change whose row supplies none. */
#define SR_TAKEOVER_REASON "merged in a takeover"

static inline struct sr_subject_info
sr_install_subject_info(const struct sr_control_install *install, const struct sr_control_row *row)
{
    return sr_subjects_info(install->store->subjects, row->id + 1);
}

/* Whether the subject keys already have the change of @row, which must then not be repeated. A
 * restore gets the subject keys separately, and they are stored more often than backups. They show
 * the state of each subject as of their own log entry, which can be later than the row. A row
 * without a time was itself derived from subject keys, and its stamp is too low to show whose
 * (from_keys.h). */
static inline bool sr_install_is_in_keys(const struct sr_control_row *row,
                                         struct sr_keys_point keys)
{
    return row->time_ms != 0 && row->stamp.cluster_id == keys.cluster_id &&
           row->stamp.index <= keys.index;
}

/* ---- subject_commands.c ---- */

/* Whether a promotion must omit further changes. All of its requests are in one log entry, whose
 * changes stay in memory until it is applied. */
bool sr_install_is_over_budget(const struct sr_control_install *install);
/* Hides the subject of the merged request @hidden, with a new grace period. */
int sr_install_hide(struct sr_control_install *install, const Strongroom__HiddenSubject *hidden,
                    struct sr_err *err);
/* Cancels the erasure of the hidden subject at @row of the subject table, unless it has deleted
 * records. */
int sr_install_show(struct sr_control_install *install, uint32_t row, struct sr_err *err);
/* Repeats the erasure @row. @prefix is empty if the store has no record of the subject. Only its
 * key is destroyed then, so there is no deletion to audit. */
int sr_install_erase(struct sr_control_install *install, const struct sr_control_row *row,
                     struct sr_bytes prefix, struct sr_err *err);
/* Whether the store has the subject @pattern. */
bool sr_install_has_pattern(const struct sr_control_install *install, const char *pattern);
/* Starts the new cluster's own key epoch, unless it has one, and adds @pattern, which may be NULL.
 * A pattern that overlaps one of the store's, or exceeds their limit, is left out without an error,
 * and sr_install_add_pattern reports that. @merged is a list of known erasures, and may be empty.
 */
int sr_install_configure(struct sr_control_install *install, char *pattern, struct sr_bytes merged,
                         struct sr_err *err);
/* Adds the pattern that @row names, or records its conflict. @row is of a hidden or an erased
 * subject, and no tombstone. */
int sr_install_add_pattern(struct sr_control_install *install, const struct sr_control_row *row,
                           struct sr_err *err);

/* ---- subject_holds.c ---- */

/* Suspends the request for the held @subject. The audit log has the merged row, so this also
 * records that the row has had no effect. */
int sr_install_keep_held(struct sr_control_install *install, struct sr_bytes subject,
                         struct sr_err *err);
/* Whether any hold prevents the @erasure of @subject. A cluster with an overlapping pattern can
 * have held a part of it. */
bool sr_install_is_prevented(const struct sr_control_install *install,
                             const struct sr_control_row *erasure, struct sr_bytes subject);
/* Sets @is_held for each of the newer @erasures that is prevented, and whose subject a hold names.
 * An erasure has only an ID, so only a hold can supply the name of a subject without records. */
void sr_install_mark_held(const struct sr_control_install *install, struct sr_control_rows erasures,
                          bool *is_held);

/* ---- subject_scan.c ---- */

/* Whether the erasure @row, which may be NULL, has not been carried out in the store or its @keys.
 */
bool sr_install_needs_erasure(const struct sr_control_install *install,
                              const struct sr_control_row *row, struct sr_keys_point keys);
/* As sr_control_find_erased, for the subjects of which the store had a row `hidden`, even a
 * tombstone, before the install. */
int sr_control_find_requested(struct sr_control_install *install, struct sr_buf *out,
                              struct sr_err *err);

#endif
