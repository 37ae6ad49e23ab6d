/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads one page of the open requests for erasures, for Erasure.Status and Review.ListPending. Runs
 * on a client loop. The result owns its memory, so any thread may then use it.
 */
#ifndef SR_NODE_API_ERASURE_REQUEST_PAGE_H
#define SR_NODE_API_ERASURE_REQUEST_PAGE_H

#include "proto/api_error.h"
#include "storage/state/erasure/register.h"

/* Zero it at first. */
struct api_request_page {
    Strongroom__ErasureRecord *
        *records; /* with their states, in the order of their subjects' IDs */
    size_t count;
    struct sr_buf next_after;      /* empty: there are no more */
    struct sr_buf certificate_key; /* empty: there is none yet */
};

/* Reads up to @count_max requests whose subject IDs sort after @after, and fewer if they are large.
 * Fails if the store cannot be read. Close @ret in any case. */
enum sr_api_error api_request_page_read(struct sr_store *store, struct sr_bytes after,
                                        size_t count_max, struct api_request_page *ret);
void api_request_page_close(struct api_request_page *page);

#endif
