/* SPDX-License-Identifier: Apache-2.0
 *
 * The frame between members, inside TLS:
 *
 *   total u32      bytes after this field, at most SR_PEER_FRAME_BYTES_MAX
 *   envelope u32   bytes of the packed strongroom.Envelope, at most SR_PEER_ENVELOPE_BYTES_MAX
 *   envelope       which message it is (proto/peer.proto)
 *   payload        the rest: raw bytes of entries or commands, as the envelope lists them
 */
#ifndef SR_NODE_PEER_FRAME_H
#define SR_NODE_PEER_FRAME_H

#include "base/alloc.h"
#include "base/buf.h"
#include "base/err.h"
#include "proto/peer.pb-c.h"

#define SR_PEER_FORMAT 2
/* With it TLS refuses a client of the API that comes to this port by mistake. */
#define SR_PEER_ALPN "strongroom-peer"
/* Flags of the hello; there are none yet. A change that old versions may ignore gets a bit in the
 * first. A change that they would misunderstand gets one in the second. */
#define SR_PEER_COMPATIBLE   ((uint64_t)0)
#define SR_PEER_INCOMPATIBLE ((uint64_t)0)

/* Append one frame to @out. The payload consists of @payload_count pieces. The frame must be within
 * the limits, so the caller splits batches that are too large. */
void sr_frame_append(struct sr_buf *out, const Strongroom__Envelope *envelope,
                     const struct sr_bytes *payload, size_t payload_count);

struct sr_frame {
    Strongroom__Envelope *envelope; /* in the caller's arena */
    struct sr_bytes payload;        /* in place */
};

/* Take one frame from the start of @data. Returns SR_OK and sets *ret_used; SR_AGAIN when more
 * bytes are needed; SR_INVALID or SR_LIMIT when the frame is malformed, and the connection must be
 * closed. The lengths in the envelope always add up to the payload. The envelope is unpacked into
 * @arena; the payload stays in @data. */
int sr_frame_take(const uint8_t *data, size_t size, struct sr_arena *arena,
                  struct sr_frame *ret_frame, size_t *ret_used, struct sr_err *err);

#endif
