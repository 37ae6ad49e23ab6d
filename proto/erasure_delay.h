/* SPDX-License-Identifier: Apache-2.0
 *
 * Determines whether waiting for an erasure is of any use (decision 0395).
 *
 * Most erasures complete within seconds, so their command waits. But some wait for days, or for an
 * administrator. The command derives that from the status of all erasures. The server does the same
 * for a caller who may query only one subject.
 */
#ifndef SR_PROTO_ERASURE_DELAY_H
#define SR_PROTO_ERASURE_DELAY_H

#include "proto/erasure.pb-c.h"
#include "proto/message.h"

#define SR_ERASURE_DELAY(name) STRONGROOM__V1__ERASURE_DELAY__ERASURE_DELAY_##name

/* Returns what keeps the erasure @number from completing, once the cluster has done all that it can
 * do now. Until then, and for a complete erasure, that is SR_ERASURE_DELAY(NONE). Reads only the
 * fields `holders`, `former_holders`, and `destroyed` of @status. Pure. */
Strongroom__V1__ErasureDelay sr_erasure_delay(const Strongroom__V1__ErasureStatusResponse *status,
                                              uint64_t number);
/* Returns the number of the incomplete erasure of @subject, or the highest if @state omits it. */
uint64_t sr_erasure_number_of(const Strongroom__ErasureState *state, struct sr_bytes subject);

#endif
