/* SPDX-License-Identifier: Apache-2.0
 *
 * Lets a thread of this node call the read-only methods from which the compliance report is built.
 *
 * Such a query has no caller, so it is neither authorized nor audited. The code that makes it must
 * have done both for its own caller, or be serving another member.
 */
#ifndef SR_NODE_API_CORE_QUERY_H
#define SR_NODE_API_CORE_QUERY_H

#include <stdatomic.h>

#include "node/api/core/core.h"

/* It has no methods. Its state is the struct api_queries of a loop. */
extern const struct api_service api_query_service;
struct api_queries;

/* Runs @method with the packed @request on the loop of @queries, and blocks until that ends or
 * *@stop is set. Replaces @out with the packed response, or for another code than OK, with the
 * error's text. Any thread but an event loop, until the loop's mailbox is freed. */
enum sr_grpc_code api_query(struct api_queries *queries, enum sr_method_id method,
                            struct sr_bytes request, const atomic_bool *stop, struct sr_buf *out);
/* Fails the queries in progress, and starts no more. Call it when the loop has stopped, before
 * api_join_threads: a query can have a worker, and no connection closes to cancel it. */
void api_queries_stop(struct sr_api *api);
/* Whether @call is a query, which a handler must not try to authorize again. */
bool api_is_query(const struct sr_call *call);

#endif
