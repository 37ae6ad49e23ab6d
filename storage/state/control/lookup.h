/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads single control rows of a subject, which is a person whose records share a key prefix.
 *
 * Call these on the thread of the view. They also find unflushed rows, so the writer's view gives
 * the same result on all members. An error means that the store has failed.
 */
#ifndef SR_STORAGE_STATE_CONTROL_LOOKUP_H
#define SR_STORAGE_STATE_CONTROL_LOOKUP_H

#include "proto/shared.h"
#include "storage/erasure/subject_table.h"
#include "storage/mvcc/view.h"
#include "storage/state/control/values.h"

/* Sets @ret to the value of the row of @kind whose ID ends with @name_id, or to NULL if there is no
 * such row, or only a tombstone. It is a private copy, which the caller releases with
 * sr_shared_unref. */
int sr_control_look_up(struct sr_view *view, Strongroom__ControlValue__KindCase kind,
                       const uint8_t name_id[SR_SUBJECT_ID_BYTES], Strongroom__ControlValue **ret,
                       struct sr_err *err);
/* Sets @ret to whether the subject @id has the row of an erasure. It can have a key nevertheless,
 * if it was written again below feature level 2. */
int sr_control_has_erasure(struct sr_view *view, const uint8_t id[SR_SUBJECT_ID_BYTES], bool *ret,
                           struct sr_err *err);

#endif
