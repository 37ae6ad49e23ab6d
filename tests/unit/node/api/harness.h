/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the API services over a real store, with fake RPC and consensus layers. Calls are structs
 * that record their response. Proposals and reads wait in lists until the test completes them, and
 * mailbox messages are delivered when the test calls iterate().
 */
#ifndef SR_TESTS_UNIT_NODE_API_HARNESS_H
#define SR_TESTS_UNIT_NODE_API_HARNESS_H

#include "tests/unit/cmocka.h"

#include <string.h>

#include "base/alloc.h"
#include "node/api/api.h"
#include "proto/command.pb-c.h"
#include "proto/limits.h"
#include "proto/rpc.pb-c.h"
#include "storage/mvcc/lease/leases.h"
#include "tests/unit/clock.h"

#define CLUSTER_ID UINT64_C(0x1122334455667788)
#define MEMBER_ID  UINT64_C(0xfedcba9876543210)
#define TERM       7
#define TIMEOUT_MS 7000

struct test_call {
    struct sr_call call;
    bool responded;
    enum sr_grpc_code code;
    enum sr_api_outcome outcome; /* of an error */
    char text[600];
    struct sr_buf reply;
    size_t gathered;     /* as last reported by the service */
    struct sr_buf sent;  /* stream messages that the test has not read yet */
    bool is_not_reading; /* the client does not read: sr_call_send fails */
    bool is_full;        /* sr_call_send accepts a message, then reports that the stream is full */
    bool resumed;        /* sr_call_resume was called */
    uint8_t *message;
};

/* The state of the fake consensus, and the requests that it received. */
struct test_consensus {
    struct sr_consensus_info info;
    bool reject;
    bool lacks_memory;        /* for responses */
    bool reject_reads;        /* as if pending reads held too much memory */
    struct sr_msg *proposals; /* newest first */
    struct sr_msg *reads;
    size_t proposal_count;
    size_t read_count;
    uint64_t moved_to; /* the requested leadership transfer target */
    uint64_t probed;   /* the member probed at a new address, and the call that waits for it */
    uint64_t probed_as;
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    size_t progress_count;
    uint64_t progress_age_ms;
    unsigned feature_level;
    uint64_t now_ms; /* of the leader, for leases */
};
extern struct test_consensus consensus;

struct world {
    char dir[64];
    struct sr_keyring *keyring;
    struct sr_store *store;
    uint64_t index; /* of the last entry applied */
    struct sr_mailbox mailbox;
    atomic_uint wakes;
    struct sr_origins origins;
    uint64_t origin;
    struct sr_api_env env;
    struct sr_policy policy; /* of the environment */
    struct sr_watch_metrics watch_metrics;
    struct sr_api *api;
    struct sr_rpc_handler handler;
};

/* cmocka's setup and teardown; the state is a struct world. */
int world_open(void **state);
int world_close(void **state);
/* Like world_open, on a disk with less free space than the reserve. */
int world_open_without_space(void **state);
/* Like world_open, with read threads. */
int world_open_with_read_threads(void **state);

/* ---- Calls ---- */

/* Creates a call of @path with @request packed, without starting it. */
struct test_call *call_new(const char *path, const ProtobufCMessage *request);
struct test_call *call_new_raw(const char *path, const void *message, size_t size);
void call_make(struct world *world, struct test_call *test);
/* Sends another message on a stream started with call(). Returns whether it was accepted. */
bool call_send_message(struct world *world, struct test_call *test,
                       const ProtobufCMessage *message);
void call_half_close(struct world *world, struct test_call *test);
/* Returns the oldest unread message of the stream. The caller frees it. */
void *expect_message(struct test_call *test, const ProtobufCMessageDescriptor *descriptor);
void expect_no_message(const struct test_call *test);
/* Cancels the call as a disconnecting client would, and frees it. */
void call_cancel(struct world *world, struct test_call *test);
void call_free(struct test_call *test);

/* Creates and starts a call. */
struct test_call *call(struct world *world, const char *path, const ProtobufCMessage *request);
struct test_call *call_put(struct world *world, const char *key, const char *value);
struct test_call *call_range(struct world *world, const char *key, const char *end,
                             bool serializable);

/* Asserts that the call failed with this error, and frees it. */
void expect_error(struct test_call *test, enum sr_api_error error);
void expect_status(struct test_call *test, enum sr_grpc_code code, const char *text);
/* Asserts that the call is still open. */
void expect_open(const struct test_call *test);
/* Returns the unpacked response, to be released with protobuf_c_message_free_unpacked. Frees the
 * call. */
void *expect_reply(struct test_call *test, const ProtobufCMessageDescriptor *descriptor);

static inline ProtobufCBinaryData bytes(const char *text)
{
    union {
        const char *in;
        uint8_t *out; /* protobuf-c has no const */
    } cast = {.in = text};
    return (ProtobufCBinaryData){.len = strlen(text), .data = cast.out};
}

/* ---- Consensus and the loop ---- */

/* Advances the clock by @ms, and then ticks the loop. */
void advance(struct world *world, uint64_t ms);
/* Waits for a message from the password hashing thread, and delivers it. That thread works only
 * during this function and the next. */
void await_message(struct world *world);
/* Runs the loop until @test has its response, which depends on another thread. */
void await_response(struct world *world, const struct test_call *test);
/* Runs one loop iteration. Returns false if no mailbox message was pending. */
bool iterate(struct world *world);
/* Runs loop iterations until the mailbox stays empty. */
void iterate_until_idle(struct world *world);
/* Commits and applies all proposals in one batch, oldest first. The results go to the mailbox. */
void commit(struct world *world);
/* Completes all proposals, or all reads, with @error. Reads succeed if it is NONE. */
void reject_proposals(struct world *world, enum sr_api_error error);
void complete_reads(struct world *world, enum sr_api_error error);
/* Completes each read twice, as only a faulty member could. */
void complete_reads_twice(struct world *world);
/* Lets the node catch up before it rejects @test based on its membership. Returns @test. */
struct test_call *caught_up(struct world *world, struct test_call *test);
/* Removes and returns the oldest proposal, to be released with sr_proposal_free. */
struct sr_proposal *take_proposal(void);
/* Apply @change to the store, as if another node had proposed it. */
void apply_change(struct world *world, Strongroom__ClusterChange *change);
/* Puts a key, commits, runs the loop, and asserts success. */
void put(struct world *world, const char *key, const char *value);
/* Put @count keys "<prefix>00000".. in few batches. */
void put_many(struct world *world, const char *prefix, size_t count);

#endif
