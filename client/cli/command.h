/* SPDX-License-Identifier: Apache-2.0
 *
 * What the commands for records, leases, locks, users and profiles have in common. Each is a table
 * of actions. This reads the command line, connects, runs one action, and tells why a call failed.
 */
#ifndef SR_CLIENT_CLI_COMMAND_H
#define SR_CLIENT_CLI_COMMAND_H

#include "client/cli/commands.h"
#include "client/cli/rpc/remote.h"

/* For the help of a command that writes records. */
#define WRITE_HELP                                                                                 \
    "  --fence              act only while the `strongroom lock` around us holds its lock\n"       \
    "  --repeat ID          after exit code 5: find out what became of that write\n"

struct command_context {
    char command[48]; /* for messages: "strongroom lease grant" */
    char **args;      /* the arguments that are no options, and then NULL */
    int arg_count;
    struct sr_remote remote;
    struct strongroom_options options; /* as the command line sets them */
    struct strongroom_request_id request_id;
    struct strongroom_lock fence;
    const char *file;
    int64_t ttl_seconds;  /* 0: not given */
    int64_t wait_seconds; /* 0: not given */
    bool no_password;
    bool with_leased;
    bool is_confirmed; /* --yes */
    struct strongroom *client;
    struct strongroom_stream *stream;       /* closed at the end */
    const struct strongroom_result *result; /* of the last call; freed at the end */
};

struct action {
    const char *name; /* NULL: the command has no other action */
    int min_args;     /* how many words it takes */
    int max_args;
    const char *options; /* their names, besides REMOTE_OPTIONS: "prefix stale" */
    int (*run)(struct command_context *ctx);
};

/* Run the one of @actions that @argv names, and return its exit code. The last action is {0}. */
int command_run(int argc, char **argv, void (*print_help)(void), const struct action *actions);
/* The client, which has no thread. If the settings are wrong, or no node answers, this tells so and
 * ends the process. */
struct strongroom *command_client(struct command_context *ctx);
/* Free the last result, and return the place for the next. */
const struct strongroom_result **command_result(struct command_context *ctx);
/* Tell why the last result is a failure. Returns the exit code. */
int command_fail(const struct command_context *ctx);
/* The word @index, or no bytes if there are fewer. */
struct strongroom_bytes command_arg(const struct command_context *ctx, int index);
/* As sr_remote_call, but a failure is told, and ends the process. */
const void *command_call(struct command_context *ctx, const char *method, enum sr_remote_use use,
                         const ProtobufCMessage *request,
                         const ProtobufCMessageDescriptor *response_descriptor);
/* Wait until the client has work or @fd is readable, but at most @timeout_ms, and do that work.
 * Both may be -1. Returns whether @fd is readable. */
bool command_poll(struct command_context *ctx, int fd, int timeout_ms);

#endif
