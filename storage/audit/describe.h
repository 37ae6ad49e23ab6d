/* SPDX-License-Identifier: Apache-2.0
 *
 * Says what a request or a command does, from the descriptor of its message. So a new one is
 * audited without code of its own. Any thread.
 *
 * The names of fields and errors go into the chain. Renaming one needs a new feature level.
 */
#ifndef SR_STORAGE_AUDIT_DESCRIBE_H
#define SR_STORAGE_AUDIT_DESCRIBE_H

#include <protobuf-c/protobuf-c.h>

#include "base/buf.h"
#include "proto/api_error.h"

/* All zeros at first. */
struct sr_audit_description {
    struct sr_buf operation;
    struct sr_buf detail; /* name=value, set apart by spaces */
    struct sr_buf keys;   /* key_list.h */
};

void sr_audit_description_clear(struct sr_audit_description *description); /* keeps the memory */
void sr_audit_description_close(struct sr_audit_description *description);

/* Add the keys of @request, and its texts and numbers. Fields of bytes, where values and secrets
 * are, are left out. So are passwords and tokens. */
void sr_audit_describe(struct sr_audit_description *description, const ProtobufCMessage *request);

/* Append the name of the field that the oneof of @message has to the operation, after a dot.
 * Returns that field if it is a message, or NULL. */
const ProtobufCMessage *sr_audit_describe_choice(struct sr_audit_description *description,
                                                 const ProtobufCMessage *message);

/* Add "@name=" and a value to the detail. */
void sr_audit_detail(struct sr_audit_description *description, const char *name, const char *format,
                     ...) __attribute__((format(printf, 3, 4)));

/* "ok", or the name of @error: "PERMISSION_DENIED". */
const char *sr_audit_outcome(enum sr_api_error error);

#endif
