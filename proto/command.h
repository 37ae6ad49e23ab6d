/* SPDX-License-Identifier: Apache-2.0
 *
 * Packs commands for the log, and unpacks them again. A command is unpacked in the same way
 * when it is made, when it comes from another member, and when it is applied. So nothing gets into
 * the log that cannot be applied. Puts have a shortcut (put_command.h). Any thread.
 */
#ifndef SR_PROTO_COMMAND_H
#define SR_PROTO_COMMAND_H

#include "base/alloc.h"
#include "base/buf.h"
#include "base/err.h"
#include "proto/api_error.h"
#include "proto/command.pb-c.h"

#define SR_REQUEST_ID_BYTES 16

/* Unpack @packed into @arena, where it lives until that is reset. NULL with @err set:
 *   SR_INVALID  it is not a command in any version
 *   SR_FORMAT   it has a field that a newer version wrote
 *   SR_LIMIT    the arena is too small for it, or memory is short */
const Strongroom__Command *sr_command_unpack(struct sr_arena *arena, struct sr_bytes packed,
                                             struct sr_err *err);

/* Whether @packed may go into the log: it can be unpacked, in no more than SR_UNPACK_BYTES_MAX.
 * Status as above. */
int sr_command_check(struct sr_bytes packed, struct sr_err *err);

/* Append the packed @command to @out, if it may go into the log. SR_API_REQUEST_TOO_LARGE: it is
 * larger than SR_REQUEST_BYTES_CEILING, or takes too much memory to unpack. Then @out is as before.
 */
enum sr_api_error sr_command_pack(const Strongroom__Command *command, struct sr_buf *out);

#endif
