/* SPDX-License-Identifier: Apache-2.0
 *
 * Encodes and decodes base64 (RFC 4648).
 */
#ifndef SR_BASE_BASE64_H
#define SR_BASE_BASE64_H

#include <stdbool.h>

#include "base/buf.h"

/* Append @bytes in the standard alphabet, with padding. */
void sr_base64_encode(struct sr_bytes bytes, struct sr_buf *out);
/* Decodes @text and appends the result. Accepts the standard and URL-safe alphabets, with or
 * without padding. Returns false and leaves @out unchanged if @text is invalid. */
bool sr_base64_decode(struct sr_bytes text, struct sr_buf *out);
/* The same, but accepts only the standard alphabet, with padding (RFC 4648, section 4). */
bool sr_base64_decode_standard(struct sr_bytes text, struct sr_buf *out);

#endif
