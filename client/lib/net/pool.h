/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides an allocator for nghttp2, which makes several small allocations per request. A pool
 * caches up to 2 MiB of freed blocks for reuse.
 */
#ifndef SR_CLIENT_LIB_NET_POOL_H
#define SR_CLIENT_LIB_NET_POOL_H

#include <nghttp2/nghttp2.h>

#define POOL_CLASSES 32

/* The zero value is an empty pool. */
struct pool {
    struct pool_block *unused[POOL_CLASSES];
    size_t unused_bytes;
};

/* An allocator that takes from @pool. */
nghttp2_mem pool_allocator(struct pool *pool);
/* Frees the cached blocks. */
void pool_close(struct pool *pool);

#endif
