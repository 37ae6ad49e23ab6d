/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the HTTP side of PUT, GET, HEAD, and DELETE for blobs (struct sr_http).
 */
#ifndef SR_NODE_RPC_TRANSFER_H
#define SR_NODE_RPC_TRANSFER_H

#include "base/list.h"
#include "node/rpc/internal.h"
#include "proto/limits.h"

#define RPC_TRANSFER_PATH "/v3/blobs/"

struct rpc_transfer {
    struct sr_http http;
    uint64_t received; /* bytes of the request's body */
    /* The response to a download. */
    char status[4];
    char etag[96];
    char media_type[SR_MEDIA_TYPE_BYTES_MAX + 1];
    char content_range[72]; /* may be empty */
    size_t content_length;
};

/* NULL: @call is no transfer. */
static inline struct rpc_transfer *rpc_transfer_of(const struct rpc_call *call)
{
    return call->call.http != NULL ? sr_container(call->call.http, struct rpc_transfer, http)
                                   : NULL;
}

/* Keeps a header that request_headers.c does not know. */
void rpc_transfer_add_header(struct rpc_call *call, const char *name, const char *value);
/* Returns the value of such a header, which @call owns, or NULL. @name is in lowercase. */
const char *rpc_transfer_header(const struct rpc_call *call, const char *name);
/* Makes @call, whose path starts with RPC_TRANSFER_PATH, a transfer. Returns why it is invalid, or
 * NULL. */
const char *rpc_transfer_begin(struct rpc_call *call);
/* Whether a web page may have sent @call, although it has no Origin. */
bool rpc_transfer_is_from_browser(const struct rpc_call *call);
void rpc_transfer_data(struct rpc_call *call, const uint8_t *data, size_t size);
void rpc_transfer_end_of_request(struct rpc_call *call);
void rpc_transfer_free(struct rpc_call *call); /* accepts any call */

#endif
