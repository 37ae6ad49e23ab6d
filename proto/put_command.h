/* SPDX-License-Identifier: Apache-2.0
 *
 * A shortcut for the commonest command. A put is unpacked when it is made, by the leader, and by
 * each member that applies it. protobuf-c took a tenth of its processor time for that.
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

/* Unpack @packed, if it is a put in the form that protobuf-c packs. Then ret->command is what
 * sr_command_unpack gives, but its bytes point into @packed. False for all else, which says
 * nothing about whether it is a command. Any bytes are safe. Any thread. */
bool sr_put_command_unpack(struct sr_bytes packed, struct sr_put_command *ret);

#endif
