/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the table of methods from SR_METHODS. Only this file expands the message types, so that
 * the users of methods.h need not include the generated header of every service.
 */
#include "proto/methods.h"

#include <string.h>

#include "proto/audit.pb-c.h"
#include "proto/auth.pb-c.h"
#include "proto/backup_service.pb-c.h"
#include "proto/blob.pb-c.h"
#include "proto/election.pb-c.h"
#include "proto/encryption.pb-c.h"
#include "proto/erasure.pb-c.h"
#include "proto/health.pb-c.h"
#include "proto/history.pb-c.h"
#include "proto/index.pb-c.h"
#include "proto/lease.pb-c.h"
#include "proto/lock.pb-c.h"
#include "proto/node.pb-c.h"
#include "proto/policy.pb-c.h"
#include "proto/promotion.pb-c.h"
#include "proto/review.pb-c.h"
#include "proto/rpc.pb-c.h"
#include "proto/strongroom.pb-c.h"
#include "proto/subject_export.pb-c.h"
#include "proto/watch.pb-c.h"

#define OWN_PREFIX "/strongroom.v1."

/* The descriptor of a message in each package. */
#define V1(name)       &strongroom__v1__##name##__descriptor
#define ETCD(name)     &etcdserverpb__##name##__descriptor
#define LOCK(name)     &v3lockpb__##name##__descriptor
#define ELECTION(name) &v3electionpb__##name##__descriptor
#define HEALTH(name)   &grpc__health__v1__##name##__descriptor

const struct sr_method sr_methods[SR_METHOD_COUNT] = {
#define X(id, path, request, response, http_path, audit_name, audit)                               \
    {SR_METHOD_##id, SR_AUDITED_##audit, path, request, response, http_path, audit_name},
    SR_METHODS(X)
#undef X
};

const struct sr_method *sr_method_find(const char *path)
{
    for (size_t i = 0; i < SR_METHOD_COUNT; i++) {
        if (strcmp(sr_methods[i].path, path) == 0) {
            return &sr_methods[i];
        }
    }
    return NULL;
}

bool sr_method_is_own(enum sr_method_id id)
{
    return strncmp(sr_method(id)->path, OWN_PREFIX, strlen(OWN_PREFIX)) == 0;
}

bool sr_method_same_service(enum sr_method_id one, enum sr_method_id other)
{
    const char *path = sr_method(one)->path;
    const char *name = strrchr(path, '/') + 1;
    return strncmp(path, sr_method(other)->path, (size_t)(name - path)) == 0;
}

/* Returns the field @name of @message, or NULL unless that is a single value of the type bytes. */
static const ProtobufCBinaryData *bytes_field(const ProtobufCMessage *message, const char *name)
{
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(message->descriptor, name);
    if (field == NULL || field->type != PROTOBUF_C_TYPE_BYTES ||
        field->label == PROTOBUF_C_LABEL_REPEATED ||
        (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0) {
        return NULL;
    }
    return (const void *)((const char *)message + field->offset);
}

static bool is_audited_by_keys(const ProtobufCMessage *request)
{
    for (size_t i = 0; i < SR_METHOD_COUNT; i++) {
        if (sr_methods[i].request == request->descriptor &&
            sr_methods[i].audit == SR_AUDITED_BY_KEYS) {
            return true;
        }
    }
    return false;
}

struct sr_request_keys sr_request_keys(const ProtobufCMessage *request)
{
    const ProtobufCBinaryData *key = bytes_field(request, "key");
    if (key == NULL) {
        return (struct sr_request_keys){0};
    }
    const ProtobufCBinaryData *end = bytes_field(request, "range_end");
    return (struct sr_request_keys){.key = *key,
                                    .range_end = end != NULL ? *end : (ProtobufCBinaryData){0},
                                    .is_range = end != NULL,
                                    .is_read = is_audited_by_keys(request)};
}
