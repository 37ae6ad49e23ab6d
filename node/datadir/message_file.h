/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores one message in a small, unencrypted file of the data directory: the packed message,
 * followed by its SHA-256 (decision 0164). The functions block.
 *
 * With one format, no such file needs its own parser. The checksum detects corruption and
 * truncation, which protobuf alone would often accept. It has no key, so it does not detect a
 * deliberate change. A reader must therefore validate the fields that it relies on.
 */
#ifndef SR_NODE_DATADIR_MESSAGE_FILE_H
#define SR_NODE_DATADIR_MESSAGE_FILE_H

#include <stdbool.h>

#include "proto/datadir.pb-c.h"
#include "proto/file_names.h"
#include "proto/message.h"

/* Reads @dir/@name as a message of type @type that @is_valid (may be NULL) accepts. @ret is the
 * address of a pointer to that type, and is set only on success. Release the message with
 * sr_message_free. SR_NOT_FOUND, SR_CORRUPT, SR_IO, SR_NO_SPACE. */
int sr_message_file_read(const char *dir, const char *name, const ProtobufCMessageDescriptor *type,
                         bool (*is_valid)(const ProtobufCMessage *message), void *ret,
                         struct sr_err *err);
/* Builds the content of a file in the empty @out, for a caller that creates the file itself. */
void sr_message_file_pack(const ProtobufCMessage *message, struct sr_buf *out);
/* Replaces @dir/@name atomically. Synced when it returns. SR_IO, SR_NO_SPACE. */
int sr_message_file_write(const char *dir, const char *name, const ProtobufCMessage *message,
                          struct sr_err *err);

#endif
