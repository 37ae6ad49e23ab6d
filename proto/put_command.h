/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides a fast path for unpacking puts. A put is unpacked when it is created, by the leader, and
 * by each member that applies it, which with protobuf-c takes a tenth of its CPU time.
 */
#ifndef SR_PROTO_PUT_COMMAND_H
#define SR_PROTO_PUT_COMMAND_H

#include "proto/command.h"

#define SR_PUT_COMMAND_NAME_BYTES 128

/* A command, and what it points to. It must not be moved. */
struct sr_put_command {
    Strongroom__Command command;
    Etcdserverpb__PutRequest put;
    Strongroom__Caller caller;
    char actor[SR_PUT_COMMAND_NAME_BYTES];
    char user[SR_PUT_COMMAND_NAME_BYTES];
};

/* Unpacks @packed if it is a put in protobuf-c's encoding. ret->command is then what
 * sr_command_unpack would return, but points into @packed. Returns false for anything else, valid
 * or not. Safe for untrusted input. Thread-safe. */
bool sr_put_command_unpack(struct sr_bytes packed, struct sr_put_command *ret);

#endif
