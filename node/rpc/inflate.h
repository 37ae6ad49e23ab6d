/* SPDX-License-Identifier: Apache-2.0
 *
 * Decompresses messages. The gRPC libraries can send gzip or deflate.
 */
#ifndef SR_NODE_RPC_INFLATE_H
#define SR_NODE_RPC_INFLATE_H

#include "base/buf.h"
#include "base/err.h"

/* Whether the grpc-encoding @encoding is gzip or deflate. */
bool grpc_is_compression(struct sr_bytes encoding);
/* Decompresses @packed and appends it to @out. Returns SR_LIMIT, without finishing, if that exceeds
 * @size_max bytes, and SR_INVALID if @packed is malformed or has trailing bytes. */
int grpc_inflate(struct sr_bytes packed, struct sr_buf *out, size_t size_max, struct sr_err *err);

#endif
