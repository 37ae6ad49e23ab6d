/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs a disposable strongroomd as a child process on the loopback address, with new keys in a
 * temporary directory. The child is stopped and the directory is removed when this process exits,
 * even if it is killed.
 */
#ifndef SR_CLI_MAINTENANCE_DEV_NODE_H
#define SR_CLI_MAINTENANCE_DEV_NODE_H

#include <limits.h>
#include <sys/types.h>

#include "base/err.h"
#include "cli/policy/default_policy.h"
#include "client/lib/strongroom.h"

#define DEV_PATH_BYTES   (PATH_MAX + 80)
#define DEV_PORT_FREE    0
#define DEV_PORT_DEFAULT (-1) /* 2379, or a free port if that is in use */

enum { DEV_CLIENT, DEV_PEER, DEV_ADMIN, DEV_CONSOLE, DEV_PORT_COUNT };

struct dev_settings {
    int port;                     /* for clients */
    bool on_all_interfaces;       /* for clients; otherwise only on the loopback address */
    bool has_console;             /* on the loopback address */
    const char *dir;              /* to create; NULL: a new one under TMPDIR */
    struct default_policy policy; /* with users, authentication is enabled */
};

struct dev_node {
    const struct dev_settings *settings;
    char dir[PATH_MAX];
    char endpoint[32];
    char ca[DEV_PATH_BYTES]; /* these three are for the client root */
    char certificate[DEV_PATH_BYTES];
    char private_key[DEV_PATH_BYTES];
    int ports[DEV_PORT_COUNT];
    int reservations[DEV_PORT_COUNT]; /* sockets that reserve these ports */
    pid_t pid;                        /* 0: not running */
    pid_t sweeper;                    /* removes `dir` once no process has `in_use` open */
    int in_use;
};

/* Starts a node with @settings, which must outlive it, and does not wait for it. The process must
 * be single-threaded. Call dev_node_close even after a failure. SR_NOT_FOUND: no strongroomd.
 * SR_INVALID: settings->dir cannot be created. SR_NETWORK, SR_IO, SR_CRYPTO. */
int dev_node_open(struct dev_node *node, const struct dev_settings *settings, struct sr_err *err);
/* Writes a client certificate for @name to NAME.crt and NAME.key in the node's directory. Errors as
 * sr_certificate_make. */
int dev_node_certify(const struct dev_node *node, const char *name, struct sr_err *err);
/* Returns a new client with root's certificate, which the caller closes, or NULL on failure. */
struct strongroom *dev_node_connect(const struct dev_node *node);
/* Returns whether the node serves all calls. Each probe waits for at most a second. */
bool dev_node_is_ready(const struct dev_node *node);
/* Returns whether the node has exited. */
bool dev_node_has_exited(struct dev_node *node);
/* Kills the node, and waits until its directory is removed. */
void dev_node_close(struct dev_node *node);

#endif
