/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves Review.SearchAudit.
 */
#include "node/api/review/batches.h"
#include "node/api/review/review.h"
#include "storage/state/review/audit_query.h"

static int read_batch(const struct api_review_batch *batch, struct sr_err *err)
{
    return sr_review_search_audit(batch->request, batch->view, batch->page, err);
}

void api_review_search_audit(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    (void)message;
    api_review_read_page(api, call, read_batch);
}
