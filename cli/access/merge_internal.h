/* SPDX-License-Identifier: Apache-2.0
 *
 * One difference between two clusters, while it is translated. Private to these files:
 *
 *   merge_changes.c     compares all rows, and translates users, roles, the policy, and holds
 *   merge_subjects.c    translates erasures and retain-until dates
 *   merge_difference.c  finds related rows, and adds the resulting changes
 */
#ifndef SR_CLI_ACCESS_MERGE_INTERNAL_H
#define SR_CLI_ACCESS_MERGE_INTERNAL_H

#include "cli/access/merge_changes.h"
#include "storage/state/control/values.h"

#define MERGE_REASON "merged from a superseded cluster"

/* One row in which the clusters differ. At least one of the values is set. */
struct difference {
    struct merge_changes *changes;
    struct sr_arena *arena;
    const struct sr_control_row *row;
    const Strongroom__ControlValue *own, *other; /* NULL: that cluster lacks the fact */
    const Strongroom__ControlValue *named;       /* @other, or else @own */
};

/* ---- merge_difference.c ---- */

bool merge_has_value(const struct sr_control_row *row);
const struct sr_control_row *merge_find_named(const struct sr_control_index *index,
                                              Strongroom__ControlValue__KindCase kind,
                                              struct sr_bytes name);
/* Returns the row of @kind that has the same name as @row. */
const struct sr_control_row *merge_find_sibling(const struct sr_control_index *index,
                                                Strongroom__ControlValue__KindCase kind,
                                                const struct sr_control_row *row);
/* NULL if @row has no value. An invalid one is reported when its own row is translated. */
const Strongroom__ControlValue *merge_value_of(const struct difference *difference,
                                               const struct sr_control_row *row);
/* Adds a change without a call, whose text is @verb and the row's name. The result is valid until
 * the next change is added. */
struct merge_change *merge_add_without_call(const struct difference *difference,
                                            enum merge_phase phase, const char *verb);
/* Adds a change that calls @method with a copy of @request. Returns its text, which the caller may
 * extend until the next change is added. */
struct sr_buf *merge_add_call(const struct difference *difference, enum merge_phase phase,
                              const char *verb, enum sr_method_id method,
                              const ProtobufCMessage *request);
bool merge_is_newer(const struct merge_changes *changes, const struct sr_control_row *row);
/* Callers of merge_add_call can extend a text, so the terminating 0 is appended only at the end. */
void merge_terminate_texts(struct merge_changes *changes, size_t from_bytes);

/* ---- merge_subjects.c ---- */

/* A subject (a person) is hidden from the request for its erasure until the grace period ends. Both
 * that end and a cancellation leave a tombstone. Only the first also leaves an erasure row, and a
 * cancellation here would then undo an erasure. */
void merge_hidden(const struct difference *difference);
/* Requests an erasure that still awaits its approval in the other cluster. One that has hidden or
 * erased its subject there is merged by those rows instead. */
void merge_open_request(const struct difference *difference);
/* Lists a certificate or a dropped request that only the other cluster has. It is not carried over,
 * because an attacker could have forged that evidence. */
void merge_closed_request(const struct difference *difference);
/* Notes the ID of a subject that the other cluster has erased. Its row has no name, so the caller
 * must resolve it. The own row of a merged erasure is a `hidden` one. Without the comparison of
 * stamps, a repeated merge would request an erasure again that an administrator has canceled
 * since. A cancellation by the erasing cluster itself does not count: it is from a diverged
 * history, which has never seen the erasure. */
void merge_note_erasure(struct merge_changes *changes, const struct sr_control_row *row);
/* Counts an erasure, or a request for one, whose subject pattern the own policy lacks. The running
 * cluster could neither find nor erase that subject, so the merge must not be reported as
 * finished. */
int merge_check_pattern(struct merge_changes *changes, const struct sr_control_row *row,
                        struct sr_err *err);

#endif
