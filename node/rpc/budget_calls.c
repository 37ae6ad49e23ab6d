/* SPDX-License-Identifier: Apache-2.0
 *
 * Bounds the number of open calls by their memory, and rejects the call that exceeds the budget.
 * Such a call must not wait: the calls before it may be watches, which never end.
 *
 * One connection may use three quarters of the budget. Streaming calls stop an eighth below each
 * limit, so that a client with too many watches can still read and write.
 *
 * Clients with neither a certificate nor a login stop at an eighth of the budget, so that they
 * cannot lock out the others. Beyond it, each of their connections can still log in.
 */
#include "node/rpc/internal.h"
#include "proto/budgets.h"

/* The state of a call in nghttp2, here, and in the service, without its headers. */
#define CALL_BYTES ((size_t)3 * 1024)
/* Every connection may have this many calls, whatever the others hold. */
#define CALLS_GUARANTEED 16
/* The same before a login, in bytes: headers could make 16 calls on each such connection exceed the
 * budget of a small node. */
#define UNAUTHENTICATED_BYTES_GUARANTEED ((size_t)16 * 1024)

static bool fits_budget(const struct rpc_call *call, size_t size, bool is_stream)
{
    const struct rpc_connection *connection = call->connection;
    size_t total = (size_t)sr_gauge_read(&connection->loop->rpc->metrics.call_bytes);
    size_t limit = sr_budget(SR_BUDGET_CALLS);
    if (rpc_is_unauthenticated(connection)) {
        return connection->call_bytes + size <= UNAUTHENTICATED_BYTES_GUARANTEED ||
               total + size <= limit / 8;
    }
    limit -= is_stream ? limit / 8 : 0;
    return connection->call_count <= CALLS_GUARANTEED ||
           (total + size <= limit && connection->call_bytes + size <= limit / 4 * 3);
}

bool rpc_budget_open_call(struct rpc_call *call, bool is_stream)
{
    struct rpc_connection *connection = call->connection;
    size_t size = CALL_BYTES + call->header_bytes;
    if (fits_budget(call, size, is_stream)) {
        call->call_bytes = size;
        connection->call_bytes += size;
        sr_gauge_add(&connection->loop->rpc->metrics.call_bytes, (int64_t)size);
        return true;
    }
    rpc_loop_log_client(connection->loop, "call rejected",
                        sr_stream_peer_address(connection->stream),
                        "too many open calls for the memory budget");
    if (grpc_is_content_type((struct sr_bytes){call->content_type.data, call->content_type.size})) {
        rpc_respond_status(
            call, "200", SR_GRPC_RESOURCE_EXHAUSTED,
            "strongroom: too many open calls: close some, or share one stream among watches",
            false);
    } else {
        /* An error in JSON has a body, which a client could keep here by flow control. */
        rpc_response_reset(call, NGHTTP2_REFUSED_STREAM, SR_GRPC_RESOURCE_EXHAUSTED);
    }
    return false;
}

void rpc_budget_close_call(struct rpc_call *call)
{
    call->connection->call_bytes -= call->call_bytes;
    sr_gauge_add(&call->connection->loop->rpc->metrics.call_bytes, -(int64_t)call->call_bytes);
}
