/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps private keys out of the memory that OpenSSL frees.
 */
#ifndef SR_NODE_NET_TLS_HEAP_H
#define SR_NODE_NET_TLS_HEAP_H

#include <stdbool.h>

/* Call it before any other use of OpenSSL. */
void sr_tls_heap_init(void);
/* Whether to wipe all that OpenSSL frees on this thread from now on. */
void sr_tls_heap_wipe(bool on);

#endif
