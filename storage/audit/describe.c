/* SPDX-License-Identifier: Apache-2.0
 *
 * Describes a message by walking its fields. The message nesting limit bounds the recursion.
 *
 * The audit log is kept for years, and no erasure removes anything from it. So an entry may name
 * keys, but must never contain a value or a secret. Fields of the type `bytes`, which is the type
 * of values, are therefore omitted unless they are known to name records. Strings are included
 * unless their names suggest a secret.
 *
 * Apply describes commands with these functions, and the text is hashed into the chain. A change in
 * the text of an existing command would make members of two releases diverge.
 */
#include "storage/audit/describe.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "proto/audit.pb-c.h"
#include "proto/blob.pb-c.h"
#include "proto/message.h"
#include "proto/policy.pb-c.h"
#include "proto/subject_export.pb-c.h"
#include "storage/audit/block.h"
#include "storage/audit/key_list.h"

#define TEXT_BYTES_MAX 1024

void sr_audit_description_clear(struct sr_audit_description *description)
{
    sr_buf_clear(&description->operation);
    sr_buf_clear(&description->detail);
    sr_buf_clear(&description->keys);
}

void sr_audit_description_close(struct sr_audit_description *description)
{
    sr_buf_wipe(&description->operation);
    sr_buf_wipe(&description->detail);
    sr_buf_wipe(&description->keys);
}

const char *sr_audit_outcome(enum sr_api_error error)
{
    return error == SR_API_NONE ? "ok" : sr_api_error_name(error);
}

void sr_audit_detail(struct sr_audit_description *description, const char *name, const char *format,
                     ...)
{
    struct sr_buf *out = &description->detail;
    char value[2 * TEXT_BYTES_MAX + 3];
    va_list arguments;
    /* The block would truncate the rest anyway, and a request can have very many fields. */
    if (out->size >= SR_AUDIT_FIELD_BYTES_MAX) {
        return;
    }
    va_start(arguments, format);
    (void)vsnprintf(value, sizeof(value), format, arguments);
    va_end(arguments);
    sr_buf_append(out, " ", out->size > 0);
    sr_buf_append(out, name, strlen(name));
    sr_buf_append_u8(out, '=');
    sr_buf_append(out, value, strlen(value));
}

void sr_audit_detail_text(struct sr_audit_description *description, const char *name,
                          const char *text)
{
    char quoted[2 * TEXT_BYTES_MAX + 1];
    size_t size = 0;
    /* A retain-until date can reveal a day of birth, and the log outlives an erasure. */
    if (strcmp(name, "retain_until") == 0 || strcasestr(name, "password") != NULL ||
        strstr(name, "token") != NULL || strstr(name, "secret") != NULL) {
        return;
    }
    for (size_t i = 0; i < TEXT_BYTES_MAX && text[i] != 0; i++) {
        quoted[size++] = text[i];
        if (text[i] == '"') {
            quoted[size++] = '"';
        }
    }
    quoted[size] = 0;
    sr_audit_detail(description, name, "\"%s\"", quoted);
}

static void add_number(struct sr_audit_description *description, const char *name, uint64_t value)
{
    /* Protobuf does not distinguish 0 from an absent field, so readers take a missing number for
     * 0. */
    if (value != 0) {
        sr_audit_detail(description, name, "%" PRIu64, value);
    }
}

/* Whether @field is a cluster, member, or lease ID. These are printed in hexadecimal. */
static bool is_id(const ProtobufCFieldDescriptor *field)
{
    static const char *const names[] = {
        "id",         "ID",       "member_id",       "memberID",       "targetID", "remove",
        "removed",    "promote",  "from_cluster_id", "cluster_id",     "voters",   "others",
        "restarting", "store_id", "prefix_id",       "repair_verified"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (strcmp(field->name, names[i]) == 0) {
            /* The ID of a pending action is a counter, which the command prints in decimal. */
            return field != protobuf_c_message_descriptor_get_field_by_name(
                                &strongroom__v1__pending_action_request__descriptor, "id");
        }
    }
    return false;
}

/* Add item @i of the @values of @field. */
static void add_value(struct sr_audit_description *description,
                      const ProtobufCFieldDescriptor *field, const void *values, size_t i)
{
    const char *name = field->name;
    if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
        const ProtobufCMessage *inner = ((const ProtobufCMessage *const *)values)[i];
        if (inner != NULL) {
            sr_audit_describe(description, inner);
        }
    } else if (field->type == PROTOBUF_C_TYPE_STRING) {
        const char *text = ((const char *const *)values)[i];
        if (text[0] != 0 || field->label == PROTOBUF_C_LABEL_REPEATED) {
            sr_audit_detail_text(description, name, text);
        }
    } else if (field->type == PROTOBUF_C_TYPE_BYTES) {
        ProtobufCBinaryData bytes = ((const ProtobufCBinaryData *)values)[i];
        if (bytes.len > 0 && (strcmp(name, "subject") == 0 || strcmp(name, "prefix") == 0)) {
            sr_audit_keys_add_prefix(&description->keys, SR_AUDIT_ABOUT, sr_bytes_from(bytes));
        }
    } else if (field->type == PROTOBUF_C_TYPE_ENUM) {
        const ProtobufCEnumValue *value =
            protobuf_c_enum_descriptor_get_value(field->descriptor, ((const int *)values)[i]);
        sr_audit_detail(description, name, "%s", value != NULL ? value->name : "?");
    } else if (field->type == PROTOBUF_C_TYPE_BOOL || field->type == PROTOBUF_C_TYPE_UINT32) {
        add_number(description, name, ((const uint32_t *)values)[i]);
    } else if (field->type == PROTOBUF_C_TYPE_INT64 || field->type == PROTOBUF_C_TYPE_UINT64 ||
               field->type == PROTOBUF_C_TYPE_FIXED64) {
        uint64_t value = ((const uint64_t *)values)[i];
        bool is_lease = field->type == PROTOBUF_C_TYPE_INT64; /* the only signed ID */
        if (value != 0 && is_id(field)) {
            sr_audit_detail(description, name, is_lease ? "%" PRIx64 : "%016" PRIx64, value);
        } else {
            add_number(description, name, value);
        }
    }
}

static const void *member(const ProtobufCMessage *message, unsigned offset)
{
    return (const char *)message + offset;
}

static bool is_oneof(const ProtobufCFieldDescriptor *field)
{
    return (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0;
}

static bool is_oneof_set(const ProtobufCMessage *message, const ProtobufCFieldDescriptor *field)
{
    return is_oneof(field) &&
           *(const uint32_t *)member(message, field->quantifier_offset) == field->id;
}

void sr_audit_describe(struct sr_audit_description *description, const ProtobufCMessage *request)
{
    if (request->descriptor == &etcdserverpb__range_request__descriptor) {
        const Etcdserverpb__RangeRequest *range = (const void *)request;
        add_number(description, "revision", (uint64_t)range->revision);
        add_number(description, "limit", (uint64_t)range->limit);
        add_number(description, "keys_only", range->keys_only != 0);
        add_number(description, "count_only", range->count_only != 0);
        /* The order reveals a value to a client that writes others to compare it with. */
        add_number(description, "by_value",
                   range->keys_only && !range->count_only &&
                       range->sort_target == ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE);
    }
    if (request->descriptor == &strongroom__v1__blob_read_request__descriptor) {
        const Strongroom__V1__BlobReadRequest *read = (const void *)request;
        add_number(description, "revision", (uint64_t)read->revision);
        add_number(description, "offset", (uint64_t)read->offset);
        add_number(description, "no_data", read->limit == 0);
    }
    if (request->descriptor == &strongroom__v1__subject_export_request__descriptor) {
        const Strongroom__V1__SubjectExportRequest *export = (const void *)request;
        add_number(description, "no_audit", export->no_audit != 0);
    }
    if (request->descriptor == &strongroom__v1__audit_read_request__descriptor) {
        /* The entry also covers the calls that continue this one, with any end and any filters. */
        add_number(description, "after",
                   ((const Strongroom__V1__AuditReadRequest *)request)->after);
        return;
    }
    if (request->descriptor == &strongroom__v1__find_request__descriptor) {
        /* Its value and its bounds must not outlive an erasure. */
        const Strongroom__V1__FindRequest *find = (const void *)request;
        add_number(description, "keys_only", find->keys_only != 0);
        add_number(description, "by_value", find->keys_only != 0); /* a match reveals the value */
        if (find->prefix.len > 0) {
            sr_audit_keys_add_prefix(&description->keys, SR_AUDIT_ABOUT,
                                     sr_bytes_from(find->prefix));
        }
        return;
    }
    /* These requests are described by their keys. Their other fields are not walked. */
    if (sr_audit_keys_of(&description->keys, request)) {
        return;
    }
    if (request->descriptor == &strongroom__v1__purge_request__descriptor) {
        const Strongroom__V1__PurgeRequest *purge = (const void *)request;
        sr_audit_keys_add(&description->keys, SR_AUDIT_ABOUT, sr_bytes_from(purge->key),
                          (struct sr_bytes){0});
    }
    (void)sr_audit_keys_of_fields(&description->keys, request);
    for (unsigned i = 0; i < request->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &request->descriptor->fields[i];
        const void *values = member(request, field->offset);
        /* The members of a oneof share their memory, so only the one that is set may be read. */
        size_t count = !is_oneof(field) || is_oneof_set(request, field);
        if (field->label == PROTOBUF_C_LABEL_REPEATED) {
            count = *(const size_t *)member(request, field->quantifier_offset);
            values = *(const void *const *)values;
        }
        for (size_t k = 0; k < count; k++) {
            add_value(description, field, values, k);
        }
    }
}

const ProtobufCMessage *sr_audit_describe_choice(struct sr_audit_description *description,
                                                 const ProtobufCMessage *message)
{
    for (unsigned i = 0; i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
        if (is_oneof_set(message, field)) {
            sr_buf_append(&description->operation, ".", description->operation.size > 0);
            sr_buf_append(&description->operation, field->name, strlen(field->name));
            return field->type == PROTOBUF_C_TYPE_MESSAGE
                       ? *(const ProtobufCMessage *const *)member(message, field->offset)
                       : NULL;
        }
    }
    return NULL;
}
