/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the frames that members exchange over TLS:
 *
 *   total u32      bytes after this field, at most SR_PEER_FRAME_BYTES_MAX
 *   envelope u32   bytes of the packed strongroom.Envelope, at most SR_PEER_ENVELOPE_BYTES_MAX
 *   envelope       the message (proto/peer.proto)
 *   payload        the rest: raw bytes of entries or commands, as the envelope lists them
 */
#ifndef SR_NODE_PEER_FRAME_H
#define SR_NODE_PEER_FRAME_H

#include "base/alloc.h"
#include "base/buf.h"
#include "base/err.h"
#include "proto/message.h"
#include "proto/peer.pb-c.h"

#define SR_PEER_FORMAT 2
/* Makes TLS reject an API client that connects to the peer port by mistake. */
#define SR_PEER_ALPN "strongroom-peer"
/* Feature flags of the hello; none exist yet. A change that older versions may ignore gets a
 * compatible bit, and one that they would misinterpret gets an incompatible bit. */
#define SR_PEER_COMPATIBLE   ((uint64_t)0)
#define SR_PEER_INCOMPATIBLE ((uint64_t)0)

/* Appends one frame, whose payload is @payload_count chunks, to @out. The frame must be within the
 * limits, so the caller must split larger batches. */
void sr_frame_append(struct sr_buf *out, const Strongroom__Envelope *envelope,
                     const struct sr_bytes *payload, size_t payload_count);

struct sr_frame {
    Strongroom__Envelope *envelope; /* in the caller's arena */
    struct sr_bytes payload;        /* points into the input */
};

/* Parses one frame from the start of @data, and sets *ret_used. SR_AGAIN: more bytes are needed.
 * SR_INVALID or SR_LIMIT: the frame is malformed, and the connection must be closed. On success,
 * the lengths in the envelope add up to the payload. The envelope is unpacked into @arena; the
 * payload stays in @data. */
int sr_frame_take(const uint8_t *data, size_t size, struct sr_arena *arena,
                  struct sr_frame *ret_frame, size_t *ret_used, struct sr_err *err);

/* Returns an envelope that borrows the message @value. */
#define SR_ENVELOPE(KIND, field, value)                                                            \
    SR_ONEOF(Strongroom__Envelope, STRONGROOM__ENVELOPE, message, MESSAGE_##KIND, field, value)

#endif
