/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides the result of Erasure.Query to the methods that include it. Runs on a client loop.
 */
#ifndef SR_NODE_API_ERASURE_QUERY_H
#define SR_NODE_API_ERASURE_QUERY_H

#include "node/api/core/core.h"
#include "proto/erasure.pb-c.h"
#include "storage/erasure/hidden_set.h"
#include "storage/state/erasure/request_page.h"

/* A response without a header, and the memory to which it points. It must not be copied. */
struct api_erasure_query {
    Strongroom__V1__ErasureQueryResponse response;
    Strongroom__HiddenSubject request;
    struct sr_hidden_set *hidden;
    struct sr_erasure_request open;
    Strongroom__ErasureRecord *closed; /* a reference, as is response.certificate */
};

/* Fills the zeroed @ret for the subject @name, with what the authorized @call may see. Fails with
 * NOT_A_SUBJECT, or if the store cannot be read. Close @ret in any case. */
enum sr_api_error api_erasure_query(struct sr_api *api, const struct sr_call *call,
                                    struct sr_bytes name, struct api_erasure_query *ret);

static inline void api_erasure_query_close(struct api_erasure_query *query)
{
    sr_hidden_set_unref(query->hidden);
    sr_erasure_request_close(&query->open);
    sr_shared_unref(query->closed);
    sr_shared_unref(query->response.certificate);
}

#endif
