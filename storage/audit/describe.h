/* SPDX-License-Identifier: Apache-2.0
 *
 * Describes a request or command from its protobuf descriptor, so that new ones are audited without
 * additional code. Any thread.
 *
 * Field and error names are hashed into the chain. Renaming one requires a new feature level.
 */
#ifndef SR_STORAGE_AUDIT_DESCRIBE_H
#define SR_STORAGE_AUDIT_DESCRIBE_H

#include <protobuf-c/protobuf-c.h>

#include "base/buf.h"
#include "proto/api_error.h"

/* Zero-initialize before use. */
struct sr_audit_description {
    struct sr_buf operation;
    struct sr_buf detail; /* space-separated name=value pairs */
    struct sr_buf keys;   /* key_list.h */
};

void sr_audit_description_clear(struct sr_audit_description *description); /* keeps the memory */
void sr_audit_description_close(struct sr_audit_description *description);

/* Adds the keys, strings, and numbers of @request. Omits passwords, tokens, and bytes fields, which
 * hold values and secrets. */
void sr_audit_describe(struct sr_audit_description *description, const ProtobufCMessage *request);

/* Appends a dot and the name of the oneof field set in @message to the operation. Returns that
 * field if it is a message, otherwise NULL. */
const ProtobufCMessage *sr_audit_describe_choice(struct sr_audit_description *description,
                                                 const ProtobufCMessage *message);

/* Add "@name=" and a value to the detail. */
void sr_audit_detail(struct sr_audit_description *description, const char *name, const char *format,
                     ...) __attribute__((format(printf, 3, 4)));

/* "ok", or the name of @error: "PERMISSION_DENIED". */
const char *sr_audit_outcome(enum sr_api_error error);

/* Adds @text in quotes and doubles embedded quotes, so that it cannot forge additional fields. Adds
 * nothing if @name suggests a secret. */
void sr_audit_detail_text(struct sr_audit_description *description, const char *name,
                          const char *text);

/* The name of the detail that marks a call whose token an outage of its issuer has extended. */
#define SR_AUDIT_EXPIRED_TOKEN "expired_token"

#endif
