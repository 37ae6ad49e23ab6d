/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom.v1.Erasure, and the values of subjects in writes. On a client loop.
 */
#ifndef SR_NODE_API_ERASURE_ERASURE_H
#define SR_NODE_API_ERASURE_ERASURE_H

#include "node/api/core/internal.h"
#include "proto/erasure.pb-c.h"
#include "storage/state/erasure/subject_command.h"

void api_erase(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_erasure_cancel(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_erasure_confirm(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_erasure_status(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);

/* Seal the values of @command, which @pending is about to propose. False: the slot is free, and the
 * call has been answered or will run again. */
bool api_encrypt_values(struct sr_api *api, struct api_pending *pending,
                        Strongroom__Command *command);
/* Apply has refused the write of @pending, since a key has changed on its way: run the call again.
 */
void api_retry_encryption(struct sr_api *api, struct api_pending *pending);

#endif
