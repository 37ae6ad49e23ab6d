/* SPDX-License-Identifier: Apache-2.0
 *
 * Recognizes internal keys, under which the server stores versions of its own. No request can read,
 * count, watch, or change them. Those with values contain no slash, so they have no subject.
 * Thread-safe.
 */
#ifndef SR_PROTO_INTERNAL_KEY_H
#define SR_PROTO_INTERNAL_KEY_H

#include <string.h>

#include "base/buf.h"

/* Random bytes, which no application's key starts with by accident. */
#define SR_INTERNAL_PREFIX       "\xff\xff\xd3\x8e\x1b\xa7\xf2\x95\xc4\x01"
#define SR_INTERNAL_END          "\xff\xff\xd3\x8e\x1b\xa7\xf2\x95\xc4\x02"
#define SR_INTERNAL_PREFIX_BYTES (sizeof(SR_INTERNAL_PREFIX) - 1)

static inline bool sr_key_is_internal(struct sr_bytes key)
{
    return key.size >= SR_INTERNAL_PREFIX_BYTES &&
           memcmp(key.data, SR_INTERNAL_PREFIX, SR_INTERNAL_PREFIX_BYTES) == 0;
}

#endif
