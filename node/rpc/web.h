/* SPDX-License-Identifier: Apache-2.0
 *
 * Handles requests that are not gRPC: the JSON gateway and pages.
 */
#ifndef SR_NODE_RPC_WEB_H
#define SR_NODE_RPC_WEB_H

#include "node/rpc/internal.h"

/* ---- Requests ---- */

/* Routes a call whose headers are complete. Returns true if it has responded; otherwise a JSON
 * message follows. */
bool rpc_web_begin(struct rpc_call *call);
/* Appends @data to the JSON body of a unary call. */
void rpc_web_receive(struct rpc_call *call, const uint8_t *data, size_t size);
/* Converts @json to protobuf and appends it to @out. Returns false if the call was rejected. */
bool rpc_web_unpack(struct rpc_call *call, struct sr_bytes json, struct sr_buf *out);
/* Finds the next JSON value of a stream, at offset @at of the body. Returns false if it is
 * incomplete or the call was rejected. */
bool rpc_web_next_value(struct rpc_call *call, size_t at, struct sr_bytes *ret);

/* ---- Responses ---- */

extern const struct sr_call_operations rpc_web_operations;
/* Sends the error of a finished call. @status is the HTTP status that gRPC would use, which is 200
 * for errors of the service. */
void rpc_web_fail(struct rpc_call *call, const char *status, const struct sr_failure *failure);
/* Submits the headers of a streaming response. */
void rpc_web_begin_stream(struct rpc_call *call, nghttp2_data_source_read_callback read);
/* Appends @message to a streaming response. */
void rpc_web_put_message(struct rpc_call *call, struct sr_bytes message);
/* Appends the end of the stream, with the error if there is one. */
void rpc_web_put_end(struct rpc_call *call, const struct sr_failure *failure);
void rpc_download_free(struct rpc_download *download); /* accepts NULL */

#endif
