/* SPDX-License-Identifier: Apache-2.0
 *
 * The methods of strongroom.v1.Cluster, but for UserUnlock (auth.h).
 */
#ifndef SR_NODE_API_CLUSTER_V1_H
#define SR_NODE_API_CLUSTER_V1_H

#include "node/api/core/internal.h"
#include "proto/encryption.pb-c.h"

/* status.c */
void api_member_status(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);

/* Fill @to with what the record says of a member. The texts stay in @from. */
void api_describe_member(const Strongroom__MemberInfo *from, Strongroom__V1__Member *to);

/* admin.c */
void api_v1_member_add(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_v1_member_remove(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_v1_member_update(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_v1_member_promote(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);

/* drain.c */
void api_drain(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);

/* backup.c */
void api_backup_status(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_backup_create(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_backup_remove_target(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);

/* rotation.c */
void api_key_list(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_key_rotate(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_key_rewrap(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);

#endif
