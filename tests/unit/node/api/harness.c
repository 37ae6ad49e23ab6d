/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements the API test harness: fake calls, fake consensus, and the event loop.
 */
#include "tests/unit/node/api/harness.h"

#include <argon2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "proto/batch.h"
#include "proto/level.h"
#include "storage/state/state.h"
#include "tests/unit/environment.h"

struct test_consensus consensus;

/* ---- Fake call operations and consensus functions ---- */

static void respond(struct sr_call *call, enum sr_grpc_code code, const char *text)
{
    struct test_call *test = sr_container(call, struct test_call, call);
    assert_false(test->responded);
    assert_null(call->state); /* the service keeps no state for it */
    assert_null(call->stream);
    test->responded = true;
    test->code = code;
    snprintf(test->text, sizeof(test->text), "%s", text);
}

static void reply(struct sr_call *call, struct sr_buf *message)
{
    respond(call, SR_GRPC_OK, "");
    sr_buf_append(&sr_container(call, struct test_call, call)->reply, message->data, message->size);
}

static bool read_large(struct sr_call *call)
{
    (void)call;
    return !consensus.reject_reads;
}

static bool gather(struct sr_call *call, size_t size)
{
    sr_container(call, struct test_call, call)->gathered = size;
    return size == 0 || !consensus.lacks_memory;
}

static void reject(struct sr_call *call, const struct sr_failure *failure)
{
    assert_int_not_equal(failure->code, SR_GRPC_OK);
    sr_container(call, struct test_call, call)->outcome = failure->outcome;
    respond(call, failure->code, failure->text);
}

/* Records a message as its size and its bytes. */
static bool send_message(struct sr_call *call, struct sr_buf *message)
{
    struct test_call *test = sr_container(call, struct test_call, call);
    assert_false(test->responded);
    if (test->is_not_reading) {
        return false;
    }
    sr_buf_append_u32(&test->sent, (uint32_t)message->size);
    sr_buf_append(&test->sent, message->data, message->size);
    sr_buf_clear(message);
    return true;
}

static bool has_space(struct sr_call *call)
{
    const struct test_call *test = sr_container(call, struct test_call, call);
    return !test->is_not_reading && !test->is_full;
}

static void end(struct sr_call *call)
{
    respond(call, SR_GRPC_OK, "");
}

static void resume(struct sr_call *call)
{
    sr_container(call, struct test_call, call)->resumed = true;
}

static const struct sr_call_operations operations = {.reply = reply,
                                                     .reject = reject,
                                                     .read = read_large,
                                                     .reserve = gather,
                                                     .send = send_message,
                                                     .end = end,
                                                     .resume = resume,
                                                     .has_space = has_space};

bool sr_consensus_propose(struct sr_consensus *consensus_unused, struct sr_proposal *proposal)
{
    (void)consensus_unused;
    if (consensus.reject) {
        return false;
    }
    proposal->msg.next = consensus.proposals;
    consensus.proposals = &proposal->msg;
    consensus.proposal_count++;
    return true;
}

bool sr_consensus_read(struct sr_consensus *consensus_unused, struct sr_read *read)
{
    (void)consensus_unused;
    if (consensus.reject) {
        return false;
    }
    read->msg.next = consensus.reads;
    consensus.reads = &read->msg;
    consensus.read_count++;
    return true;
}

/* Tests flush the store themselves. */
void sr_consensus_flush(struct sr_consensus *consensus_unused, uint64_t index)
{
    (void)consensus_unused;
    (void)index;
}

void sr_consensus_move_leader(struct sr_consensus *consensus_unused, uint64_t member)
{
    (void)consensus_unused;
    consensus.moved_to = member;
}

bool sr_probes_start(struct sr_probes *probes, uint64_t origin, uint64_t sequence, uint64_t member,
                     const char *name, const char *address, const char *old_address)
{
    (void)old_address;
    (void)probes;
    (void)origin;
    assert_string_equal(name, "a");
    assert_string_equal(address, "new.example:2380");
    consensus.probed = member;
    consensus.probed_as = sequence;
    return true;
}

void sr_consensus_info(const struct sr_consensus *consensus_unused,
                       struct sr_consensus_info *ret_info)
{
    (void)consensus_unused;
    *ret_info = consensus.info;
}

static size_t progress(void *arg, struct sr_member_progress out[SR_MEMBERS_MAX],
                       uint64_t *ret_age_ms)
{
    (void)arg;
    memcpy(out, consensus.progress, sizeof(consensus.progress));
    *ret_age_ms = consensus.progress_age_ms;
    return consensus.progress_count;
}

static unsigned feature_level(void *arg)
{
    (void)arg;
    return consensus.feature_level;
}

/* ---- Fixture ---- */

static void on_wake(void *arg)
{
    atomic_fetch_add(&((struct world *)arg)->wakes, 1); /* other threads do, too */
}

static const char *const client_urls[] = {"https://127.0.0.1:2379", "https://a.example:2379"};
static const struct sr_initial_member members[] = {
    {.id = 5,
     .name = "a",
     .zone = "z1",
     .peer_url = "https://127.0.0.1:2380",
     .client_urls = client_urls,
     .client_url_count = 2},
    {.id = MEMBER_ID,
     .name = "b",
     .zone = "z2",
     .peer_url = "https://127.0.0.1:2390",
     .client_urls = client_urls,
     .client_url_count = 1},
};

static void open_store(struct world *world, uint64_t disk_reserve_bytes)
{
    struct sr_err err = {0};
    uint8_t master_key[SR_KEY_BYTES] = {1, 2, 3};
    char path[80];
    snprintf(path, sizeof(path), "%s/keyring", world->dir);
    assert_int_equal(sr_keyring_create(path, master_key, CLUSTER_ID, MEMBER_ID, &err), SR_OK);
    assert_int_equal(
        sr_keyring_open(path, master_key, CLUSTER_ID, MEMBER_ID, &world->keyring, &err), SR_OK);
    struct sr_store_options options = {.dir = world->dir,
                                       .keyring = world->keyring,
                                       .cluster_id = CLUSTER_ID,
                                       .member_id = MEMBER_ID,
                                       .feature_level = 9, /* tests use members of several levels */
                                       .map_bytes = (size_t)1 << 30,
                                       .disk_reserve_bytes = disk_reserve_bytes};
    int status = sr_store_open(&options, &world->store, &err);
    assert_string_equal(err.text, "");
    assert_int_equal(status, SR_OK);
}

/* Passwords are hashed only while the test waits. Otherwise a result could arrive at any step. */
static atomic_bool may_hash;

/* Checks that the cost is at least OWASP's minimum, but hashes at the lowest cost. Verification
 * takes the cost from the hash, so it is fast too. */
/* NOLINTBEGIN(bugprone-reserved-identifier) */
__typeof__(argon2id_hash_encoded) __real_argon2id_hash_encoded, __wrap_argon2id_hash_encoded;
int __wrap_argon2id_hash_encoded(uint32_t passes, uint32_t kib, uint32_t lanes,
                                 const void *password, size_t size, const void *salt,
                                 size_t salt_size, size_t hash_size, char *out, size_t out_size)
{
    assert_true(passes >= 2 && kib >= 19 * 1024);
    WAIT_UNTIL(may_hash);
    return __real_argon2id_hash_encoded(1, ARGON2_MIN_MEMORY * lanes, lanes, password, size, salt,
                                        salt_size, hash_size, out, out_size);
}

__typeof__(argon2id_verify) __real_argon2id_verify, __wrap_argon2id_verify;
int __wrap_argon2id_verify(const char *hash, const void *password, size_t size)
{
    WAIT_UNTIL(may_hash);
    return __real_argon2id_verify(hash, password, size);
}
/* NOLINTEND(bugprone-reserved-identifier) */

static int open_world(void **state, uint64_t disk_reserve_bytes, bool has_read_threads)
{
    struct world *world = sr_zalloc(sizeof(*world));
    test_clock_reset();
    test_directory_create(world->dir);
    open_store(world, disk_reserve_bytes);
    consensus = (struct test_consensus){.feature_level = SR_FEATURE_LEVEL,
                                        .info = {.term = TERM,
                                                 .leader = 5,
                                                 .role = SR_ROLE_VOTER,
                                                 .last_index = 9,
                                                 .commit_index = 9,
                                                 .applied_index = 9}};
    sr_mailbox_init(&world->mailbox, on_wake, world);
    world->origin = sr_origins_add(&world->origins, &world->mailbox);
    world->env = (struct sr_api_env){.cluster_id = CLUSTER_ID,
                                     .member_id = MEMBER_ID,
                                     .members = members,
                                     .member_count = 2,
                                     .store = world->store,
                                     .request_timeout_ms = TIMEOUT_MS,
                                     .has_read_threads = has_read_threads,
                                     .watch_metrics = &world->watch_metrics,
                                     .watch_progress_interval_ms = 10 * 60 * 1000,
                                     .progress = progress,
                                     .feature_level = feature_level,
                                     .passwords = sr_passwords_new(&world->origins),
                                     .policy = &world->policy};
    world->policy =
        (struct sr_policy){.cluster.zone_failure_tolerance = 1,
                           .auth = {.token_idle_timeout_ms = 900000, .token_max_age_ms = 86400000}};
    world->api = sr_api_new(&world->env, world->origin, &world->mailbox);
    world->handler = sr_api_handler(world->api);
    *state = world;
    return 0;
}

int world_open(void **state)
{
    return open_world(state, 0, false);
}

int world_open_with_read_threads(void **state)
{
    return open_world(state, 0, true);
}

int world_open_without_space(void **state)
{
    return open_world(state, UINT64_MAX / 2, false);
}

/* Reverses the list to oldest first. Removing the oldest one by one would be slow. */
static struct sr_msg *take_all(struct sr_msg **list)
{
    struct sr_msg *oldest_first = NULL;
    while (*list != NULL) {
        struct sr_msg *msg = *list;
        *list = msg->next;
        msg->next = oldest_first;
        oldest_first = msg;
    }
    return oldest_first;
}

static void free_requests(void)
{
    struct sr_msg *list = take_all(&consensus.proposals);
    while (list != NULL) {
        struct sr_proposal *proposal = sr_container(list, struct sr_proposal, msg);
        list = list->next;
        sr_proposal_free(proposal);
    }
    while (consensus.reads != NULL) {
        struct sr_read *read = sr_container(consensus.reads, struct sr_read, msg);
        consensus.reads = consensus.reads->next;
        sr_read_free(read);
    }
}

int world_close(void **state)
{
    struct world *world = *state;
    may_hash = true;
    sr_passwords_free(world->env.passwords);
    may_hash = false;
    sr_api_stop(world->api);
    iterate_until_idle(world); /* as in node/rpc, the remaining messages are delivered */
    sr_api_free(world->api);
    sr_mailbox_close(&world->mailbox);
    free_requests();
    sr_store_close(world->store);
    sr_keyring_close(world->keyring);
    test_directory_remove(world->dir);
    sr_free(world);
    return 0;
}

/* ---- Calls ---- */

struct test_call *call_new_raw(const char *path, const void *message, size_t size)
{
    struct test_call *test = sr_zalloc(sizeof(*test));
    test->message = sr_memdup(message, size);
    test->call = (struct sr_call){.operations = &operations,
                                  .path = path,
                                  .message = {.data = test->message, .size = size},
                                  .actor = "tester",
                                  .token = "",
                                  .started_ns = sr_clock_monotonic_ns(),
                                  .deadline_ns = UINT64_MAX};
    return test;
}

struct test_call *call_new(const char *path, const ProtobufCMessage *request)
{
    size_t size = protobuf_c_message_get_packed_size(request);
    uint8_t *packed = sr_alloc(size + 1);
    protobuf_c_message_pack(request, packed);
    struct test_call *test = call_new_raw(path, packed, size);
    sr_free(packed);
    return test;
}

void call_make(struct world *world, struct test_call *test)
{
    world->handler.on_call(world->handler.arg, &test->call);
}

void call_free(struct test_call *test)
{
    sr_buf_close(&test->reply);
    sr_buf_close(&test->sent);
    sr_free(test->message);
    sr_free(test);
}

bool call_send_message(struct world *world, struct test_call *test, const ProtobufCMessage *message)
{
    size_t size = protobuf_c_message_get_packed_size(message);
    uint8_t *packed = sr_alloc(size + 1);
    protobuf_c_message_pack(message, packed);
    test->call.message = (struct sr_bytes){packed, size};
    bool taken = world->handler.on_message(world->handler.arg, &test->call);
    test->call.message = (struct sr_bytes){0};
    sr_free(packed);
    return taken;
}

void call_half_close(struct world *world, struct test_call *test)
{
    world->handler.on_half_close(world->handler.arg, &test->call);
}

void *expect_message(struct test_call *test, const ProtobufCMessageDescriptor *descriptor)
{
    assert_true(test->sent.size >= 4);
    size_t size = sr_get_u32(test->sent.data);
    ProtobufCMessage *message =
        protobuf_c_message_unpack(descriptor, NULL, size, test->sent.data + 4);
    assert_non_null(message);
    sr_buf_consume(&test->sent, 4 + size);
    return message;
}

void expect_no_message(const struct test_call *test)
{
    assert_int_equal(test->sent.size, 0);
}

void call_cancel(struct world *world, struct test_call *test)
{
    assert_false(test->responded);
    world->handler.on_cancel(world->handler.arg, &test->call);
    assert_false(test->responded);
    call_free(test);
}

struct test_call *call(struct world *world, const char *path, const ProtobufCMessage *request)
{
    struct test_call *test = call_new(path, request);
    call_make(world, test);
    return test;
}

struct test_call *call_put(struct world *world, const char *key, const char *value)
{
    Etcdserverpb__PutRequest request = ETCDSERVERPB__PUT_REQUEST__INIT;
    request.key = bytes(key);
    request.value = bytes(value);
    return call(world, "/etcdserverpb.KV/Put", &request.base);
}

struct test_call *call_range(struct world *world, const char *key, const char *end,
                             bool serializable)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = bytes(key);
    request.range_end = bytes(end);
    request.serializable = serializable;
    return call(world, "/etcdserverpb.KV/Range", &request.base);
}

void expect_status(struct test_call *test, enum sr_grpc_code code, const char *text)
{
    assert_true(test->responded);
    assert_string_equal(test->text, text);
    assert_int_equal(test->code, code);
    call_free(test);
}

void expect_error(struct test_call *test, enum sr_api_error error)
{
    expect_status(test, sr_api_error_code(error), sr_api_error_text(error));
}

void expect_open(const struct test_call *test)
{
    assert_string_equal(test->text, "");
    assert_false(test->responded);
}

void *expect_reply(struct test_call *test, const ProtobufCMessageDescriptor *descriptor)
{
    assert_true(test->responded);
    assert_string_equal(test->text, "");
    assert_int_equal(test->code, SR_GRPC_OK);
    ProtobufCMessage *message =
        protobuf_c_message_unpack(descriptor, NULL, test->reply.size, test->reply.data);
    assert_non_null(message);
    call_free(test);
    return message;
}

/* ---- Consensus and the loop ---- */

void advance(struct world *world, uint64_t ms)
{
    test_clock_advance(ms);
    world->handler.on_tick(world->handler.arg, sr_clock_monotonic_ns());
}

void await_message(struct world *world)
{
    may_hash = true;
    WAIT_UNTIL(iterate(world)); /* a counted message may not be in the mailbox yet */
    may_hash = false;
    iterate_until_idle(world);
}

static bool has_responded(struct world *world, const struct test_call *test)
{
    world->handler.on_wake(world->handler.arg);
    iterate_until_idle(world);
    return test->responded;
}

void await_response(struct world *world, const struct test_call *test)
{
    may_hash = true;
    WAIT_UNTIL(has_responded(world, test));
    may_hash = false;
}

bool iterate(struct world *world)
{
    struct sr_msg *msg = sr_mailbox_take(&world->mailbox);
    if (msg == NULL) {
        return false;
    }
    world->handler.on_msg(world->handler.arg, msg);
    return true;
}

void iterate_until_idle(struct world *world)
{
    while (iterate(world)) {
    }
}

static struct sr_msg *pop_oldest(struct sr_msg **list)
{
    assert_non_null(*list);
    while ((*list)->next != NULL) {
        list = &(*list)->next;
    }
    struct sr_msg *oldest = *list;
    *list = NULL;
    return oldest;
}

struct sr_proposal *take_proposal(void)
{
    return sr_container(pop_oldest(&consensus.proposals), struct sr_proposal, msg);
}

static bool wanted(void *arg, uint64_t origin)
{
    return origin == ((struct world *)arg)->origin;
}

static void deliver(void *arg, struct sr_outcome *outcome)
{
    struct world *world = arg;
    struct sr_result *msg = sr_zalloc(sizeof(*msg));
    msg->sequence = outcome->sequence;
    msg->error = outcome->error;
    msg->revision = outcome->revision;
    msg->term = outcome->term;
    msg->body = outcome->body;
    outcome->body = (struct sr_buf){0};
    sr_mailbox_post(&world->mailbox, &msg->msg);
}

void commit(struct world *world)
{
    struct sr_buf batch = {0};
    sr_batch_begin(&batch, TERM, 0);
    struct sr_msg *list = take_all(&consensus.proposals);
    while (list != NULL) {
        struct sr_proposal *proposal = sr_container(list, struct sr_proposal, msg);
        list = list->next;
        sr_batch_add(&batch, proposal->command.data, proposal->command.size);
        sr_proposal_free(proposal);
    }
    struct sr_outcome_sink sink = {.wanted = wanted, .deliver = deliver, .arg = world};
    struct sr_err err = {0};
    int status = sr_store_apply(world->store, ++world->index, batch.data, batch.size, &sink, &err);
    assert_string_equal(err.text, "");
    assert_int_equal(status, SR_OK);
    sr_store_notify(world->store);
    sr_buf_close(&batch);
}

void apply_change(struct world *world, Strongroom__ClusterChange *change)
{
    Strongroom__Command command = STRONGROOM__COMMAND__INIT;
    struct sr_buf batch = {0};
    struct sr_buf packed = {0};
    struct sr_err err = {0};
    command.operation_case = STRONGROOM__COMMAND__OPERATION_CLUSTER;
    command.cluster = change;
    size_t size = strongroom__command__get_packed_size(&command);
    strongroom__command__pack(&command, sr_buf_extend(&packed, size));
    sr_batch_begin(&batch, TERM, 0);
    sr_batch_add(&batch, packed.data, packed.size);
    assert_int_equal(
        sr_store_apply(world->store, ++world->index, batch.data, batch.size, NULL, &err), SR_OK);
    sr_buf_close(&batch);
    sr_buf_close(&packed);
}

void reject_proposals(struct world *world, enum sr_api_error error)
{
    struct sr_msg *list = take_all(&consensus.proposals);
    while (list != NULL) {
        struct sr_proposal *proposal = sr_container(list, struct sr_proposal, msg);
        list = list->next;
        sr_origins_post_result(&world->origins, proposal->origin, proposal->sequence, error, 0);
        sr_proposal_free(proposal);
    }
}

static void complete_all_reads(struct world *world, enum sr_api_error error, int times)
{
    struct sr_msg *list = take_all(&consensus.reads);
    while (list != NULL) {
        struct sr_read *read = sr_container(list, struct sr_read, msg);
        list = list->next;
        for (int i = 1; i < times; i++) {
            sr_origins_post_result(&world->origins, read->origin, read->sequence, error,
                                   world->index);
        }
        for (size_t i = 0; i < read->lease_count; i++) {
            read->leases[i].left_ms =
                read->renews
                    ? sr_lease_renew(world->store, read->leases[i].id, consensus.now_ms)
                    : sr_lease_remaining_ms(world->store, read->leases[i].id, consensus.now_ms);
        }
        read->index = world->index;
        sr_origins_complete_read(&world->origins, read, error);
    }
}

void complete_reads(struct world *world, enum sr_api_error error)
{
    complete_all_reads(world, error, 1);
}

void complete_reads_twice(struct world *world)
{
    complete_all_reads(world, SR_API_NONE, 2);
}

struct test_call *caught_up(struct world *world, struct test_call *test)
{
    expect_open(test);
    complete_reads(world, SR_API_NONE);
    iterate_until_idle(world);
    return test;
}

void put(struct world *world, const char *key, const char *value)
{
    struct test_call *test = call_put(world, key, value);
    commit(world);
    iterate_until_idle(world);
    protobuf_c_message_free_unpacked(expect_reply(test, &etcdserverpb__put_response__descriptor),
                                     NULL);
}

void put_many(struct world *world, const char *prefix, size_t count)
{
    enum { BATCH = 500 };
    struct test_call *calls[BATCH];
    for (size_t done = 0; done < count;) {
        size_t size = 0;
        while (size < BATCH && done < count) {
            char key[32];
            snprintf(key, sizeof(key), "%s%05zu", prefix, done++);
            calls[size++] = call_put(world, key, "value");
        }
        commit(world);
        iterate_until_idle(world);
        for (size_t i = 0; i < size; i++) {
            assert_true(calls[i]->responded);
            assert_int_equal(calls[i]->code, SR_GRPC_OK);
            call_free(calls[i]);
        }
    }
}
