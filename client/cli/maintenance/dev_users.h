/* SPDX-License-Identifier: Apache-2.0
 *
 * The users that `strongroom dev --user` creates. Each has a certificate and a role of its name.
 */
#ifndef SR_CLIENT_CLI_MAINTENANCE_DEV_USERS_H
#define SR_CLIENT_CLI_MAINTENANCE_DEV_USERS_H

#include "client/cli/maintenance/dev_node.h"

#define DEV_USERS_MAX 16

struct dev_users {
    struct dev_user {
        char name[64];
        const char *prefix; /* which it may read and write; borrowed from the command line */
    } items[DEV_USERS_MAX];
    size_t count;
};

/* Adds the user that @text, NAME=PREFIX, describes. Returns why it is invalid, or NULL. */
const char *dev_users_add(struct dev_users *users, const char *text);
/* Creates @users on @node, which must be ready, and writes NAME.crt and NAME.key to its directory.
 * SR_NETWORK: a call failed. Otherwise as sr_certificate_make. */
int dev_users_create(const struct dev_users *users, const struct dev_node *node,
                     struct sr_err *err);

#endif
