/* SPDX-License-Identifier: Apache-2.0
 *
 * Counts references to a message. Callers see a shallow copy of its root, which follows the count.
 */
#include "proto/shared.h"

#include <stdatomic.h>

#include "base/alloc.h"
#include "base/check.h"
#include "proto/message.h"

struct shared {
    atomic_uint references;
    ProtobufCMessage *unpacked; /* owns all that the root points to */
    uint64_t checksum;          /* 0: modifications are not detected */
    max_align_t root[];
};

static struct shared *shared_of(const void *message)
{
    return (struct shared *)((uintptr_t)message - offsetof(struct shared, root));
}

static uint64_t checksum_of(const void *message)
{
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    sr_message_append(&packed, message);
    uint64_t sum = 1;
    for (size_t i = 0; i < packed.size; i++) {
        sum = (sum ^ packed.data[i]) * UINT64_C(0x100000001b3); /* FNV */
    }
    return sum;
}

/* Takes ownership of @unpacked, which may be NULL. */
static void *share(ProtobufCMessage *unpacked)
{
    if (unpacked == NULL) {
        return NULL;
    }
    struct shared *shared = sr_zalloc(sizeof(*shared) + unpacked->descriptor->sizeof_message);
    atomic_init(&shared->references, 1);
    shared->unpacked = unpacked;
    return memcpy(shared->root, unpacked, unpacked->descriptor->sizeof_message);
}

const void *sr_shared_unpack(const ProtobufCMessageDescriptor *descriptor, struct sr_bytes packed)
{
    /* protobuf-c keeps unknown fields, and may pack malformed ones into bytes that it cannot read
     * again. */
    if (sr_message_check(descriptor, packed.data, packed.size, NULL) != SR_OK) {
        return NULL;
    }
    const void *message =
        share(protobuf_c_message_unpack(descriptor, NULL, packed.size, packed.data));
#if defined(__SANITIZE_ADDRESS__) || !defined(__OPTIMIZE__)
    if (message != NULL) {
        shared_of(message)->checksum = checksum_of(message);
    }
#endif
    return message;
}

void *sr_shared_copy(const ProtobufCMessage *message)
{
    return share(sr_message_copy(message));
}

const void *sr_shared_ref(const void *message)
{
    unsigned before =
        atomic_fetch_add_explicit(&shared_of(message)->references, 1, memory_order_relaxed);
    sr_check(before > 0);
    return message;
}

void sr_shared_unref(const void *message)
{
    struct shared *shared = message != NULL ? shared_of(message) : NULL;
    if (shared != NULL &&
        atomic_fetch_sub_explicit(&shared->references, 1, memory_order_acq_rel) == 1) {
        sr_check(shared->checksum == 0 || shared->checksum == checksum_of(message));
        protobuf_c_message_free_unpacked(shared->unpacked, NULL);
        sr_free(shared);
    }
}
