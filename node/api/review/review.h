/* SPDX-License-Identifier: Apache-2.0
 *
 * Declares the service strongroom.v1.Review (proto/review.proto), and its handlers. Each runs on a
 * client loop, after the pipeline has authorized and audited its call.
 */
#ifndef SR_NODE_API_REVIEW_REVIEW_H
#define SR_NODE_API_REVIEW_REVIEW_H

#include "node/api/core/core.h"

extern const struct api_service api_review_service;

void api_review_describe_subject(struct sr_api *api, struct sr_call *call,
                                 ProtobufCMessage *message);
void api_review_search_audit(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_review_count_audit(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_review_list_pending(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_review_list_access(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_review_describe_erasure(struct sr_api *api, struct sr_call *call,
                                 ProtobufCMessage *message);
void api_review_report(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);

#endif
