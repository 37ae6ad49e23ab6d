/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the register of erasures (register.h) in pages, for the status, the console, and the
 * report.
 *
 * These run on the thread of @view. The result owns its memory, so any thread may then use it.
 */
#ifndef SR_STORAGE_STATE_ERASURE_REQUEST_PAGE_H
#define SR_STORAGE_STATE_ERASURE_REQUEST_PAGE_H

#include "storage/state/erasure/register.h"

/* Zero it at first, and close it also after an error. */
struct sr_request_page {
    Strongroom__ErasureRecord **records; /* with their states, and without their key holders */
    size_t count;
    struct sr_buf next_after; /* for the next page; empty: there are no more */
};

/* Reads up to @count_max open requests whose subject IDs sort after @after, in that order, and
 * fewer if they are large. An error means that the store has failed. */
int sr_request_page_read_open(struct sr_view *view, struct sr_bytes after, size_t count_max,
                              struct sr_request_page *ret, struct sr_err *err);
/* Reads some closed requests, in an order of this database. Any page can be empty. A record has its
 * subject only if that has no later request. SR_INVALID: @after is not from this database. */
int sr_request_page_read_closed(struct sr_view *view, struct sr_bytes after,
                                struct sr_request_page *ret, struct sr_err *err);
void sr_request_page_close(struct sr_request_page *page);

#endif
