/* SPDX-License-Identifier: Apache-2.0
 *
 * Carries calls between simulated clients and the real services of node/api, in place of node/rpc.
 * Messages take time and keep their order within a call. Different calls overtake each other, as on
 * different connections, so a member can receive an abandoned call after its retry.
 */
#ifndef SR_TESTS_SIMULATION_RPC_H
#define SR_TESTS_SIMULATION_RPC_H

#include <protobuf-c/protobuf-c.h>

#include "base/list.h"
#include "node/rpc/call.h"

struct world;
struct member_loop;
struct rpc;

struct rpc_request {
    size_t member; /* its position in the world */
    const char *path;
    const ProtobufCMessage *message; /* packed at once */
    const ProtobufCMessageDescriptor *response;
    uint64_t timeout_ns; /* 0: no deadline */
    uint64_t request_id; /* 0: none */
    uint64_t op;      /* of the history, or 0; the audit log has it as the certificate's serial */
    uint64_t attempt; /* of that operation */
    size_t user_attempt; /* the position of a user's attempt (users.h) plus 1; 0: none */
    const char *actor;   /* the common name of the certificate; NULL: root */
    uint64_t token;      /* as users_token has it; 0: none */
    size_t window;       /* responses that may be in transit; 0: any number */
    uint64_t read_ns;    /* the client reads each response up to this much later */
    /* The response of a completed unary call, or one response of a stream. It is freed when
     * the callback returns. */
    void (*on_response)(struct world *world, void *arg, const void *response);
    /* The call has failed. Beside the member's errors: STOPPED if the member is down, DEADLINE, and
     * TIMED_OUT_CONNECTION if it died. @error is NONE if the member has ended a stream. */
    void (*on_error)(struct world *world, void *arg, enum sr_api_error error, const char *text);
    void *arg;
};

struct rpcs {
    struct sr_list list;
    uint64_t started;
    uint64_t delay_max_ns; /* of a message */
};

void rpcs_init(struct world *world);
void rpcs_close(struct world *world);
uint64_t rpcs_next(const struct world *world);
/* Deliver what is due. All callbacks of clients run here. */
void rpcs_step(struct world *world);
/* Breaks the connections of all clients. */
void rpcs_fail_all(struct world *world);

/* ---- Clients ---- */

/* Start a call. *@handle must be NULL. It names the call, and becomes NULL when the call ends. */
void rpc_start(struct world *world, struct rpc **handle, const struct rpc_request *request);
/* Send a further message on a stream. */
void rpc_send(struct rpc *rpc, const ProtobufCMessage *message);
/* Abandon the call, if there is one. No callback follows. The member learns of it later. */
void rpc_cancel(struct rpc **handle);
/* Whether @error only means that the cluster is unavailable, so that a retry may succeed. */
bool rpc_is_transient(enum sr_api_error error);
/* Whether a write that failed with @error may have taken effect, or still may. */
bool rpc_is_outcome_unknown(enum sr_api_error error);

/* ---- Client loops of members ---- */

/* Pass the messages that have arrived to the service. With @all, those in transit too. */
void rpcs_serve(struct member_loop *loop, bool all);
/* The process dies: cancel its calls in the service, and break their connections. */
void rpcs_disconnect(struct member_loop *loop);
/* The request behind @call, or NULL if the service made the call itself. */
const struct rpc_request *rpc_request_of(struct sr_call *call);

#endif
