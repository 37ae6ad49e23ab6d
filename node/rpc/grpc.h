/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the gRPC encodings on top of HTTP/2: the message prefix, grpc-timeout, and
 * grpc-message. All functions are pure.
 */
#ifndef SR_NODE_RPC_GRPC_H
#define SR_NODE_RPC_GRPC_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "proto/failure.h"

/* A flag byte (1: compressed) and the length in 32 bits. */
#define GRPC_PREFIX_BYTES 5

/* Longer error messages are truncated, so that they fit into a header block. */
#define GRPC_TEXT_BYTES_MAX 2048

/* Parses a value such as "250m": 1 to 8 digits and one of H M S m u n. Returns false if
 * malformed. */
bool grpc_parse_timeout(struct sr_bytes text, uint64_t *ret_ns);

/* Appends @text for grpc-message: '%' and bytes that are not printable ASCII become %XX. */
void grpc_encode_message(struct sr_buf *out, const char *text);
/* Appends @failure for grpc-status-details-bin. */
void grpc_encode_details(struct sr_buf *out, const struct sr_failure *failure);

/* Whether @text is "application/grpc", alone or with a +suffix or ;parameter. */
bool grpc_is_content_type(struct sr_bytes text);

/* Parses 32 hexadecimal digits or a UUID, in either case. Returns false if malformed. */
bool grpc_parse_request_id(struct sr_bytes text, uint8_t ret_id[16]);

#endif
