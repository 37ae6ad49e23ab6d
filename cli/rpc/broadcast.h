/* SPDX-License-Identifier: Apache-2.0
 *
 * Calls one strongroom.v1.Node method on all members concurrently. It starts with the endpoints,
 * and each response lists more members. So a hung node delays no other, and a malicious node cannot
 * hide a member that another node reports.
 */
#ifndef SR_CLI_RPC_BROADCAST_H
#define SR_CLI_RPC_BROADCAST_H

#include <pthread.h>

#include "cli/rpc/remote.h"
#include "proto/node.pb-c.h"

#define BROADCAST_MAX 256

/* The call to one address. */
struct node_call {
    struct broadcast *broadcast;
    size_t number;                   /* the endpoints come first */
    bool reported_by[BROADCAST_MAX]; /* by number: the calls whose responses listed this address */
    char *url;
    uint64_t id;                      /* of its member; 0: not known */
    const char *name;                 /* of its member, or else the URL */
    const ProtobufCMessage *response; /* NULL: see err */
    struct sr_err err;
    bool is_duplicate; /* another call has the result for this member */
    bool is_ambiguous; /* responses disagree on its member, so it counts for none */
    struct sr_remote remote;
    pthread_t thread;
};

struct broadcast {
    struct sr_remote *remote; /* open; owned by the caller */
    enum sr_method_id method; /* its response has the fields header and members */
    const ProtobufCMessage *request;
    bool only_endpoints;
    /* Optional. Called on the call's thread after a response, which it may reset to NULL. */
    void (*on_response)(struct node_call *node_call);
    /* Initialize the rest with zeros. */
    struct node_call *calls[BROADCAST_MAX]; /* sorted by name afterward */
    size_t count;
    bool is_truncated;
};

/* Returns once all calls have finished or timed out. If there were too many addresses, prints an
 * error and returns EXIT_FAILED. */
int broadcast_call(struct broadcast *broadcast);
void broadcast_close(struct broadcast *broadcast);

#endif
