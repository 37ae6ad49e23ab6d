/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the author of a revision in the audit log.
 */
#ifndef SR_STORAGE_STATE_HISTORY_AUTHOR_H
#define SR_STORAGE_STATE_HISTORY_AUTHOR_H

#include "storage/mvcc/mvcc.h"

/* Appends the fields of a strongroom.v1.Version that describe who wrote @revision to @body, and
 * charges @work. Appends nothing if @view has no audit entry for it. An error means that the store
 * has failed. */
int sr_author_pack(struct sr_view *view, int64_t revision, struct sr_work *work,
                   struct sr_buf *body, struct sr_err *err);

#endif
