/* SPDX-License-Identifier: Apache-2.0
 *
 * Shares an unpacked message between threads, with a reference count (decision 0162):
 *
 *     SR_SHARED const Strongroom__Membership *membership = sr_store_membership(store);
 *
 * Pointers into a shared message are valid only while the reference is held. No part of it may be
 * modified, although protobuf-c declares no nested field const: edit a copy instead. Builds with
 * AddressSanitizer check this. All functions are thread-safe, and take and return pointers to any
 * message type.
 */
#ifndef SR_PROTO_SHARED_H
#define SR_PROTO_SHARED_H

#include <protobuf-c/protobuf-c.h>
#include <string.h>

#include "base/buf.h"
#include "base/cleanup.h"

/* Returns the first reference to the unpacked form of @packed, with any unknown fields. NULL: it is
 * malformed. */
const void *sr_shared_unpack(const ProtobufCMessageDescriptor *descriptor, struct sr_bytes packed);
/* Returns the first reference to a deep copy of @message, which need not be shared. Its holder may
 * edit it until it takes a second reference. */
void *sr_shared_copy(const ProtobufCMessage *message);

const void *sr_shared_ref(const void *message); /* returns @message */
void sr_shared_unref(const void *message);      /* accepts NULL */

/* Releases the reference in a pointer variable when that goes out of scope. */
#define SR_SHARED SR_AUTO(sr_shared_unref_variable)

static inline void sr_shared_unref_variable(const void *variable)
{
    const void *message;
    memcpy(&message, variable, sizeof(message));
    sr_shared_unref(message);
}

#endif
