/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests how a joining node is matched to a member slot, and how it records the join.
 */
#include "tests/unit/cmocka.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/alloc.h"
#include "node/cluster/join.h"
#include "node/cluster/join_match.h"
#include "node/cluster/join_token.h"
#include "node/datadir/joined.h"
#include "tests/unit/environment.h"

/* Two initial members, a slot for n3 in zone c with a token, and a slot that etcdctl added by
 * address. */
struct record {
    Strongroom__MemberInfo members[4];
    Strongroom__MemberInfo *pointers[4];
    uint8_t hash[SR_TOKEN_HASH_BYTES];
    Strongroom__Membership record;
};

static const char token[] = "0123456789abcdef";

static void make_record(struct record *made)
{
    static const char *const names[] = {"n1", "n2", "n3", ""};
    static const char *const zones[] = {"a", "b", "c", ""};
    static const char *const addresses[] = {"n1:1", "n2:1", "n3:1", "10.0.0.4:1"};
    strongroom__membership__init(&made->record);
    for (size_t i = 0; i < 4; i++) {
        Strongroom__MemberInfo *member = &made->members[i];
        strongroom__member_info__init(member);
        member->id = 10 + i;
        member->name = (char *)(uintptr_t)names[i];
        member->zone = (char *)(uintptr_t)zones[i];
        member->peer_address = (char *)(uintptr_t)addresses[i];
        member->feature_level = i < 2 ? 2 : 0;
        made->pointers[i] = member;
    }
    sr_token_hash(token, strlen(token), made->hash);
    made->members[2].token_hash = (ProtobufCBinaryData){sizeof(made->hash), made->hash};
    made->record.epoch = 7;
    made->record.n_members = 4;
    made->record.members = made->pointers;
}

static Strongroom__JoinRequest request_of(const char *name, const char *zone, const char *address,
                                          const char *with)
{
    Strongroom__JoinRequest request = STRONGROOM__JOIN_REQUEST__INIT;
    request.name = (char *)(uintptr_t)name;
    request.zone = (char *)(uintptr_t)zone;
    request.peer_address = (char *)(uintptr_t)address;
    request.token = (ProtobufCBinaryData){strlen(with), (uint8_t *)(uintptr_t)with};
    request.feature_level = 2;
    return request;
}

/* The request comes from the node whose key starts with @key. */
static void expect_in(const struct record *made, const Strongroom__JoinRequest *request,
                      bool has_name, uint8_t key, size_t at, const char *words)
{
    const uint8_t keys[SR_TOKEN_KEY_BYTES] = {key};
    struct sr_join_client requester = {.has_name = has_name};
    struct sr_err err = {0};
    sr_token_claim(keys, (const char *)request->token.data, request->token.len, requester.claim);
    size_t found = sr_join_match(&made->record, request, &requester, &err);
    if (found != at || strstr(err.text, words) == NULL) {
        fail_msg("expected %zu \"%s\", got %zu \"%s\"", at, words, found, err.text);
    }
}

static void expect(const Strongroom__JoinRequest *request, bool has_name, size_t at,
                   const char *words)
{
    struct record made;
    make_record(&made);
    expect_in(&made, request, has_name, 1, at, words);
}

static void a_slot_is_found_by_token_or_address(void **state)
{
    (void)state;
    Strongroom__JoinRequest request = request_of("n3", "c", "n3:1", token);
    expect(&request, true, 2, "");
    request = request_of("n4", "d", "10.0.0.4:1", "");
    expect(&request, true, 3, "");
}

static void a_mismatch_is_rejected_with_the_reason(void **state)
{
    (void)state;
    const struct {
        Strongroom__JoinRequest request;
        const char *words;
    } cases[] = {
        {request_of("n3", "c", "n3:1", "another"), "no member slot matches this token"},
        {request_of("n3", "c", "n3:1", ""), "requires the token"},
        {request_of("n5", "c", "n3:1", token), "slot is for \"n3\""},
        {request_of("n3", "d", "n3:1", token), "in zone \"c\""},
        {request_of("n3", "c", "n3:2", token), "is for n3:1"},
        {request_of("n4", "d", "10.0.0.5:1", ""), "no member slot matches the address"},
        {request_of("n1", "a", "n1:1", ""), "already joined"},
        {request_of("N4", "d", "10.0.0.4:1", ""), "invalid name, zone, or address"},
        {request_of("n4", "", "10.0.0.4:1", ""), "invalid name, zone, or address"},
        {request_of("n4", "d", "10.0.0.4", ""), "invalid name, zone, or address"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        expect(&cases[i].request, true, 4, cases[i].words);
    }
    Strongroom__JoinRequest request = request_of("n3", "c", "n3:1", token);
    expect(&request, false, 4, "certificate is not valid for the name n3");
    request.feature_level = 1;
    expect(&request, true, 4, "feature level 1 is lower than");
}

/* Marks slot @at as taken by the node with key 1. */
static void take(struct record *made, size_t at, const char *name, const char *zone,
                 const char *with)
{
    const uint8_t key[SR_TOKEN_KEY_BYTES] = {1};
    Strongroom__MemberInfo *place = &made->members[at];
    sr_token_claim(key, with, strlen(with), made->hash);
    place->name = (char *)(uintptr_t)name;
    place->zone = (char *)(uintptr_t)zone;
    place->feature_level = 2;
    place->token_hash = (ProtobufCBinaryData){sizeof(made->hash), made->hash};
}

static void a_joined_node_may_repeat_its_request(void **state)
{
    (void)state;
    struct record made;
    make_record(&made);
    take(&made, 2, "n3", "c", token);
    Strongroom__JoinRequest request = request_of("n3", "c", "n3:1", token);
    expect_in(&made, &request, true, 1, 2, "");
    expect_in(&made, &request, true, 2, 4, "no member slot matches this token");
    expect_in(&made, &request, false, 1, 4, "certificate");
    request = request_of("n3", "c", "n3:1", "another");
    expect_in(&made, &request, true, 1, 4, "no member slot matches this token");
    request = request_of("n3", "c", "n3:1", "");
    expect_in(&made, &request, true, 1, 4, "already joined");
    request = request_of("n3", "d", "n3:1", token);
    expect_in(&made, &request, true, 1, 4, "in zone \"c\"");
    made.members[2].token_hash.len = 0; /* it has published */
    request = request_of("n3", "c", "n3:1", token);
    expect_in(&made, &request, true, 1, 4, "no member slot matches this token");

    make_record(&made);
    take(&made, 3, "n4", "d", "");
    request = request_of("n4", "d", "10.0.0.4:1", "");
    expect_in(&made, &request, true, 1, 3, "");
    expect_in(&made, &request, true, 2, 4, "already joined");
}

/* ---- DIR/joined ---- */

struct fixture {
    char dir[64];
    char data_dir[96];
    char file[128];
    struct record record;
    Strongroom__JoinReply joined;
};

static int set_up(void **state)
{
    struct fixture *fixture = sr_zalloc(sizeof(*fixture));
    test_directory_create(fixture->dir);
    snprintf(fixture->data_dir, sizeof(fixture->data_dir), "%s/data", fixture->dir);
    snprintf(fixture->file, sizeof(fixture->file), "%s/joined", fixture->data_dir);
    make_record(&fixture->record);
    strongroom__join_reply__init(&fixture->joined);
    fixture->joined.cluster_id = 99;
    fixture->joined.member_id = 12;
    fixture->joined.membership = &fixture->record.record;
    *state = fixture;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *fixture = *state;
    test_directory_remove(fixture->dir);
    sr_free(fixture);
    return 0;
}

/* Allocates every field separately, as the configuration parser does. */
static struct sr_config *make_config(const struct fixture *fixture, const char *name)
{
    struct sr_config *config = sr_zalloc(sizeof(*config));
    config->name = sr_strdup(name);
    config->data_dir = sr_strdup(fixture->data_dir);
    config->cluster.members = sr_calloc(1, sizeof(struct sr_config_member));
    config->cluster.members_count = 1;
    config->cluster.members[0] = (struct sr_config_member){.name = sr_strdup(name),
                                                           .zone = sr_strdup("c"),
                                                           .peer_address = sr_strdup("n3:9"),
                                                           .id = 1};
    return config;
}

static void a_node_that_has_joined_is_that_member(void **state)
{
    struct fixture *fixture = *state;
    struct sr_err err = {0};
    assert_int_equal(sr_joined_write(fixture->data_dir, &fixture->joined, &err), SR_OK);
    struct sr_config *config = make_config(fixture, "n3");
    assert_int_equal(sr_join_load(config, &err), SR_OK);
    assert_true(config->cluster.joined);
    assert_int_equal(config->cluster.id, 99);
    assert_int_equal(config->cluster.members_count, 3); /* the fourth slot is vacant */
    assert_int_equal(sr_config_self(config)->id, 12);
    assert_string_equal(sr_config_self(config)->peer_address,
                        "n3:9"); /* from its own configuration */
    for (unsigned i = 0; i < 3; i++) {
        const struct sr_config_member *member = &config->cluster.members[i];
        assert_true(member->id >= 10 && member->id < 13);
    }
    sr_config_free(config);

    config = make_config(fixture, "n5");
    assert_int_equal(sr_join_load(config, &err), SR_REJECTED);
    assert_non_null(strstr(err.text, "has joined its cluster as member \"n3\""));
    sr_config_free(config);
}

static void an_initial_member_is_left_as_it_is(void **state)
{
    struct fixture *fixture = *state;
    struct sr_config *config = make_config(fixture, "n3");
    assert_int_equal(sr_join_load(config, NULL), SR_OK);
    assert_false(config->cluster.joined);
    assert_int_equal(config->cluster.members_count, 1);
    sr_config_free(config);
}

static void a_malformed_identity_is_rejected(void **state)
{
    struct fixture *fixture = *state;
    struct sr_err err = {0};
    Strongroom__MemberInfo *members = fixture->record.members;
    assert_int_equal(sr_joined_check(&fixture->joined, &err), SR_OK);
    members[0].peer_address = (char[]){"n1:1\n"};
    assert_int_equal(sr_joined_check(&fixture->joined, &err), SR_INVALID);
    assert_non_null(strstr(err.text, "000000000000000a is malformed"));
    make_record(&fixture->record);
    members[2].name = (char[]){""}; /* others may be vacant */
    assert_int_equal(sr_joined_check(&fixture->joined, &err), SR_INVALID);
}

/* A configured token file that is empty is an error, not the same as no token. */
static void an_empty_token_is_rejected(void **state)
{
    struct fixture *fixture = *state;
    struct sr_err err = {0};
    struct sr_config *config = make_config(fixture, "n3");
    char path[128];
    snprintf(path, sizeof(path), "%s/token", fixture->dir);
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL, 0600);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, "\n", 1), 1);
    close(fd);
    config->cluster.join = sr_zalloc(sizeof(*config->cluster.join));
    config->cluster.join->token_file = sr_strdup(path);
    assert_int_equal(sr_joiner_new(&(struct sr_joiner_options){.config = config},
                                   &(struct sr_joiner *){NULL}, &err),
                     SR_KEY);
    assert_non_null(strstr(err.text, "is empty"));
    unlink(path);
    sr_config_free(config);
}

static void every_flipped_byte_is_found(void **state)
{
    struct fixture *fixture = *state;
    struct sr_err err = {0};
    assert_int_equal(sr_joined_write(fixture->data_dir, &fixture->joined, &err), SR_OK);
    int fd = open(fixture->file, O_RDWR);
    struct stat info;
    assert_int_equal(fstat(fd, &info), 0);
    assert_int_equal(info.st_mode & 0777, 0600);
    for (off_t at = 0; at < info.st_size; at++) {
        uint8_t byte = 0;
        Strongroom__JoinReply *read = NULL;
        assert_int_equal(pread(fd, &byte, 1, at), 1);
        byte ^= 0x20;
        assert_int_equal(pwrite(fd, &byte, 1, at), 1);
        assert_int_equal(sr_joined_read(fixture->data_dir, &read, &err), SR_CORRUPT);
        byte ^= 0x20;
        assert_int_equal(pwrite(fd, &byte, 1, at), 1);
    }
    for (off_t size = info.st_size - 1; size >= 0; size -= 7) {
        Strongroom__JoinReply *read = NULL;
        assert_int_equal(ftruncate(fd, size), 0);
        assert_int_equal(sr_joined_read(fixture->data_dir, &read, &err), SR_CORRUPT);
    }
    close(fd);
}

static void a_reserved_slot_matches_until_it_expires(void **state)
{
    (void)state;
    struct record made;
    struct sr_err err = {0};
    Strongroom__MemberInfo *slots[2 * SR_MEMBERS_MAX];
    make_record(&made);
    made.members[2].token_hash.len = 0;
    made.record.n_members = 2;
    made.record.reserved = &made.pointers[2];
    made.record.n_reserved = 1;
    made.record.reserved_until_ms = 1000;
    Strongroom__JoinRequest request = request_of("n3", "c", "n3:1", "");
    Strongroom__JoinRequest other = request_of("n4", "c", "n3:1", "");
    struct sr_join_client named = {.has_name = true};
    Strongroom__Membership all = sr_join_slots(&made.record, 999, slots);
    assert_int_equal(all.n_members, 3);
    assert_int_equal(sr_join_match(&all, &request, &named, &err), 2);
    assert_int_equal(sr_join_match(&all, &request, &(struct sr_join_client){0}, &err), 3);
    assert_int_equal(sr_join_match(&all, &other, &named, &err), 3);
    Strongroom__JoinRequest replacement = request_of("n3", "c", "n3:1", "of the old cluster");
    assert_int_equal(sr_join_match(&all, &replacement, &named, &err), 2);
    assert_int_equal(sr_join_match(&all, &replacement, &(struct sr_join_client){0}, &err), 3);
    all = sr_join_slots(&made.record, 1000, slots);
    assert_int_equal(sr_join_match(&all, &replacement, &named, &err), all.n_members);
    assert_int_equal(sr_join_match(&all, &request, &named, &err), all.n_members);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_reserved_slot_matches_until_it_expires),
        cmocka_unit_test(a_slot_is_found_by_token_or_address),
        cmocka_unit_test(a_mismatch_is_rejected_with_the_reason),
        cmocka_unit_test(a_joined_node_may_repeat_its_request),
        TEST(a_node_that_has_joined_is_that_member),
        TEST(an_initial_member_is_left_as_it_is),
        TEST(a_malformed_identity_is_rejected),
        TEST(an_empty_token_is_rejected),
        TEST(every_flipped_byte_is_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
