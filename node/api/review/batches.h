/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads a page of storage/state/review on the read threads of a client loop.
 */
#ifndef SR_NODE_API_REVIEW_BATCHES_H
#define SR_NODE_API_REVIEW_BATCHES_H

#include "node/api/core/core.h"
#include "node/api/erasure/query.h"
#include "storage/state/review/page.h"
#include "storage/state/review/subject.h"

/* What the loop has found out about a subject, for one batch. It must not be copied. */
struct api_review_subject {
    struct api_erasure_query query;
    struct sr_review_subject subject; /* its strings are in the request or the configuration */
};

struct api_review_reader {
    /* On the loop, before each batch of a method about a subject, and NULL for the others. Fills
     * the zeroed @ret. */
    enum sr_api_error (*prepare)(struct sr_api *api, struct sr_call *call, const void *request,
                                 struct api_review_subject *ret);
    /* Any thread: reads one batch, with the results that storage/state/review/page.h describes.
     * @input is the prepared struct sr_review_subject, or else the request. */
    int (*read)(const void *input, struct sr_view *view, struct sr_review_page *page,
                struct sr_err *err);
};

/* Suspends @call, runs @reader until the page is complete, and responds. */
void api_review_read_page(struct sr_api *api, struct sr_call *call,
                          const struct api_review_reader *reader);

#endif
