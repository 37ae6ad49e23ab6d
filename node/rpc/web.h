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

#define RPC_HEADERS_MAX 20

struct rpc_head {
    nghttp2_nv headers[RPC_HEADERS_MAX];
    size_t count;
};

/* @value must stay valid until the headers are submitted. */
void rpc_head_add(struct rpc_head *head, const char *name, const char *value);
/* Responds with @body, taking it over. @status and @type must be string literals. A large body that
 * does not fit in the budget of the responses is dropped, and the stream is reset. */
void rpc_web_respond(struct rpc_call *call, const char *status, const char *type,
                     struct sr_buf *body);
void rpc_web_respond_text(struct rpc_call *call, const char *status, const char *text);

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

/* ---- console.c: requests on the console port ---- */

/* Keeps a request header if the next two functions need it. */
void rpc_console_save_header(struct rpc_call *call, const char *name, const char *value);
/* Continues rpc_web_begin, which has set call->json, and has the same result. */
bool rpc_console_begin(struct rpc_call *call);
/* Adds the headers that restrict browsers, and those of CORS, to any response. */
void rpc_console_add_headers(const struct rpc_call *call, struct rpc_head *head);

#endif
