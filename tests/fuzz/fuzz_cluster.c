/* SPDX-License-Identifier: Apache-2.0
 *
 * Fuzzes membership changes and join requests. The first byte selects the input:
 *
 *   even  a sequence of changes of OP_BYTES each, with values from small sets so that they
 *         collide; after each, the membership must be valid and the same on every node
 *   odd   a membership as from a snapshot (with a u16 size), then a packed Command to apply
 *
 * A node then requests a member slot, as in node/cluster/join_server.c.
 */
#include <string.h>

#include "base/check.h"
#include "node/cluster/join_match.h"
#include "node/cluster/join_token.h"
#include "node/datadir/joined.h"
#include "proto/command.h"
#include "proto/limits.h"
#include "proto/message.h"
#include "storage/state/cluster/cluster_command.h"

#define OP_BYTES  6
#define OPS_MAX   200
#define TOKENS    4
#define COUNT(of) (sizeof(of) / sizeof((of)[0]))

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* ---- Values ---- */

static char *const names[] = {"",
                              "a",
                              "b",
                              "c",
                              "n-1",
                              "-",
                              "A",
                              "a.b",
                              "a\n",
                              "n9",
                              "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"};
static char *const addresses[] = {"a:1",    "b:1",     "c:1",  "d:65535", "[::1]:2380", "e:2",
                                  "f:3",    "g:4",     "h:5",  "i:6",     "j:7",        "",
                                  "a",      ":1",      "a:0",  "a:65536", "[::1:1",     "::1:1",
                                  "a b:80", "[]:2380", "a/b:1"};
static char *const urls[] = {"https://a:1", "https://[::1]:2", "http://a:1", "https://a:1/", ""};
static uint8_t hashes[TOKENS][SR_TOKEN_HASH_BYTES];

/* Storage for one generated member, which points into the tables above. */
struct picked {
    Strongroom__MemberInfo member;
    Strongroom__AlarmInfo alarm;
    Strongroom__MemberAddress address;
    char *client_urls[SR_CLIENT_URLS_MAX + 1];
};

static uint64_t pick_id(uint8_t byte)
{
    return byte % 16 == 15 ? UINT64_MAX - byte / 16 : byte % 16;
}

static void pick_member(const uint8_t *op, struct picked *ret)
{
    Strongroom__MemberInfo *member = &ret->member;
    strongroom__member_info__init(member);
    member->id = pick_id(op[1]);
    member->name = names[op[2] % COUNT(names)];
    member->zone = names[op[2] / 16 % COUNT(names)];
    member->peer_address = addresses[op[3] % COUNT(addresses)];
    member->voter = op[4] % 2 == 1;
    member->standby = (op[4] & 0x10) != 0;
    if ((op[4] & 0x08) != 0) {
        member->region = names[op[3] / 16 % COUNT(names)];
    }
    member->feature_level = op[4] / 2 % 4;
    member->n_client_urls = (op[4] & 0x80) != 0 ? op[5] % COUNT(ret->client_urls) : op[5] % 2;
    for (size_t i = 0; i < member->n_client_urls; i++) {
        ret->client_urls[i] = urls[(op[5] / 8 + i) % COUNT(urls)];
    }
    member->client_urls = ret->client_urls;
    if ((op[4] & 0x40) != 0) {
        size_t cut = (op[4] & 0x20) != 0;
        member->token_hash =
            (ProtobufCBinaryData){SR_TOKEN_HASH_BYTES - cut, hashes[op[3] % TOKENS]};
    }
}

/* Builds an initial membership with one member per following op. Returns the bytes consumed. */
static size_t pick_init(const uint8_t *data, size_t size, Strongroom__Membership *record,
                        struct picked *picked, Strongroom__MemberInfo **members)
{
    size_t count = data[1] % (SR_MEMBERS_MAX + 2);
    strongroom__membership__init(record);
    for (size_t i = 0; i < count && (i + 2) * OP_BYTES <= size; i++) {
        pick_member(data + (i + 1) * OP_BYTES, &picked[i]);
        members[record->n_members++] = &picked[i].member;
    }
    record->members = members;
    return record->n_members * OP_BYTES;
}

/* ---- Applying ---- */

struct run {
    Strongroom__Membership *record; /* unpacked with the system's allocator */
    uint64_t index;
};

static size_t count_learners(const Strongroom__Membership *record)
{
    size_t count = 0;
    for (size_t i = 0; i < record->n_members; i++) {
        count += !record->members[i]->voter && !record->members[i]->standby;
    }
    return count;
}

static void check_next(const Strongroom__Membership *before, const Strongroom__Membership *after,
                       const Strongroom__ClusterChange *change)
{
    size_t learners = count_learners(before);
    sr_check(sr_membership_is_valid(after));
    sr_check(after->epoch == before->epoch + 1);
    sr_check(change->change_case == STRONGROOM__CLUSTER_CHANGE__CHANGE_INIT ||
             count_learners(after) <= (learners > SR_LEARNERS_MAX ? learners : SR_LEARNERS_MAX));
    for (size_t i = 0; i < before->n_members;
         i++) { /* every member that leaves is listed as removed */
        uint64_t id = before->members[i]->id;
        sr_check(sr_cluster_member(after, id) != NULL ||
                 (after->n_removed > 0 && after->removed[after->n_removed - 1] == id));
    }
}

/* Applies @change after packing and unpacking it, as each node does with a log entry. */
static enum sr_api_error apply_copy(const struct run *run, const Strongroom__ClusterChange *change,
                                    struct sr_buf *ret_packed)
{
    size_t size = strongroom__membership__get_packed_size(run->record);
    struct sr_buf record = {0};
    struct sr_buf packed = {0};
    strongroom__membership__pack(run->record, sr_buf_extend(&record, size));
    size_t change_size = strongroom__cluster_change__get_packed_size(change);
    strongroom__cluster_change__pack(change, sr_buf_extend(&packed, change_size));
    Strongroom__Membership *own = strongroom__membership__unpack(NULL, size, record.data);
    Strongroom__ClusterChange *reported =
        strongroom__cluster_change__unpack(NULL, change_size, packed.data);
    sr_check(own != NULL && reported != NULL);
    enum sr_api_error error = sr_cluster_execute(own, reported, run->index, ret_packed);
    strongroom__membership__free_unpacked(own, NULL);
    strongroom__cluster_change__free_unpacked(reported, NULL);
    sr_buf_close(&record);
    sr_buf_close(&packed);
    return error;
}

static void apply(struct run *run, const Strongroom__ClusterChange *change)
{
    struct sr_buf packed = {0};
    struct sr_buf again = {0};
    struct sr_buf body = {0};
    run->index++;
    enum sr_api_error error = sr_cluster_execute(run->record, change, run->index, &packed);
    sr_check(apply_copy(run, change, &again) == error);
    sr_check(sr_bytes_equal((struct sr_bytes){packed.data, packed.size},
                            (struct sr_bytes){again.data, again.size}));
    sr_check(error == SR_API_NONE || packed.size == 0);
    Strongroom__Membership *before = run->record;
    if (packed.size > 0) {
        run->record = strongroom__membership__unpack(NULL, packed.size, packed.data);
        sr_check(run->record != NULL);
        check_next(before, run->record, change);
    }
    if (error == SR_API_NONE) {
        sr_cluster_pack_response(before, run->record, change, &body);
    }
    if (before != run->record) {
        strongroom__membership__free_unpacked(before, NULL);
    }
    sr_buf_close(&packed);
    sr_buf_close(&again);
    sr_buf_close(&body);
}

/* Applies the op at @op, with @size bytes available. Returns the bytes consumed beyond OP_BYTES. */
static size_t apply_op(struct run *run, const uint8_t *op, size_t size)
{
    static struct picked picked[SR_MEMBERS_MAX + 2];
    Strongroom__MemberInfo *members[SR_MEMBERS_MAX + 2];
    Strongroom__Membership init;
    Strongroom__ConsistencyCheck check = STRONGROOM__CONSISTENCY_CHECK__INIT;
    Strongroom__ClusterChange change = STRONGROOM__CLUSTER_CHANGE__INIT;
    size_t used = 0;
    change.change_case = (Strongroom__ClusterChange__ChangeCase)(3 + (op[0] & 0x0f) % 11);
    change.expected_epoch = (op[0] & 0x10) != 0 ? run->record->epoch : (op[0] & 0x20) != 0;
    if (change.change_case == STRONGROOM__CLUSTER_CHANGE__CHANGE_INIT) {
        used = pick_init(op, size, &init, picked, members);
    } else {
        pick_member(op, &picked[0]);
    }
    strongroom__alarm_info__init(&picked[0].alarm);
    strongroom__member_address__init(&picked[0].address);
    picked[0].alarm.member_id = picked[0].address.id = pick_id(op[1]);
    picked[0].alarm.alarm = op[2] % 4;
    picked[0].alarm.index = op[3];
    picked[0].address.peer_address = addresses[op[3] % COUNT(addresses)];
    switch (change.change_case) {
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_INIT:
        change.init = &init;
        break;
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_REMOVE:
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_PROMOTE:
        change.remove = pick_id(op[1]);
        break;
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_UPDATE:
        change.update = &picked[0].address;
        break;
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_RAISE:
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_CLEAR:
        change.raise = &picked[0].alarm;
        break;
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_CHECK:
        change.check = &check;
        break;
    case STRONGROOM__CLUSTER_CHANGE__CHANGE_SWITCHOVER:
        change.switchover = names[op[2] % COUNT(names)];
        break;
    default:
        change.add = &picked[0].member;
        break;
    }
    apply(run, &change);
    return used;
}

/* Applies one of the commands of a repair. */
static void repair_op(struct run *run, const uint8_t *op)
{
    struct picked picked;
    pick_member(op, &picked);
    Strongroom__Repair repair = STRONGROOM__REPAIR__INIT;
    repair.removed = picked.member.id;
    repair.is_verified = picked.member.voter;
    Strongroom__MemberRepair replacement = STRONGROOM__MEMBER_REPAIR__INIT;
    replacement.id = pick_id(op[5]);
    replacement.name = picked.member.name;
    replacement.token_hash = picked.member.token_hash;
    replacement.repair = picked.member.standby ? NULL : &repair;
    Strongroom__MemberRepairKey key = STRONGROOM__MEMBER_REPAIR_KEY__INIT;
    key.id = picked.member.id;
    key.repair_key = picked.member.token_hash; /* which has the same size */
    Strongroom__MemberSkipped skipped = STRONGROOM__MEMBER_SKIPPED__INIT;
    skipped.id = picked.member.id;
    skipped.was_skipped = !picked.member.standby;
    Strongroom__RepairKeyWithdrawal withdrawal = STRONGROOM__REPAIR_KEY_WITHDRAWAL__INIT;
    Strongroom__ClusterChange changes[] = {
        SR_CLUSTER_CHANGE(REPAIR_KEY, repair_key, &key),
        SR_CLUSTER_CHANGE(REPAIR, repair, &replacement),
        SR_CLUSTER_CHANGE(REPAIR_VERIFIED, repair_verified, picked.member.id),
        SR_CLUSTER_CHANGE(WITHDRAW_REPAIR_KEYS, withdraw_repair_keys, &withdrawal),
        SR_CLUSTER_CHANGE(SKIPPED, skipped, &skipped)};
    apply(run, &changes[(op[0] & 0x0fu) % COUNT(changes)]);
}

/* ---- Joining ---- */

static void welcome(const Strongroom__Membership *record, uint64_t member)
{
    Strongroom__JoinReply reply;
    strongroom__join_reply__init(&reply);
    reply.cluster_id = 1;
    reply.member_id = member;
    size_t size = strongroom__membership__get_packed_size(record);
    struct sr_buf packed = {0};
    strongroom__membership__pack(record, sr_buf_extend(&packed, size));
    reply.membership = strongroom__membership__unpack(NULL, size, packed.data);
    sr_check(sr_joined_check(&reply, NULL) == SR_OK);
    strongroom__membership__free_unpacked(reply.membership, NULL);
    sr_buf_close(&packed);
}

static struct sr_join_client join_request_of(const Strongroom__JoinRequest *request, uint8_t key,
                                             bool has_name)
{
    uint8_t keys[SR_TOKEN_KEY_BYTES] = {key};
    struct sr_join_client joiner = {.has_name = has_name};
    sr_token_claim(keys, (const char *)request->token.data, request->token.len, joiner.claim);
    return joiner;
}

/* A matching node gets the member slot and may repeat its request; no other node gets it. */
static void join(struct run *run, const Strongroom__JoinRequest *request, bool has_name)
{
    struct sr_err err = {0};
    struct sr_join_client joiner = join_request_of(request, 1, has_name);
    struct sr_join_client other = join_request_of(request, 2, has_name);
    size_t at = sr_join_match(run->record, request, &joiner, &err);
    sr_check(at <= run->record->n_members && (at < run->record->n_members || err.text[0] != 0));
    if (at == run->record->n_members || run->record->epoch == 0) {
        return;
    }
    Strongroom__MemberInfo own;
    strongroom__member_info__init(&own);
    own.id = run->record->members[at]->id;
    own.name = request->name;
    own.zone = request->zone;
    own.peer_address = run->record->members[at]->peer_address;
    own.client_urls = request->client_urls;
    own.n_client_urls = request->n_client_urls;
    own.feature_level = request->feature_level;
    own.token_hash.data = joiner.claim;
    own.token_hash.len = sizeof(joiner.claim);
    Strongroom__ClusterChange change = STRONGROOM__CLUSTER_CHANGE__INIT;
    change.change_case = STRONGROOM__CLUSTER_CHANGE__CHANGE_CLAIM;
    change.claim = &own;
    uint64_t before = run->record->epoch;
    apply(run, &change);
    if (run->record->epoch != before) {
        welcome(run->record, own.id);
        at = sr_join_match(run->record, request, &other, &err);
        sr_check(at == run->record->n_members || run->record->members[at]->id != own.id);
    }
}

static void join_op(struct run *run, const uint8_t *op)
{
    struct picked picked;
    uint8_t token = op[3] % TOKENS;
    Strongroom__JoinRequest request;
    strongroom__join_request__init(&request);
    pick_member(op, &picked);
    request.name = picked.member.name;
    request.zone = picked.member.zone;
    request.peer_address = picked.member.peer_address;
    request.client_urls = picked.member.client_urls;
    request.n_client_urls = picked.member.n_client_urls;
    request.feature_level = picked.member.feature_level;
    request.token = (ProtobufCBinaryData){(op[4] & 0x40) != 0, &token};
    join(run, &request, (op[0] & 0x10) == 0);
}

/* ---- Entry point ---- */

static void run_ops(const uint8_t *data, size_t size)
{
    struct run run = {.record = strongroom__membership__unpack(NULL, 0, NULL)};
    for (unsigned i = 0; i < OPS_MAX && size >= OP_BYTES; i++) {
        size_t used = OP_BYTES;
        if ((data[0] & 0xc0) == 0xc0) {
            join_op(&run, data);
        } else if ((data[0] & 0xc0) == 0x80) {
            repair_op(&run, data);
        } else {
            used += apply_op(&run, data, size);
        }
        data += used;
        size -= used;
    }
    strongroom__membership__free_unpacked(run.record, NULL);
}

static void run_packed(const uint8_t *data, size_t size)
{
    struct sr_arena arena;
    struct sr_reader reader = sr_reader_of(data, size);
    struct sr_bytes packed = sr_read_bytes(&reader, sr_read_u16(&reader));
    struct sr_bytes rest = sr_read_bytes(&reader, sr_reader_left(&reader));
    if (reader.failed) {
        return;
    }
    struct run run = {.record = NULL};
    if (sr_message_check(&strongroom__membership__descriptor, packed.data, packed.size, NULL) ==
        SR_OK) { /* as validated by storage/state/cluster/membership.c */
        run.record = strongroom__membership__unpack(NULL, packed.size, packed.data);
    }
    sr_arena_init(&arena, SR_UNPACK_BYTES_MAX);
    if (run.record != NULL && sr_membership_is_valid(run.record)) {
        struct sr_err err;
        Strongroom__Command *command = (Strongroom__Command *)sr_message_unpack_known(
            &strongroom__command__descriptor, &arena, rest.data, rest.size, &err);
        if (command != NULL && command->operation_case == STRONGROOM__COMMAND__OPERATION_CLUSTER) {
            apply(&run, command->cluster);
        }
        Strongroom__JoinRequest *request = (Strongroom__JoinRequest *)sr_message_unpack(
            &strongroom__join_request__descriptor, &arena, rest.data, rest.size, &err);
        if (request != NULL) {
            join(&run, request, true);
        }
    }
    sr_arena_close(&arena);
    if (run.record != NULL) {
        strongroom__membership__free_unpacked(run.record, NULL);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static bool is_set_up;
    for (uint8_t i = 0; !is_set_up && i < TOKENS; i++) {
        sr_token_hash((const char *)&i, 1, hashes[i]);
    }
    is_set_up = true;
    if (size == 0) {
        return 0;
    }
    if (data[0] % 2 == 0) {
        run_ops(data + 1, size - 1);
    } else {
        run_packed(data + 1, size - 1);
    }
    return 0;
}
