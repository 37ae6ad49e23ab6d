/* SPDX-License-Identifier: Apache-2.0
 *
 * The Erasure service, and the encryption of values that belong to subjects.
 */
#ifndef SR_NODE_API_ERASURE_ERASURE_H
#define SR_NODE_API_ERASURE_ERASURE_H

#include "node/api/core/core.h"

extern const struct api_service api_erasure_service;

/* The encrypt hook. */
bool api_encrypt_values(struct sr_api *api, struct api_pending *pending,
                        Strongroom__Command *command);

#endif
