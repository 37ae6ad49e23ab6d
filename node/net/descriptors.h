/* SPDX-License-Identifier: Apache-2.0
 *
 * File descriptors for clients. All parts of a node share one limit, so clients get what the log,
 * the state and the other members do not need.
 */
#ifndef SR_NODE_NET_DESCRIPTORS_H
#define SR_NODE_NET_DESCRIPTORS_H

#include <stddef.h>

/* Raise the limit of this process so that @clients connections fit beside the rest. The hard limit
 * bounds it. It is never lowered. */
void sr_descriptors_raise(size_t clients);
/* How many of @clients connections fit beside the rest. The log warns when not all of them do. */
size_t sr_descriptors_for(size_t clients);

#endif
