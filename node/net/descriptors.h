/* SPDX-License-Identifier: Apache-2.0
 *
 * Budgets file descriptors for client connections. The process has one limit, so clients get what
 * the log, the store, and the peer links do not need.
 */
#ifndef SR_NODE_NET_DESCRIPTORS_H
#define SR_NODE_NET_DESCRIPTORS_H

#include <stddef.h>

/* Raises the process's limit, up to the hard limit, so that @clients connections fit. Never lowers
 * it. */
void sr_descriptors_raise(size_t clients);
/* Returns how many of @clients connections fit, and logs a warning if not all of them do. */
size_t sr_descriptors_for(size_t clients);

#endif
