/* SPDX-License-Identifier: Apache-2.0
 *
 * Request ids: the date in milliseconds (48 bits), a hash of the certificate's subject (16), and a
 * count that begins at random (64). A cluster takes an id for a new one if it has forgotten it, or
 * had it from another name. So the client must know both of an id, also one that another process
 * has made.
 */
#ifndef SR_CLIENT_LIB_REQUEST_ID_H
#define SR_CLIENT_LIB_REQUEST_ID_H

#include "client/lib/client.h"

/* Give @call a new id. */
void request_id_make(struct call *call);
/* Let its next write have @id, which was sent before. */
void request_id_reuse(struct call *call, const struct strongroom_request_id *id);
/* Its id is of no use: make it all zero. */
void request_id_clear(struct call *call);
/* Whether it has an id that the cluster still knows, if it ever did. */
bool request_id_is_deduplicated(const struct call *call);

#endif
