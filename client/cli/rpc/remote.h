/* SPDX-License-Identifier: Apache-2.0
 *
 * How commands find the cluster, and how those for operators call it: they try several endpoints
 * in turn, since it matters to them which node answers.
 */
#ifndef SR_CLIENT_CLI_RPC_REMOTE_H
#define SR_CLIENT_CLI_RPC_REMOTE_H

#include <protobuf-c/protobuf-c.h>

#include "base/alloc.h"
#include "base/err.h"
#include "client/cli/util/output.h"
#include "client/cli/util/settings.h"
#include "proto/api_error.h"

#define SR_ENDPOINTS_MAX 64

struct sr_remote {
    const char *command;     /* for messages: "strongroom status" */
    const char *profile;     /* as settings_complete takes it */
    const char *node_config; /* a path, in place of the current profile; or NULL */
    bool is_node_lost;       /* do not ask that node; guess the others if need be */
    bool endpoints_guessed;  /* then the caller must check which cluster answers */
    bool skip_login;         /* whatever the settings say: a login needs a majority */
    const char *settings[SETTING_COUNT];
    char *password; /* secret memory; NULL: nobody logs in */
    char *endpoints[SR_ENDPOINTS_MAX];
    size_t endpoint_count;
    unsigned timeout_ms;
    bool has_default_timeout;  /* no option, variable, or profile gave one */
    const char *last_endpoint; /* the endpoint that answered last */
    struct strongroom *client; /* of the endpoint client_url: a command that polls logs in once */
    char *client_url;
    enum strongroom_code code; /* of the last call */
    const char *hint;          /* NULL: that call has not failed */
    struct sr_arena arena;     /* holds the answers */
};

/* Validates the settings that came from options. Returns EXIT_DONE, or prints an error and returns
 * EXIT_USAGE. */
int sr_remote_check_options(struct sr_remote *remote, bool has_password);
/* Complete the settings, and get the password. EXIT_USAGE: something is missing, which is told on
 * standard error. */
int sr_remote_open(struct sr_remote *remote, const char *command);
/* Open @remote with the settings of @other, which is open, and without endpoints. */
void sr_remote_open_like(struct sr_remote *remote, const struct sr_remote *other);
/* Extends the default timeout of @remote, which is open, for a call in which the node may run its
 * encryption.master_key.command @count times. A timeout that the user gave stays as it is. */
void sr_remote_allow_key_source(struct sr_remote *remote, unsigned count);
void sr_remote_close(struct sr_remote *remote);
/* The settings as the library takes them, for a client without a thread. It points into @remote. */
struct strongroom_config sr_remote_config(const struct sr_remote *remote);
/* Replace the endpoints by @urls. */
void sr_remote_redirect(struct sr_remote *remote, char *const *urls, size_t count);

enum sr_remote_use {
    REMOTE_READ,        /* if there is no answer, or it is UNAVAILABLE, try the next endpoint */
    REMOTE_IDEMPOTENT,  /* the same, for a change that may happen twice */
    REMOTE_CHANGE,      /* try the next one only if the call certainly had no effect */
    REMOTE_ANY_CAPABLE, /* likewise, and after FAILED_PRECONDITION: it depends on the node */
};

/* Call "/strongroom.v1.Cluster/@method", or @method itself if it begins with '/', at the endpoints
 * in turn. A cluster that has just started, or is removing a member, may refuse: then try again
 * until the timeout. The answer lives in the remote's arena. NULL: @err says what failed, and
 * where. @ret_code, which may be NULL, is the server's code, or UNAVAILABLE. */
ProtobufCMessage *sr_remote_call(struct sr_remote *remote, const char *method,
                                 enum sr_remote_use use, const ProtobufCMessage *request,
                                 const ProtobufCMessageDescriptor *response_descriptor,
                                 enum sr_grpc_code *ret_code, struct sr_err *err);
/* Tell @err, and what to do after the last call. Returns the exit code. */
int sr_remote_fail(const struct sr_remote *remote, const struct sr_err *err);
/* What a person at the command line should do after @result. It is a constant. */
const char *sr_remote_hint(const struct strongroom_result *result);

#endif
