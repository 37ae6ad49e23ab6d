/* SPDX-License-Identifier: Apache-2.0
 *
 * A call as two queues of messages. rpc.c has the client's side, and rpc_service.c the member's.
 */
#ifndef SR_TESTS_SIMULATION_RPC_INTERNAL_H
#define SR_TESTS_SIMULATION_RPC_INTERNAL_H

#include "base/alloc.h"
#include "tests/simulation/world.h"

enum message_kind {
    MESSAGE_DATA,
    MESSAGE_LAST, /* the response of a unary call */
    MESSAGE_ERROR /* to the client: its text. To the member: the call is canceled */
};

struct message {
    struct sr_list link;
    enum message_kind kind;
    uint64_t at_ns; /* WORLD_NEVER: it has arrived, and waits for the loop */
    size_t size;
    uint8_t data[];
};

struct queue {
    struct sr_list messages;
    size_t count;
    uint64_t last_ns;
};

struct rpc {
    struct sr_call call;
    struct sr_list link;
    struct world *world;
    struct rpc_request request;
    struct rpc **handle;      /* NULL: the client is done */
    struct member_loop *loop; /* NULL: the service is done */
    struct queue in;
    struct queue out;
    struct message *first; /* NULL: the service does not know the call yet */
    uint64_t number;
    uint64_t deadline_ns;
    uint64_t next_ns;
    bool is_blocked; /* the service has rejected a message, and has not resumed the call */
    uint8_t client[1 + sizeof(uint64_t)];
    char token[USERS_TOKEN_BYTES];
};

static inline struct message *queue_head(const struct queue *queue)
{
    return queue->count == 0 ? NULL : sr_container(queue->messages.next, struct message, link);
}

static inline struct message *queue_pop(struct queue *queue)
{
    struct message *message = queue_head(queue);
    sr_list_remove(&message->link);
    queue->count--;
    return message;
}

static inline void queue_clear(struct queue *queue)
{
    while (queue->count > 0) {
        sr_free(queue_pop(queue));
    }
}

/* Append a message, and return where the caller puts its @size bytes. A zero follows them. */
uint8_t *queue_push(struct rpc *rpc, struct queue *queue, enum message_kind kind, size_t size);
/* End the call on the member's side. */
void rpc_respond_error(struct rpc *rpc, enum sr_api_error error, const char *text);

extern const struct sr_call_operations rpc_operations;

#endif
