/* SPDX-License-Identifier: Apache-2.0
 *
 * Calls etcd's Auth service, for `strongroom user`, `role`, and `access auth`.
 */
#ifndef SR_CLI_AUTH_AUTH_H
#define SR_CLI_AUTH_AUTH_H

#include "cli/core/command.h"
#include "proto/auth.pb-c.h"
#include "proto/strongroom.pb-c.h"

enum auth_outcome { AUTH_DONE, AUTH_PENDING, AUTH_FAILED };

/* Calls a @method whose response has only a header. Prints @done, or the pending action that the
 * change has become. After AUTH_FAILED, ctx->err is for sr_remote_fail. */
enum auth_outcome auth_call(struct command_context *ctx, enum sr_method_id method,
                            const ProtobufCMessage *request, const char *done);
/* Does that, and waits until the change is witnessed. Returns the exit code. */
int auth_change(struct command_context *ctx, enum sr_method_id method,
                const ProtobufCMessage *request, const char *done);
/* Prints @count @names, one per line or as the JSON array @field. Returns EXIT_DONE. */
int auth_print_names(const char *field, char *const *names, size_t count);

/* Warns that a removal of access has become a pending action. The command still exits with 0, so an
 * operator could believe that a leaked user is locked out. */
void auth_warn_of_waiting_removal(void);

#endif
