/* SPDX-License-Identifier: Apache-2.0
 *
 * Resolves how to reach the cluster, and makes the calls of administrative commands. These try the
 * endpoints in order, because it matters which node responds.
 */
#ifndef SR_CLI_RPC_REMOTE_H
#define SR_CLI_RPC_REMOTE_H

#include <protobuf-c/protobuf-c.h>

#include "base/alloc.h"
#include "base/err.h"
#include "cli/util/output.h"
#include "cli/util/settings.h"
#include "proto/api_error.h"
#include "proto/methods.h"

#define SR_ENDPOINTS_MAX 64

struct sr_remote {
    const char *command;     /* for messages: "strongroom status" */
    const char *profile;     /* as settings_complete takes it */
    const char *node_config; /* a path that replaces the current profile, or NULL */
    bool is_node_lost;       /* skip that node, and guess the others if necessary */
    bool endpoints_guessed;  /* the caller must then check which cluster responds */
    bool skip_login;         /* use only the certificate, as a login needs a quorum */
    const char *settings[SETTING_COUNT];
    struct strongroom_caller caller;
    const char *end_user_token_file; /* or NULL */
    const char *login;               /* the profile whose stored login is used, or NULL */
    char *password;                  /* secret memory; NULL without a login */
    char *endpoints[SR_ENDPOINTS_MAX];
    size_t endpoint_count;
    unsigned timeout_ms;
    bool has_default_timeout;  /* no option, variable, or profile gave one */
    const char *last_endpoint; /* the endpoint that was called last */
    struct strongroom *client; /* for client_url; reused, so that polling logs in only once */
    char *client_url;
    enum strongroom_code code;               /* of the last call */
    const char *hint;                        /* NULL: the last call succeeded */
    const struct strongroom_result *failure; /* at its last endpoint; owned, or NULL */
    struct sr_arena arena;                   /* holds the responses */
};

/* Validates the settings that came from options. Returns EXIT_DONE, or prints an error and returns
 * EXIT_USAGE. */
int sr_remote_check_options(struct sr_remote *remote, bool has_password);
/* Completes the settings, and reads the password. Returns EXIT_DONE, or prints an error and returns
 * EXIT_USAGE. */
int sr_remote_open(struct sr_remote *remote, const char *command);
/* Opens @remote with the settings of the open remote @other, but without endpoints. */
void sr_remote_open_like(struct sr_remote *remote, const struct sr_remote *other);
/* Extends the default timeout of @remote, which is open, for a call in which the node may run its
 * encryption.master_key.command @count times. A timeout that the user gave stays as it is. */
void sr_remote_allow_key_source(struct sr_remote *remote, unsigned count);
/* Makes the next call of @remote, which has a user, log in with @password. */
void sr_remote_set_password(struct sr_remote *remote, const char *password);
void sr_remote_close(struct sr_remote *remote);
/* Returns the library's configuration for a client without a thread. It points into @remote. */
struct strongroom_config sr_remote_config(const struct sr_remote *remote);
/* Replaces the endpoints with @urls. */
void sr_remote_redirect(struct sr_remote *remote, char *const *urls, size_t count);

enum sr_remote_use {
    REMOTE_READ,        /* try the next endpoint after no response or UNAVAILABLE */
    REMOTE_IDEMPOTENT,  /* the same, for a change that is safe to repeat */
    REMOTE_CHANGE,      /* try the next one only if the call certainly had no effect */
    REMOTE_ANY_CAPABLE, /* the same, and also after FAILED_PRECONDITION */
};

/* Calls @method at each endpoint in order. @request must have the type that proto/methods.h
 * declares, and so does the response. A NULL @request has the default value in every field.
 *
 * If only standbys respond to an administrative change, the voters become the endpoints.
 * Retries until the timeout while the cluster is starting or removing a member. Returns the
 * response, in the remote's arena, or NULL with @err set. @ret_code, which may be NULL, receives
 * the server's code, or UNAVAILABLE. */
ProtobufCMessage *sr_remote_call(struct sr_remote *remote, enum sr_method_id method,
                                 enum sr_remote_use use, const ProtobufCMessage *request,
                                 enum sr_grpc_code *ret_code, struct sr_err *err);
/* Returns the error with which the server has rejected the last call, or SR_API_NONE. */
enum sr_api_error sr_remote_error(const struct sr_remote *remote);
/* Prints @err with the hint for the last call. Returns the exit code. */
int sr_remote_fail(const struct sr_remote *remote, const struct sr_err *err);

#endif
