/* SPDX-License-Identifier: Apache-2.0
 *
 * Memory for nghttp2, which allocates several small pieces for each request. A pool keeps what is
 * freed, up to 2 MiB, for the next one.
 */
#ifndef SR_CLIENT_LIB_NET_POOL_H
#define SR_CLIENT_LIB_NET_POOL_H

#include <nghttp2/nghttp2.h>

#define POOL_CLASSES 32

/* All zero is empty. */
struct pool {
    struct pool_block *unused[POOL_CLASSES];
    size_t unused_bytes;
};

/* An allocator that takes from @pool. */
nghttp2_mem pool_allocator(struct pool *pool);
/* Free what it keeps. It is empty afterwards. */
void pool_close(struct pool *pool);

#endif
