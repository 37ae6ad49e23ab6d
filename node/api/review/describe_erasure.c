/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves Review.DescribeErasure.
 */
#include "node/api/review/review.h"

void api_review_describe_erasure(struct sr_api *api, struct sr_call *call,
                                 ProtobufCMessage *message)
{
    (void)api;
    (void)message;
    sr_call_fail_api(call, SR_API_METHOD_NOT_FOUND);
}
