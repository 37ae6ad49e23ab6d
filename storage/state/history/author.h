/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds who wrote a revision, for the history of a record. Versions do not store their authors, so
 * this bisects the audit log. The author is therefore unknown if auditing was off, or if the entry
 * has been pruned. Call it on the thread of the view. It checks no permissions, so the caller
 * decides whether its client may see authors.
 */
#ifndef SR_STORAGE_STATE_HISTORY_AUTHOR_H
#define SR_STORAGE_STATE_HISTORY_AUTHOR_H

#include "storage/mvcc/mvcc.h"

/* One slot would not suffice, because a listing goes key by key, so the versions of one transaction
 * are not adjacent. A miss only repeats a search, so the exact number affects only the cost. */
#define SR_AUTHOR_SLOTS 16

/* Recent results, since the versions of a transaction share one revision. Initialize with zeros.
 * Without this cache, each of them would repeat the search. It serves one page of a listing. */
struct sr_authors {
    /* 0, which no version has, marks an unused slot. */
    int64_t revisions[SR_AUTHOR_SLOTS];
    /* The packed fields for each revision. They are empty if its author is unknown, which is cached
     * too, because finding that out also takes a search. */
    struct sr_buf fields[SR_AUTHOR_SLOTS];
    /* Counts the searches, and so selects the oldest slot for replacement. */
    size_t lookups;
};

/* Frees the cached fields. */
void sr_authors_close(struct sr_authors *authors);
/* Appends the fields of a strongroom.v1.Version that describe who wrote @revision to @body, and
 * charges @work. Appends nothing unless the audit log in @view identifies the write beyond doubt,
 * because no author is better than a wrong one. The search cannot be resumed, so it finishes even
 * if it exhausts @work, which only makes the caller end its page.
 *
 * An error means that the audit log could not be read. @body is then unchanged. Close @authors,
 * which would otherwise report that revision's author as unknown. */
int sr_author_pack(struct sr_authors *authors, struct sr_view *view, int64_t revision,
                   struct sr_work *work, struct sr_buf *body, struct sr_err *err);

#endif
