/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves Review.SearchAudit.
 */
#include "node/api/review/batches.h"
#include "node/api/review/review.h"
#include "storage/state/review/audit_query.h"

static int read_batch(const void *input, struct sr_view *view, struct sr_review_page *page,
                      struct sr_err *err)
{
    return sr_review_search_audit(input, view, page, err);
}

void api_review_search_audit(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    static const struct api_review_reader reader = {.read = read_batch};
    (void)message;
    api_review_read_page(api, call, &reader);
}
