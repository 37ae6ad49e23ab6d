/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores one message in a small, unencrypted file of the data directory: the packed message,
 * followed by its SHA-256. The functions block.
 */
#ifndef SR_NODE_DATADIR_MESSAGE_FILE_H
#define SR_NODE_DATADIR_MESSAGE_FILE_H

#include <protobuf-c/protobuf-c.h>
#include <stdbool.h>

#include "base/err.h"

/* Reads @dir/@name as a message of type @type that @is_valid accepts. Free the result with
 * protobuf_c_message_free_unpacked. SR_NOT_FOUND (without @err), SR_CORRUPT, SR_IO. */
int sr_message_file_read(const char *dir, const char *name, const ProtobufCMessageDescriptor *type,
                         bool (*is_valid)(const ProtobufCMessage *message), ProtobufCMessage **ret,
                         struct sr_err *err);
/* Replaces @dir/@name atomically. Synced when it returns. SR_IO, SR_NO_SPACE. */
int sr_message_file_write(const char *dir, const char *name, const ProtobufCMessage *message,
                          struct sr_err *err);

#endif
