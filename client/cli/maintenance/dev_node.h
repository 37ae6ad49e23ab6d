/* SPDX-License-Identifier: Apache-2.0
 *
 * A throw-away node: strongroomd as a child of this process, on the loopback address, with new keys
 * in a temporary directory. Both go away when this process ends, however it ends.
 */
#ifndef SR_CLIENT_CLI_MAINTENANCE_DEV_NODE_H
#define SR_CLIENT_CLI_MAINTENANCE_DEV_NODE_H

#include <limits.h>
#include <sys/types.h>

#include "base/err.h"
#include "client/cli/cluster/record_policy.h"
#include "client/lib/strongroom.h"

#define DEV_PATH_BYTES   (PATH_MAX + 80)
#define DEV_PORT_FREE    0
#define DEV_PORT_DEFAULT (-1) /* 2379, or a free one if that is taken */

enum { DEV_CLIENT, DEV_PEER, DEV_ADMIN, DEV_PORT_COUNT };

struct dev_settings {
    int port; /* for clients */
    bool authenticates;
    struct record_policy policy;
};

struct dev_node {
    const struct dev_settings *settings;
    char dir[PATH_MAX];
    char endpoint[32];
    char ca[DEV_PATH_BYTES]; /* these three are for a client, whose name is root */
    char certificate[DEV_PATH_BYTES];
    char private_key[DEV_PATH_BYTES];
    int ports[DEV_PORT_COUNT];
    int reservations[DEV_PORT_COUNT]; /* sockets that keep others from getting these ports */
    pid_t pid;                        /* 0: it does not run */
    pid_t sweeper;                    /* removes `dir` when nobody has `in_use` open */
    int in_use;
};

/* Start a node with @settings, which must outlive it, and do not wait for it. The process must have
 * one thread. Call dev_node_close also after a failure. SR_NOT_FOUND: strongroomd. SR_NETWORK,
 * SR_IO, SR_CRYPTO. */
int dev_node_open(struct dev_node *node, const struct dev_settings *settings, struct sr_err *err);
/* Write a client certificate for @name to NAME.crt and NAME.key in the node's directory. Errors as
 * sr_certificate_make. */
int dev_node_certify(const struct dev_node *node, const char *name, struct sr_err *err);
/* A new client with the certificate of root, which the caller closes. NULL: it cannot be opened. */
struct strongroom *dev_node_connect(const struct dev_node *node);
/* Whether it serves all calls by now. This waits for a second at most. */
bool dev_node_is_ready(const struct dev_node *node);
/* Whether it has ended by itself. */
bool dev_node_has_exited(struct dev_node *node);
/* Kill it, and wait until it and its directory are gone. */
void dev_node_close(struct dev_node *node);

#endif
