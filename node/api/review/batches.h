/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads a page of storage/state/review on the read scheduler of a client loop.
 */
#ifndef SR_NODE_API_REVIEW_BATCHES_H
#define SR_NODE_API_REVIEW_BATCHES_H

#include "node/api/core/core.h"
#include "storage/state/review/page.h"

/* These are valid during one batch. */
struct api_review_batch {
    struct sr_api *api;
    struct sr_call *call;
    const void *request;
    struct sr_view *view;
    struct sr_review_page *page;
};

/* Reads one batch, with the results that storage/state/review/page.h describes. */
typedef int api_review_reader(const struct api_review_batch *batch, struct sr_err *err);

/* Suspends @call, runs @reader until the page is complete, and responds. */
void api_review_read_page(struct sr_api *api, struct sr_call *call, api_review_reader *reader);

#endif
