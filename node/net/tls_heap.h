/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps private keys out of the memory that OpenSSL frees.
 */
#ifndef SR_NODE_NET_TLS_HEAP_H
#define SR_NODE_NET_TLS_HEAP_H

#include <stdbool.h>

/* Installs the allocator for OpenSSL. Call before any other use of OpenSSL. */
void sr_tls_heap_init(void);
/* Sets whether memory that OpenSSL frees on this thread is wiped. */
void sr_tls_heap_wipe(bool on);

#endif
