/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the author of a revision in the audit log.
 */
#ifndef SR_STORAGE_STATE_HISTORY_AUTHOR_H
#define SR_STORAGE_STATE_HISTORY_AUTHOR_H

#include "storage/mvcc/mvcc.h"

#define SR_AUTHOR_SLOTS 16

/* Recent results, since the versions of a transaction share one revision. Initialize with zeros. */
struct sr_authors {
    int64_t revisions[SR_AUTHOR_SLOTS];
    struct sr_buf fields[SR_AUTHOR_SLOTS];
    size_t lookups;
};

void sr_authors_close(struct sr_authors *authors);
/* Appends the fields of a strongroom.v1.Version that describe who wrote @revision to @body, and
 * charges @work. Appends nothing if @view has no audit entry for it. An error means that the store
 * has failed. */
int sr_author_pack(struct sr_authors *authors, struct sr_view *view, int64_t revision,
                   struct sr_work *work, struct sr_buf *body, struct sr_err *err);

#endif
