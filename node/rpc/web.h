/* SPDX-License-Identifier: Apache-2.0
 *
 * Requests without gRPC, for the JSON gateway or for pages, and their answers.
 */
#ifndef SR_NODE_RPC_WEB_H
#define SR_NODE_RPC_WEB_H

#include "node/rpc/internal.h"

/* ---- web_request.c ---- */

/* The headers are complete. True: the call has been answered. Otherwise a JSON message follows. */
bool rpc_web_begin(struct rpc_call *call);
/* More of the one JSON message has come. */
void rpc_web_receive(struct rpc_call *call, const uint8_t *data, size_t size);
/* Append what @json means to @out, packed. False: the call was refused. */
bool rpc_web_unpack(struct rpc_call *call, struct sr_bytes json, struct sr_buf *out);
/* Get the next JSON value of a stream, at @at of the body. False: it has not come as a whole, or
 * the call was refused. */
bool rpc_web_next_value(struct rpc_call *call, size_t at, struct sr_bytes *ret);

/* ---- web_response.c ---- */

extern const struct sr_call_operations rpc_web_operations;
/* Answer with @body, which is taken over. @status and @type are literals. */
void rpc_web_respond(struct rpc_call *call, const char *status, const char *type,
                     struct sr_buf *body);
void rpc_web_respond_text(struct rpc_call *call, const char *status, const char *text);
/* Answer a call that has been left with an error. @status is that of gRPC, where it is 200 for the
 * errors of the service. */
void rpc_web_fail(struct rpc_call *call, const char *status, enum sr_grpc_code code,
                  const char *text);
/* Send the headers of a stream. */
void rpc_web_begin_stream(struct rpc_call *call, nghttp2_data_source_read_callback read);
/* Append @message to the reply of a stream. */
void rpc_web_put_message(struct rpc_call *call, struct sr_bytes message);
/* The same for its end. */
void rpc_web_put_end(struct rpc_call *call, enum sr_grpc_code code, const char *text);
void rpc_download_free(struct rpc_download *download); /* NULL is fine */

#endif
