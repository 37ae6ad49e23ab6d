/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines commands and their options, and the context in which a command runs. Parsing, help, man
 * pages, and shell completion are all generated from these definitions (decision 0095).
 */
#ifndef SR_CLI_CORE_COMMAND_H
#define SR_CLI_CORE_COMMAND_H

#include <sys/types.h>

#include "cli/rpc/remote.h"
#include "node/config/config.h"

/* ---- Definitions ---- */

struct command_option {
    const char *syntax; /* "--force", or "--limit N" if it takes a value */
    const char *help;   /* NULL: hidden */
    const char *key;    /* the name under which its value is looked up, if not its own */
    bool is_required;
    bool is_duration; /* a number of seconds, optionally with the unit s, m, h, or d */
    int64_t min, max; /* if max is set, the value must be a number in this range */
    size_t max_count; /* if set, the option is a list; otherwise the last value wins */
};

#define COMMAND_OPTION_LISTS 7

struct command_context;

struct command {
    const char *name; /* all of its words: "lease grant" */
    /* The syntax of its arguments: "KEY [VALUE]", "[FILE]...", "data|backup". Optional ones come
     * last. */
    const char *args;
    int (*run)(struct command_context *ctx); /* returns the exit code; NULL for a group */
    const char *summary;                     /* NULL: hidden */
    /* One paragraph per line. An indented line is an example, and "TERM\tTEXT" is a list item. */
    const char *description;
    const struct command_option *options[COMMAND_OPTION_LISTS]; /* the first with a name wins */
};

/* clang-format off */
#define OPTION(syntax_, ...) {.syntax = syntax_, .help = __VA_ARGS__}
#define OPTIONS(...) (const struct command_option[]){__VA_ARGS__, {0}}
#define COMMAND(name_, args_, run_, summary_, description_, ...) \
    {name_, args_, run_, summary_, description_, {__VA_ARGS__}}
#define GROUP(name_, summary_, description_) {name_, "", NULL, summary_, description_, {NULL}}
/* clang-format on */

#define WAIT_TIMEOUT_OPTION(help)                                                                  \
    OPTION("--wait-timeout DURATION", help, .is_duration = true, .min = 1,                         \
           .max = COMMAND_SECONDS_MAX)
#define COMMAND_SECONDS_MAX 2000000 /* in milliseconds, this still fits in an int */
/* For a command that calls a cluster. */
#define REMOTE_OPTIONS connection_options, client_options

/* Option lists that several commands share. Every command also takes common_options. */
extern const struct command_option common_options[], connection_options[], client_options[],
    key_range_options[], request_id_options[], config_options[];

/* The commands of each source file, terminated by {0}. commands.c joins them into one table. */
extern const struct command kv_commands[], blob_commands[], history_commands[], txn_commands[],
    watch_commands[], lease_commands[], export_commands[], import_commands[], erase_commands[],
    policy_commands[], pending_commands[], user_commands[], role_commands[], auth_commands[],
    audit_commands[], report_commands[], keygen_commands[], rotation_commands[], cert_commands[],
    renew_commands[], status_commands[], member_commands[], wait_commands[], drain_commands[],
    init_commands[], secrets_commands[], reload_commands[], seal_commands[], switchover_commands[],
    promote_commands[], export_lost_commands[], recover_commands[], import_etcd_commands[],
    check_commands[], rebuild_commands[], permit_bootstrap_commands[], unseal_commands[],
    rotate_key_commands[], debug_commands[], backup_commands[], rehearsal_commands[],
    takeover_commands[], takeover_finish_commands[], verify_commands[], restore_test_commands[],
    restore_commands[], profile_commands[], proxy_commands[], dev_commands[], completion_commands[],
    manual_commands[], dictionary_commands[], find_commands[], index_commands[], hold_commands[],
    default_policy_commands[], access_commands[], access_merge_commands[], emergency_commands[],
    identity_commands[], revert_commands[], retention_commands[], changes_commands[],
    login_commands[], check_target_commands[];

/* ---- Running a command ---- */

struct given_option {
    const char *name; /* "--limit" */
    char *value;      /* NULL: none was given */
    int64_t number;   /* the value of a numeric option */
};

struct command_context {
    const struct command *definition;
    char command[48]; /* for messages: "strongroom lease grant" */
    char **args;      /* the positional arguments, terminated by NULL */
    int arg_count;
    bool has_separator; /* "--" was given */
    struct given_option *given;
    size_t given_count;

    /* Set from the options. */
    struct sr_remote remote;
    struct strongroom_options options;
    struct strongroom_request_id request_id;
    const char *file;
    int64_t wait_seconds; /* 0: not given */

    /* Released by command_close. */
    struct sr_config *config;
    struct strongroom *client;
    struct strongroom_stream *stream;
    const struct strongroom_result *result; /* of the last call */
    struct sr_err err;
};

/* The umask at startup, for child processes. This process creates files for their owner only. */
extern mode_t callers_umask;

/* These look up an option by its name, such as "--limit". The parser has already validated it. */
bool option_is_set(const struct command_context *ctx, const char *name);
/* Returns the last value, or @fallback. */
const char *option_text(const struct command_context *ctx, const char *name, const char *fallback);
int64_t option_number(const struct command_context *ctx, const char *name, int64_t fallback);
/* Returns the value at @index of a list option, or NULL after the last. */
char *option_at(const struct command_context *ctx, const char *name, size_t index);
/* Returns the name of the first given option that is in the list @options, or NULL. */
const char *option_given_of(const struct command_context *ctx,
                            const struct command_option *options);
/* Returns the argument at @index, or no bytes if there are fewer. */
struct strongroom_bytes command_arg(const struct command_context *ctx, int index);

/* Applies the shared options to @ctx. Returns EXIT_DONE, or prints an error and returns EXIT_USAGE.
 */
int command_prepare(struct command_context *ctx);
void command_close(struct command_context *ctx);

/* Prints a usage error, and returns EXIT_USAGE. */
#define command_usage(ctx, ...) output_failure((ctx)->command, EXIT_USAGE, NULL, __VA_ARGS__)

/* These four print an error and exit the process if they fail. */

/* Returns the configuration that --config names. */
struct sr_config *command_config(struct command_context *ctx);
/* Returns the remote, which is opened on first use. */
struct sr_remote *command_remote(struct command_context *ctx);
/* Returns the library client, which has no thread of its own and connects on first use. */
struct strongroom *command_client(struct command_context *ctx);
/* Calls @method as sr_remote_call does, and returns the response. */
const void *command_call(struct command_context *ctx, enum sr_method_id method,
                         enum sr_remote_use use, const ProtobufCMessage *request);

/* Fails unless the cluster has the feature level @level, which @option needs. A node of an earlier
 * release would ignore the fields that it does not know. Returns an exit code. */
int command_require_level(struct command_context *ctx, unsigned level, const char *option);

/* Frees the last result, and returns the location for the next. */
const struct strongroom_result **command_result(struct command_context *ctx);
/* Prints the error of the last result, and returns the exit code. */
int command_fail(const struct command_context *ctx);
/* Waits up to @timeout_ms until the client has work or @fd is readable, and then does the client's
 * work. Both may be -1. Returns whether @fd is readable. */
bool command_poll(struct command_context *ctx, int fd, int timeout_ms);

#endif
