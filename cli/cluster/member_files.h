/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes the directory of a node that joins a cluster, next to those of `strongroom cluster init`
 * (decision 0156). Until it has its token, it is named DIR/NAME.new.
 */
#ifndef SR_CLI_CLUSTER_MEMBER_FILES_H
#define SR_CLI_CLUSTER_MEMBER_FILES_H

#include <limits.h>

#include "cli/cluster/init_files.h"
#include "cli/core/command.h"
#include "cli/rpc/members.h"

/* Holds the strings that a request points to. */
struct member_files {
    const char *out;
    struct machine machine;
    char peer_address[300], client_url[300];
    char *client_urls[1];
    char ca[PATH_MAX];
    bool writes_request; /* instead of a certificate */
    struct name_rules rules;
    char staged[PATH_MAX]; /* empty: nothing was written */
};

/* The options that these functions read. */
extern const struct command_option member_files_options[];

/* Validates --out, which is all that member_files_retire needs. Opens the remote so that it trusts
 * only the CA there, which proves that the directory is this cluster's. Returns an exit code. */
int member_files_open_directory(struct member_files *files, struct command_context *ctx);
/* Does the same, validates the other options and the name, and sets the addresses of @request from
 * --host. Returns an exit code. */
int member_files_open(struct member_files *files, struct command_context *ctx,
                      Strongroom__V1__MemberAddRequest *request);
/* Writes everything but the token, and does not change the cluster. The node will join through
 * @members, except for @replaced, which may be NULL. SR_EXISTS: the name or address is in use.
 * SR_IO, SR_INVALID, or an error of sr_certificate_make. */
int member_files_stage(struct member_files *files, struct command_context *ctx,
                       const Strongroom__V1__MemberAddRequest *request, const Members *members,
                       const Member *replaced);
/* Renames the directory of the removed @member, if there is one, to DIR/NAME.removed-ID. SR_IO. */
int member_files_retire(const struct member_files *files, const Member *member, struct sr_err *err);
/* Adds @token, and gives the directory its name. SR_IO, SR_NO_SPACE. */
int member_files_commit(struct member_files *files, const char *token, struct sr_err *err);
/* Returns the commands that install the node, as a new JSON array. */
json_t *member_files_commands(const struct member_files *files);
/* Removes a directory that was not committed. */
void member_files_close(struct member_files *files);

#endif
