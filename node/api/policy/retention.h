/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves the retain-until dates of subjects (proto/policy.proto). Client loop.
 */
#ifndef SR_NODE_API_POLICY_RETENTION_H
#define SR_NODE_API_POLICY_RETENTION_H

#include "node/api/core/core.h"
#include "storage/state/erasure/retain_until.h"

/* The change that a SetRetentionRequest stands for. It borrows from that request, and from itself.
 */
struct api_retention_change {
    Strongroom__V1__RetentionChange message;
    uint8_t encrypted_date[SR_ENCRYPTED_DATE_BYTES];
};

/* Validates @request, and encrypts its date. Returns SR_API_NONE, or the error for the client. */
enum sr_api_error api_retention_prepare(struct sr_api *api,
                                        const Strongroom__V1__SetRetentionRequest *request,
                                        struct api_retention_change *ret);
/* The handler of Policy.GetRetention. */
void api_retention_get(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);

/* A review needs the dates, which pending actions and erasures do not store in plaintext. These add
 * them to a private copy of @state, and to @count @requests. They fail only if the store cannot be
 * read. */
enum sr_api_error api_retention_review_actions(struct sr_api *api,
                                               Strongroom__V1__PolicyState *state);
/* On the thread of @view. */
enum sr_api_error api_retention_review_erasures(struct sr_view *view,
                                                Strongroom__HiddenSubject *requests, size_t count);

#endif
