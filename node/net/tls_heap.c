/* SPDX-License-Identifier: Apache-2.0
 *
 * Replaces OpenSSL's allocator. Its decoders free copies of a private key without clearing them, so
 * the key would remain in the heap after its certificate is replaced.
 */
#include "node/net/tls_heap.h"

#include <malloc.h>
#include <openssl/crypto.h>
#include <string.h>

#include "base/alloc.h"
#include "base/secret.h"

static _Thread_local bool wipes;

static void *heap_alloc(size_t size, const char *file, int line)
{
    (void)file;
    (void)line;
    return sr_alloc(size);
}

static void heap_free(void *memory, const char *file, int line)
{
    (void)file;
    (void)line;
    if (wipes) {
        sr_secret_wipe(memory, malloc_usable_size(memory));
    }
    sr_free(memory);
}

static void *heap_resize(void *memory, size_t size, const char *file, int line)
{
    /* realloc could move the block, and leave the old one unwiped. */
    size_t had = malloc_usable_size(memory);
    void *next = size == 0 ? NULL : sr_alloc(size);
    if (next != NULL && memory != NULL) {
        memcpy(next, memory, had < size ? had : size);
    }
    heap_free(memory, file, line);
    return next;
}

void sr_tls_heap_init(void)
{
    (void)CRYPTO_set_mem_functions(heap_alloc, heap_resize,
                                   heap_free); /* too late if a preloaded library has used it */
}

void sr_tls_heap_wipe(bool on)
{
    wipes = on;
}
