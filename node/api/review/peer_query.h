/* SPDX-License-Identifier: Apache-2.0
 *
 * Queries another member on its peer port, for the compliance report (decision 0351). These
 * functions block.
 */
#ifndef SR_NODE_API_REVIEW_PEER_QUERY_H
#define SR_NODE_API_REVIEW_PEER_QUERY_H

#include "node/api/core/query.h"
#include "node/peer/bulk.h"

/* The connection to one member. Set the first three fields, and zero the rest. */
struct api_peer {
    const struct sr_api_env *env;
    const atomic_bool *stop;
    uint64_t member;
    struct sr_bulk *bulk; /* NULL: not connected; the owner closes it */
    uint64_t waited_ms;   /* for all of its responses; the owner counts it */
    uint64_t used_ms;     /* monotonic */
    struct sr_err
        failure; /* of the connection; it is final, so that a dead member costs one timeout */
};

/* Like api_query, at @peer. The outcome is untrusted. */
enum sr_grpc_code api_peer_query(struct api_peer *peer, enum sr_method_id method,
                                 struct sr_bytes request, struct sr_buf *out);
/* Runs the queries of the authenticated @member on the loop of @api, until @bulk ends. On the
 * thread of @bulk. */
void api_peer_serve(const struct sr_api *api, struct sr_store *store, struct sr_bulk *bulk,
                    uint64_t member);

#endif
