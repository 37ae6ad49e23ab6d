/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves Review.DescribeErasure.
 */
#include "base/clock.h"
#include "node/api/erasure/query.h"
#include "node/api/review/batches.h"
#include "node/api/review/review.h"
#include "node/config/config.h"
#include "proto/message.h"
#include "storage/state/review/subject.h"

static enum sr_api_error prepare(struct sr_api *api, struct sr_call *call, const void *message,
                                 struct api_review_subject *ret)
{
    const Strongroom__V1__DescribeErasureRequest *request = message;
    const struct sr_api_env *env = api->env;
    struct sr_bytes name = sr_bytes_from(request->subject);
    uint64_t now_ms = sr_clock_wall_ms();
    enum sr_api_error error = api_erasure_query(api, call, name, &ret->query);
    ret->subject =
        (struct sr_review_subject){.name = name,
                                   .page_token = request->page_token,
                                   .erasure = &ret->query.response,
                                   .cluster = env->config != NULL ? env->config->cluster.name : "",
                                   .now_ms = now_ms};
    return error;
}

static int read_batch(const void *input, struct sr_view *view, struct sr_review_page *page,
                      struct sr_err *err)
{
    return sr_review_describe_erasure(input, view, page, err);
}

void api_review_describe_erasure(struct sr_api *api, struct sr_call *call,
                                 ProtobufCMessage *message)
{
    static const struct api_review_reader reader = {.prepare = prepare, .read = read_batch};
    (void)message;
    api_review_read_page(api, call, &reader);
}
