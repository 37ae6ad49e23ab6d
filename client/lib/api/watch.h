/* SPDX-License-Identifier: Apache-2.0
 *
 * Watches keys for other calls of the library.
 */
#ifndef SR_CLIENT_LIB_API_WATCH_H
#define SR_CLIENT_LIB_API_WATCH_H

#include "client/lib/api/stream.h"

/* Creates a watch for the events after @revision. NULL: @call has failed. */
struct strongroom_stream *watch_after(struct call *call, struct strongroom_bytes key,
                                      uint32_t flags, int64_t revision);

#endif
