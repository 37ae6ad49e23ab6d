/* SPDX-License-Identifier: Apache-2.0
 *
 * Makes one call of strongroom.v1.Node at every member, all at once. It begins with the endpoints,
 * and each answer names the members. So a node that hangs delays no other, and one that lies hides
 * none that another knows of.
 */
#ifndef SR_CLIENT_CLI_RPC_BROADCAST_H
#define SR_CLIENT_CLI_RPC_BROADCAST_H

#include <pthread.h>

#include "client/cli/rpc/remote.h"
#include "proto/node.pb-c.h"

#define BROADCAST_MAX 256

/* One address. */
struct node_call {
    struct broadcast *broadcast;
    size_t number;                   /* the endpoints come first */
    bool reported_by[BROADCAST_MAX]; /* by number: whose answers have named this address */
    char *url;
    uint64_t id;                      /* of its member; 0: not known */
    const char *name;                 /* likewise, or else the URL */
    const ProtobufCMessage *response; /* NULL: err says why */
    struct sr_err err;
    bool is_duplicate; /* another visit tells what became of its member */
    bool is_ambiguous; /* answers differ on whose it is: then it speaks for no member */
    struct sr_remote remote;
    pthread_t thread;
};

struct broadcast {
    struct sr_remote *remote; /* with its command set */
    const char *method;
    const ProtobufCMessage *request;
    const ProtobufCMessageDescriptor *response; /* has the fields header and members */
    bool only_endpoints;
    /* Called on the thread of a visit after its answer. It may take the answer back. Or NULL. */
    void (*on_response)(struct node_call *node_call);
    /* The rest begins as zeros. */
    struct node_call *calls[BROADCAST_MAX]; /* by name, in the end */
    size_t count;
    bool is_truncated;
};

/* Returns when all have answered, or their time is over. EXIT_FAILED, which is told: there were too
 * many addresses. */
int broadcast_call(struct broadcast *broadcast);
void broadcast_close(struct broadcast *broadcast);

#endif
