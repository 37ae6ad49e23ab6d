/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests authentication and authorization on one node: logins, which calls are denied and when, and
 * what the node proposes. The state machine's rules are tested in
 * tests/unit/storage/state/auth/test_users.c.
 */
#include "tests/unit/node/api/harness.h"

#include <stdio.h>

#include "base/clock.h"
#include "node/api/auth/password_rules.h"
#include "node/api/core/core.h"
#include "node/api/core/read_threads.h"
#include "node/api/core/shares.h"
#include "proto/auth.pb-c.h"
#include "proto/lease.pb-c.h"
#include "proto/level.h"
#include "proto/strongroom.pb-c.h"
#include "proto/watch.pb-c.h"
#include "storage/state/auth/users.h"
#include "tests/wrap.h"

#define AUTH "/etcdserverpb.Auth/"

enum { READ, WRITE, READWRITE };
/* The size of the first block of pending calls. */
#define SERVICE_SLOTS 256

static void release(void *message)
{
    protobuf_c_message_free_unpacked(message, NULL);
}

static char *text(const char *constant)
{
    return (char *)bytes(constant).data;
}

/* Runs @test to completion: catches up, hashes passwords, and applies. */
static struct test_call *finished(struct world *world, struct test_call *test)
{
    for (int i = 0; i < 20 && !test->responded; i++) {
        if (consensus.reads != NULL) {
            complete_reads(world, SR_API_NONE);
        } else if (consensus.proposals != NULL) {
            commit(world);
        } else {
            await_message(world);
        }
        iterate_until_idle(world);
    }
    return test;
}

static void succeeds(struct test_call *test)
{
    assert_true(test->responded);
    assert_string_equal(test->text, "");
    call_free(test);
}

static struct test_call *call_as(struct world *world, const char *token, const char *path,
                                 const ProtobufCMessage *request)
{
    struct test_call *test = call_new(path, request);
    test->call.token = token;
    call_make(world, test);
    return finished(world, test);
}

/* ---- Requests ---- */

static struct test_call *add_user(struct world *world, const char *token, const char *name,
                                  const char *password)
{
    Etcdserverpb__AuthUserAddRequest request = ETCDSERVERPB__AUTH_USER_ADD_REQUEST__INIT;
    request.name = text(name);
    request.password = text(password);
    return call_as(world, token, AUTH "UserAdd", &request.base);
}

static struct test_call *set_password(struct world *world, const char *token, const char *name,
                                      const char *password, const char *hash)
{
    Etcdserverpb__AuthUserChangePasswordRequest request =
        ETCDSERVERPB__AUTH_USER_CHANGE_PASSWORD_REQUEST__INIT;
    request.name = text(name);
    request.password = text(password);
    request.hashedpassword = text(hash);
    return call_as(world, token, AUTH "UserChangePassword", &request.base);
}

static struct test_call *grant_role(struct world *world, const char *token, const char *user,
                                    const char *role)
{
    Etcdserverpb__AuthUserGrantRoleRequest request =
        ETCDSERVERPB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;
    request.user = text(user);
    request.role = text(role);
    return call_as(world, token, AUTH "UserGrantRole", &request.base);
}

static struct test_call *add_role(struct world *world, const char *token, const char *name)
{
    Etcdserverpb__AuthRoleAddRequest request = ETCDSERVERPB__AUTH_ROLE_ADD_REQUEST__INIT;
    request.name = text(name);
    return call_as(world, token, AUTH "RoleAdd", &request.base);
}

static struct test_call *grant(struct world *world, const char *token, const char *role, int type,
                               const char *key, const char *end)
{
    Authpb__Permission permission = AUTHPB__PERMISSION__INIT;
    Etcdserverpb__AuthRoleGrantPermissionRequest request =
        ETCDSERVERPB__AUTH_ROLE_GRANT_PERMISSION_REQUEST__INIT;
    permission.permtype = (Authpb__Permission__Type)type;
    permission.key = bytes(key);
    permission.range_end = bytes(end);
    request.name = text(role);
    request.perm = &permission;
    return call_as(world, token, AUTH "RoleGrantPermission", &request.base);
}

static struct test_call *enable(struct world *world)
{
    Etcdserverpb__AuthEnableRequest request = ETCDSERVERPB__AUTH_ENABLE_REQUEST__INIT;
    return call_as(world, "", AUTH "AuthEnable", &request.base);
}

static struct test_call *log_in(struct world *world, const char *name, const char *password)
{
    Etcdserverpb__AuthenticateRequest request = ETCDSERVERPB__AUTHENTICATE_REQUEST__INIT;
    request.name = text(name);
    request.password = text(password);
    return call_as(world, "", AUTH "Authenticate", &request.base);
}

/* The token of a login that succeeds; valid until the next call. */
static const char *token_of(struct test_call *test)
{
    static char token[128];
    Etcdserverpb__AuthenticateResponse *response =
        expect_reply(test, &etcdserverpb__authenticate_response__descriptor);
    snprintf(token, sizeof(token), "%s", response->token);
    release(response);
    return token;
}

static struct test_call *put_as(struct world *world, const char *token, const char *key)
{
    Etcdserverpb__PutRequest request = ETCDSERVERPB__PUT_REQUEST__INIT;
    request.key = bytes(key);
    return call_as(world, token, "/etcdserverpb.KV/Put", &request.base);
}

static struct test_call *get_as(struct world *world, const char *token, const char *key)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = bytes(key);
    return call_as(world, token, "/etcdserverpb.KV/Range", &request.base);
}

/* root/root, and anna/anna with the role "care", which may read and write "a" up to "c". */
static void configure(struct world *world)
{
    succeeds(add_user(world, "", "root", "root"));
    succeeds(grant_role(world, "", "root", "root"));
    succeeds(add_user(world, "", "anna", "anna"));
    succeeds(add_role(world, "", "care"));
    succeeds(grant(world, "", "care", READWRITE, "a", "c"));
    succeeds(grant_role(world, "", "anna", "care"));
    succeeds(enable(world));
}

/* ---- Logging in ---- */

static void a_password_becomes_a_token(void **state)
{
    struct world *world = *state;
    char token[128];
    expect_error(log_in(world, "anna", "anna"), SR_API_AUTH_NOT_ENABLED);
    configure(world);
    expect_error(log_in(world, "anna", "root"), SR_API_AUTHENTICATION_FAILED);
    expect_error(log_in(world, "absent", "anna"), SR_API_AUTHENTICATION_FAILED);
    expect_error(log_in(world, "", ""), SR_API_AUTHENTICATION_FAILED);
    snprintf(token, sizeof(token), "%s", token_of(log_in(world, "anna", "anna")));
    succeeds(put_as(world, token, "a"));
    succeeds(get_as(world, token, "b"));
    expect_error(put_as(world, token, "c"), SR_API_PERMISSION_DENIED);
    expect_error(get_as(world, token, "c"), SR_API_PERMISSION_DENIED);
    expect_error(put_as(world, "", "a"), SR_API_USER_EMPTY);
    expect_error(get_as(world, "", "a"), SR_API_USER_EMPTY);
    expect_error(put_as(world, "wrong", "a"), SR_API_INVALID_TOKEN);
    succeeds(put_as(world, token_of(log_in(world, "root", "root")), "c"));
}

/* Frequent logins of one client cost no password hash and no log entry. */
static void a_repeated_login_gets_the_same_token(void **state)
{
    struct world *world = *state;
    char first[128];
    configure(world);
    snprintf(first, sizeof(first), "%s", token_of(log_in(world, "anna", "anna")));
    size_t before = consensus.proposal_count;
    for (int i = 0; i < 100; i++) {
        assert_string_equal(token_of(log_in(world, "anna", "anna")), first);
    }
    assert_int_equal(consensus.proposal_count, before);
    expect_error(log_in(world, "anna", "other"), SR_API_AUTHENTICATION_FAILED);
    const char *root = token_of(log_in(world, "root", "root"));
    succeeds(set_password(world, root, "anna", "other", ""));
    expect_error(put_as(world, first, "a"), SR_API_INVALID_TOKEN);
    expect_error(log_in(world, "anna", "anna"), SR_API_AUTHENTICATION_FAILED);
    assert_string_not_equal(token_of(log_in(world, "anna", "other")), first);
}

/* The session must be bound to the password that was checked, not to one set in the meantime. */
static void a_concurrent_password_change_fails_the_login(void **state)
{
    struct world *world = *state;
    configure(world);
    const char *root = token_of(log_in(world, "root", "root"));
    Etcdserverpb__AuthenticateRequest request = ETCDSERVERPB__AUTHENTICATE_REQUEST__INIT;
    request.name = text("anna");
    request.password = text("anna");
    struct test_call *login = caught_up(world, call(world, AUTH "Authenticate", &request.base));
    await_message(world); /* the password was right: its session is proposed */
    struct sr_proposal *held = take_proposal();
    succeeds(set_password(world, root, "anna", "other", ""));
    held->msg.next = NULL;
    consensus.proposals = &held->msg;
    commit(world);
    iterate_until_idle(world);
    expect_error(login, SR_API_AUTHENTICATION_FAILED);
}

/* A malicious member can commit a command with any origin and sequence. */
static void another_member_cannot_forge_a_password_check(void **state)
{
    struct world *world = *state;
    configure(world);
    Etcdserverpb__AuthenticateRequest request = ETCDSERVERPB__AUTHENTICATE_REQUEST__INIT;
    request.name = text("anna");
    request.password = text("wrong");
    struct test_call *login = caught_up(world, call(world, AUTH "Authenticate", &request.base));
    for (uint64_t slot = 0; slot < SERVICE_SLOTS; slot++) {
        for (uint64_t use = 1; use < 4; use++) {
            sr_origins_post_result(&world->origins, world->origin, use << 16 | slot, SR_API_NONE,
                                   0);
        }
    }
    expect_error(finished(world, login), SR_API_AUTHENTICATION_FAILED);
}

/* Users imported from etcd keep their bcrypt hashes. */
static void bcrypt_hashes_are_accepted_and_checked(void **state)
{
    struct world *world = *state;
    static const char of_secret[] = /* "secret", cost 4 */
        "JDJhJDA0JGFiY2RlZmdoaWprbG1ub3BxcnN0dXUycjlPZkpuZkNzZG5lQVhBR0huUzRVcEZGUDhXSXJX";
    configure(world);
    const char *root = token_of(log_in(world, "root", "root"));
    expect_error(set_password(world, root, "anna", "", "nonsense"), SR_API_HASH_INVALID);
    succeeds(set_password(world, root, "anna", "", of_secret));
    expect_error(log_in(world, "anna", "anna"), SR_API_AUTHENTICATION_FAILED);
    (void)token_of(log_in(world, "anna", "secret"));
}

/* ---- Expiry ---- */

static void tokens_expire(void **state)
{
    struct world *world = *state;
    char token[128];
    configure(world);
    snprintf(token, sizeof(token), "%s", token_of(log_in(world, "anna", "anna")));
    succeeds(put_as(world, token, "a"));
    world->policy.auth.token_idle_timeout_ms = 20;
    test_clock_advance(50);
    expect_error(put_as(world, token, "a"), SR_API_INVALID_TOKEN);
    snprintf(token, sizeof(token), "%s", token_of(log_in(world, "anna", "anna")));
    world->policy.auth.token_idle_timeout_ms = 900000;
    succeeds(put_as(world, token, "a"));
    world->policy.auth.token_max_age_ms = 20;
    test_clock_advance(50);
    expect_error(put_as(world, token, "a"), SR_API_INVALID_TOKEN);
}

/* The time that passes between the authorization of a call and its proposal. */
static uint64_t proposal_delay_ms;

WRAP(bool, api_audit_has_space, (struct sr_api * api, const struct sr_call *call))
{
    if (proposal_delay_ms > 0) {
        test_clock_advance(proposal_delay_ms);
        proposal_delay_ms = 0;
    }
    return __real_api_audit_has_space(api, call);
}

static void a_token_that_expires_during_a_write_is_reported_as_invalid(void **state)
{
    struct world *world = *state;
    char token[128];
    configure(world);
    snprintf(token, sizeof(token), "%s", token_of(log_in(world, "anna", "anna")));
    world->policy.auth.token_max_age_ms = 60000;
    proposal_delay_ms = 60001;
    expect_error(put_as(world, token, "a"), SR_API_INVALID_TOKEN);
    assert_int_equal(proposal_delay_ms, 0);
}

static uint64_t used_ms(struct world *world)
{
    size_t count = 0;
    struct sr_access *access = sr_access_new();
    sr_access_refresh(access, world->store);
    const struct sr_user_session *sessions = sr_access_sessions(access, &count);
    assert_int_equal(count, 1);
    uint64_t date_ms = sessions[0].record->used_ms;
    sr_access_free(access);
    return date_ms;
}

/* Token uses are replicated in one command, and only when necessary. */
static void token_uses_are_replicated(void **state)
{
    struct world *world = *state;
    char token[128];
    configure(world);
    snprintf(token, sizeof(token), "%s", token_of(log_in(world, "anna", "anna")));
    uint64_t before_ms = used_ms(world);
    advance(world, 0);
    assert_null(consensus.proposals);
    world->policy.auth.token_idle_timeout_ms = 400;
    test_clock_advance(150);
    succeeds(get_as(world, token, "a"));
    advance(world, 1000);
    commit(world);
    assert_int_equal(used_ms(world), before_ms + 150);
}

/* ---- Lockout ---- */

/* Applies a policy with one setting, and without a grace period. */
static void set_policy(struct world *world, bool is_initial, const char *path, const char *value)
{
    uint8_t random[SR_POLICY_RANDOM_BYTES] = {0};
    Strongroom__V1__PolicySetting setting = STRONGROOM__V1__POLICY_SETTING__INIT;
    Strongroom__V1__PolicySetting grace = STRONGROOM__V1__POLICY_SETTING__INIT;
    Strongroom__V1__PolicyApplyRequest request = STRONGROOM__V1__POLICY_APPLY_REQUEST__INIT;
    Strongroom__V1__PolicyChange change = STRONGROOM__V1__POLICY_CHANGE__INIT;
    Strongroom__Command command = STRONGROOM__COMMAND__INIT;
    setting.path = text(path);
    setting.value = text(value);
    grace.path = text("erasure.grace_period");
    grace.value = text("0");
    request.settings = (Strongroom__V1__PolicySetting *[]){&setting, &grace};
    request.n_settings = 2;
    change.change_case = is_initial ? STRONGROOM__V1__POLICY_CHANGE__CHANGE_INIT
                                    : STRONGROOM__V1__POLICY_CHANGE__CHANGE_APPLY;
    change.apply = &request;
    change.random = (ProtobufCBinaryData){sizeof(random), random};
    command.operation_case = STRONGROOM__COMMAND__OPERATION_POLICY;
    command.policy = &change;
    assert_int_equal(api_propose_internal(world->api, &command, NULL), SR_API_NONE);
    commit(world);
}

/* Three wrong passwords lock anna out. */
static void configure_lockout(struct world *world)
{
    set_policy(world, true, "auth.max_login_attempts", "3");
    configure(world);
}

static const char *new_guess(void)
{
    static char guess[32];
    static unsigned number;
    snprintf(guess, sizeof(guess), "wrong %u", number++);
    return guess;
}

static void guessing_locks_a_user_out(void **state)
{
    struct world *world = *state;
    char token[128];
    configure_lockout(world);
    snprintf(token, sizeof(token), "%s", token_of(log_in(world, "anna", "anna")));
    for (int i = 0; i < 3; i++) {
        expect_error(log_in(world, "anna", new_guess()), SR_API_AUTHENTICATION_FAILED);
        commit(world);
    }
    expect_error(log_in(world, "anna", "anna"), SR_API_AUTHENTICATION_FAILED);
    assert_null(consensus.proposals); /* further guesses cause no proposals */
    succeeds(put_as(world, token, "a"));
    Strongroom__V1__UserUnlockRequest request = STRONGROOM__V1__USER_UNLOCK_REQUEST__INIT;
    request.name = text("anna");
    const char *path = "/strongroom.v1.Auth/UserUnlock";
    expect_error(call_as(world, token, path, &request.base), SR_API_PERMISSION_DENIED);
    const char *root = token_of(log_in(world, "root", "root"));
    succeeds(call_as(world, root, path, &request.base));
    request.name = text("absent");
    expect_error(call_as(world, root, path, &request.base), SR_API_USER_NOT_FOUND);
    (void)token_of(log_in(world, "anna", "anna"));
}

/* A login of anna that has passed its read index. */
static struct test_call *start_login(struct world *world, const char *password)
{
    Etcdserverpb__AuthenticateRequest request = ETCDSERVERPB__AUTHENTICATE_REQUEST__INIT;
    request.name = text("anna");
    request.password = text(password);
    struct test_call *test = call(world, AUTH "Authenticate", &request.base);
    complete_reads(world, SR_API_NONE);
    iterate_until_idle(world);
    return test;
}

static bool is_locked(struct world *world)
{
    struct sr_access *access = sr_access_new();
    sr_access_refresh(access, world->store);
    SR_AUTO(sr_policy_cache_close) struct sr_policy_cache cache = {0};
    sr_policy_cache_refresh(&cache, world->store);
    bool locked = sr_access_is_locked(access, &cache.policy.auth, "anna", sr_clock_wall_ms());
    sr_access_free(access);
    return locked;
}

/* The cache responds immediately, so a client that gets no response knows that its guess was
 * wrong. */
static void a_guess_that_misses_the_cache_counts_at_once(void **state)
{
    struct world *world = *state;
    configure_lockout(world);
    (void)token_of(log_in(world, "anna", "anna"));
    struct test_call *guess = start_login(world, new_guess());
    assert_non_null(consensus.proposals);
    struct test_call *right = start_login(world, "anna");
    expect_open(right); /* the cache serves no second guess */
    call_cancel(world, right);
    await_response(world, guess);
    expect_error(guess, SR_API_AUTHENTICATION_FAILED);
    for (int i = 0; i < 2; i++) {
        commit(world);
        assert_false(is_locked(world)); /* the first guess counted only once */
        expect_error(log_in(world, "anna", new_guess()), SR_API_AUTHENTICATION_FAILED);
    }
    commit(world);
    assert_true(is_locked(world));
}

static void concurrent_guesses_do_not_outrun_the_lockout(void **state)
{
    struct world *world = *state;
    configure_lockout(world);
    for (int i = 0; i < 3; i++) {
        struct test_call *guess = start_login(world, new_guess());
        await_response(world, guess);
        expect_error(guess, SR_API_AUTHENTICATION_FAILED);
    }
    size_t before = consensus.proposal_count;
    struct test_call *right = start_login(world, "anna");
    while (consensus.proposal_count == before) {
        await_message(world);
    }
    expect_error(finished(world, right), SR_API_AUTHENTICATION_FAILED);
}

static void a_failure_counts_although_consensus_was_busy(void **state)
{
    struct world *world = *state;
    configure_lockout(world);
    for (int i = 0; i < 3; i++) {
        struct test_call *guess = start_login(world, new_guess());
        consensus.reject = i == 2;
        await_response(world, guess);
        expect_error(guess, SR_API_AUTHENTICATION_FAILED);
    }
    consensus.reject = false;
    commit(world);
    expect_error(log_in(world, "anna", "anna"), SR_API_AUTHENTICATION_FAILED);
    assert_true(is_locked(world));
}

static void repeats_of_a_wrong_password_count_once(void **state)
{
    struct world *world = *state;
    configure_lockout(world);
    for (int i = 0; i < 5; i++) {
        expect_error(log_in(world, "anna", "old"), SR_API_AUTHENTICATION_FAILED);
        commit(world);
    }
    (void)token_of(log_in(world, "anna", "anna"));
    expect_error(log_in(world, "anna", "old"), SR_API_AUTHENTICATION_FAILED);
    assert_null(consensus.proposals);
    (void)token_of(start_login(world, "anna")); /* still from the cache */
}

/* ---- Other identities ---- */

static void a_certificate_authenticates_the_user_of_its_name(void **state)
{
    struct world *world = *state;
    configure(world);
    expect_error(put_as(world, "", "a"), SR_API_USER_EMPTY);
    const char *root = token_of(log_in(world, "root", "root"));
    succeeds(add_user(world, root, "tester", "")); /* the harness's default name */
    expect_error(put_as(world, "", "a"), SR_API_PERMISSION_DENIED);
    succeeds(grant_role(world, root, "tester", "care"));
    succeeds(put_as(world, "", "a"));
    expect_error(put_as(world, "wrong", "a"), SR_API_INVALID_TOKEN);
}

static void a_write_that_follows_auth_enable_in_the_log_is_identified(void **state)
{
    struct world *world = *state;
    succeeds(add_user(world, "", "root", "root"));
    succeeds(grant_role(world, "", "root", "root"));
    succeeds(add_user(world, "", "tester", ""));
    succeeds(grant_role(world, "", "tester", "root"));
    Etcdserverpb__AuthEnableRequest request = ETCDSERVERPB__AUTH_ENABLE_REQUEST__INIT;
    struct test_call *enabling = call(world, AUTH "AuthEnable", &request.base);
    while (consensus.proposals == NULL) {
        complete_reads(world, SR_API_NONE);
        iterate_until_idle(world);
    }
    struct test_call *write = call_put(world, "a", "1");
    succeeds(finished(world, enabling));
    succeeds(finished(world, write));
}

static void administrators_need_no_user_except_for_records(void **state)
{
    struct world *world = *state;
    char *administrators[] = {text("tester")};
    Etcdserverpb__CompactionRequest compaction = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    configure(world);
    expect_error(call_as(world, "", "/etcdserverpb.KV/Compact", &compaction.base),
                 SR_API_USER_EMPTY);
    world->policy.cluster.administrators = administrators;
    world->policy.cluster.administrators_count = 1;
    succeeds(call_as(world, "", "/etcdserverpb.KV/Compact", &compaction.base));
    succeeds(add_user(world, "", "other", "other"));
    expect_error(put_as(world, "", "a"), SR_API_USER_EMPTY);
    administrators[0] = text("stand-in");
    const char *root = token_of(log_in(world, "root", "root"));
    expect_error(call_as(world, root, "/etcdserverpb.KV/Compact", &compaction.base),
                 SR_API_NOT_ADMINISTRATOR);
    succeeds(add_user(world, root, "mine", "mine"));
}

/* Two hashes reveal the value that was written between them. */
static void hashes_need_permission_to_read_everything(void **state)
{
    struct world *world = *state;
    char *administrators[] = {text("tester")};
    static const char *const paths[] = {"/etcdserverpb.Maintenance/HashKV",
                                        "/etcdserverpb.Maintenance/Hash"};
    Etcdserverpb__HashRequest empty = ETCDSERVERPB__HASH_REQUEST__INIT;
    Etcdserverpb__HashKVRequest future = ETCDSERVERPB__HASH_KVREQUEST__INIT;
    const ProtobufCMessage *requests[] = {&future.base, &empty.base};
    future.revision = 1000;
    configure(world);
    world->policy.cluster.administrators = administrators;
    world->policy.cluster.administrators_count = 1;
    const char *anna = token_of(log_in(world, "anna", "anna"));
    for (size_t i = 0; i < 2; i++) {
        expect_error(call_as(world, "", paths[i], requests[i]), SR_API_USER_EMPTY);
        expect_error(call_as(world, anna, paths[i], requests[i]), SR_API_PERMISSION_DENIED);
    }
    const char *root = token_of(log_in(world, "root", "root"));
    expect_error(call_as(world, root, paths[0], requests[0]), SR_API_FUTURE_REVISION);
    succeeds(call_as(world, root, paths[1], requests[1]));
}

/* This node learns of a permission later than the client. */
static void a_denial_waits_until_the_node_is_up_to_date(void **state)
{
    struct world *world = *state;
    configure(world);
    char token[128];
    snprintf(token, sizeof(token), "%s", token_of(log_in(world, "anna", "anna")));
    Etcdserverpb__PutRequest request = ETCDSERVERPB__PUT_REQUEST__INIT;
    request.key = bytes("x");
    struct test_call *test = call_new("/etcdserverpb.KV/Put", &request.base);
    test->call.token = token;
    call_make(world, test);
    expect_open(test);
    struct sr_msg *held = consensus.reads; /* meanwhile */
    consensus.reads = NULL;
    succeeds(grant(world, token_of(log_in(world, "root", "root")), "care", WRITE, "x", ""));
    consensus.reads = held;
    succeeds(finished(world, test));
}

/* A permission can be revoked while a read waits for its read index. */
static void a_read_is_authorized_after_its_read_index(void **state)
{
    struct world *world = *state;
    char token[128];
    configure(world);
    snprintf(token, sizeof(token), "%s", token_of(log_in(world, "anna", "anna")));
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = bytes("a");
    struct test_call *test = call_new("/etcdserverpb.KV/Range", &request.base);
    test->call.token = token;
    call_make(world, test);
    expect_open(test);
    struct sr_msg *held = consensus.reads;
    consensus.reads = NULL;
    Etcdserverpb__AuthRoleDeleteRequest removal = ETCDSERVERPB__AUTH_ROLE_DELETE_REQUEST__INIT;
    removal.role = text("care");
    succeeds(
        call_as(world, token_of(log_in(world, "root", "root")), AUTH "RoleDelete", &removal.base));
    consensus.reads = held;
    expect_error(finished(world, test), SR_API_PERMISSION_DENIED);
}

static void users_see_themselves(void **state)
{
    struct world *world = *state;
    char token[128];
    configure(world);
    snprintf(token, sizeof(token), "%s", token_of(log_in(world, "anna", "anna")));
    Etcdserverpb__AuthUserGetRequest user = ETCDSERVERPB__AUTH_USER_GET_REQUEST__INIT;
    Etcdserverpb__AuthRoleGetRequest role = ETCDSERVERPB__AUTH_ROLE_GET_REQUEST__INIT;
    user.name = text("anna");
    Etcdserverpb__AuthUserGetResponse *got =
        expect_reply(call_as(world, token, AUTH "UserGet", &user.base),
                     &etcdserverpb__auth_user_get_response__descriptor);
    assert_int_equal(got->n_roles, 1);
    assert_string_equal(got->roles[0], "care");
    release(got);
    role.role = text("care");
    succeeds(call_as(world, token, AUTH "RoleGet", &role.base));
    user.name = text("root");
    role.role = text("root");
    expect_error(call_as(world, token, AUTH "UserGet", &user.base), SR_API_PERMISSION_DENIED);
    expect_error(call_as(world, token, AUTH "RoleGet", &role.base), SR_API_PERMISSION_DENIED);
    Etcdserverpb__AuthUserListRequest list = ETCDSERVERPB__AUTH_USER_LIST_REQUEST__INIT;
    expect_error(call_as(world, token, AUTH "UserList", &list.base), SR_API_PERMISSION_DENIED);
    Etcdserverpb__AuthUserListResponse *users = expect_reply(
        call_as(world, token_of(log_in(world, "root", "root")), AUTH "UserList", &list.base),
        &etcdserverpb__auth_user_list_response__descriptor);
    assert_int_equal(users->n_users, 2);
    assert_string_equal(users->users[0], "anna");
    release(users);
}

/* ---- Watches ---- */

#define GRPC_ERROR(code, text) "rpc error: code = " code " desc = etcdserver: " text

static struct test_call *watch_as(struct world *world, const char *token, const char *key,
                                  const char *end)
{
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &create;
    create.key = bytes(key);
    create.range_end = bytes(end);
    struct test_call *test = call_new("/etcdserverpb.Watch/Watch", &request.base);
    test->call.token = token;
    call_make(world, test);
    test->call.message = (struct sr_bytes){0}; /* node/rpc clears it after delivery */
    return test;
}

/* Checks the next watch response. @reason NULL: the watch is not canceled. */
static void expect_watch(struct test_call *test, bool created, const char *reason, size_t events)
{
    Etcdserverpb__WatchResponse *response =
        expect_message(test, &etcdserverpb__watch_response__descriptor);
    assert_string_equal(response->cancel_reason, reason == NULL ? "" : reason);
    assert_int_equal(response->created, created);
    assert_int_equal(response->canceled, reason != NULL);
    assert_int_equal(response->n_events, events);
    release(response);
}

static void login_required_serves_no_record_before_authentication_is_on(void **state)
{
    struct world *world = *state;
    Etcdserverpb__AuthDisableRequest disable = ETCDSERVERPB__AUTH_DISABLE_REQUEST__INIT;
    succeeds(add_user(world, "", "root", "root")); /* without the role root */
    world->policy.auth.required = true;
    expect_error(put_as(world, "", "a"), SR_API_AUTH_PENDING);
    expect_error(get_as(world, "", "a"), SR_API_AUTH_PENDING);
    struct test_call *watch = watch_as(world, "", "a", "c");
    consensus.info.is_leader = false;
    advance(world, 0);
    expect_error(watch, SR_API_AUTH_PENDING);
    expect_error(add_user(world, "", "mine", "mine"), SR_API_AUTH_PENDING);
    expect_error(log_in(world, "root", "root"), SR_API_AUTH_PENDING);

    set_policy(world, true, "auth.required", "true");
    expect_error(put_as(world, "", "a"), SR_API_USER_EMPTY);
    const char *root = token_of(log_in(world, "root", "root"));
    succeeds(put_as(world, root, "a"));
    expect_error(call_as(world, root, AUTH "AuthDisable", &disable.base), SR_API_AUTH_REQUIRED);

    set_policy(world, false, "auth.required", "false");
    expect_error(put_as(world, "", "a"), SR_API_USER_EMPTY);
    succeeds(call_as(world, root, AUTH "AuthDisable", &disable.base));
}

/* This is the state after a restore with --new-policy, until the first leader has set the policy.
 */
static void the_initial_policy_keeps_authentication_on(void **state)
{
    struct world *world = *state;
    Etcdserverpb__AuthDisableRequest disable = ETCDSERVERPB__AUTH_DISABLE_REQUEST__INIT;
    configure(world);
    const char *root = token_of(log_in(world, "root", "root"));
    world->policy.auth.required = true;
    expect_error(call_as(world, root, AUTH "AuthDisable", &disable.base), SR_API_AUTH_REQUIRED);
    world->policy.auth.required = false;
    succeeds(call_as(world, root, AUTH "AuthDisable", &disable.base));
}

static void a_watch_needs_permission_to_read(void **state)
{
    struct world *world = *state;
    char token[128];
    configure(world);
    snprintf(token, sizeof(token), "%s", token_of(log_in(world, "anna", "anna")));
    struct test_call *permitted = watch_as(world, token, "a", "c");
    expect_watch(permitted, true, NULL, 0);
    static const struct {
        bool has_token;
        const char *key;
        const char *end;
        const char *reason;
    } cases[] = {
        {true, "a", "d", GRPC_ERROR("PermissionDenied", "permission denied")},
        {true, "", "", GRPC_ERROR("PermissionDenied", "permission denied")},
        {false, "a", "c", GRPC_ERROR("InvalidArgument", "user name is empty")},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct test_call *test =
            watch_as(world, cases[i].has_token ? token : "", cases[i].key, cases[i].end);
        expect_no_message(test); /* until this node has caught up */
        complete_reads(world, SR_API_NONE);
        iterate_until_idle(world);
        expect_watch(test, true, cases[i].reason, 0);
        call_cancel(world, test);
    }
    call_cancel(world, permitted);
}

static void a_watch_is_canceled_when_its_permission_is_revoked(void **state)
{
    struct world *world = *state;
    char anna[128];
    char root[128];
    configure(world);
    snprintf(anna, sizeof(anna), "%s", token_of(log_in(world, "anna", "anna")));
    snprintf(root, sizeof(root), "%s", token_of(log_in(world, "root", "root")));
    struct test_call *test = watch_as(world, anna, "a", "c");
    struct test_call *deaf = watch_as(world, anna, "a", "c");
    struct test_call *other = watch_as(world, root, "a", "c");
    expect_watch(test, true, NULL, 0);
    expect_watch(deaf, true, NULL, 0);
    expect_watch(other, true, NULL, 0);
    succeeds(put_as(world, root, "a"));
    expect_watch(test, false, NULL, 1);
    expect_watch(deaf, false, NULL, 1);
    expect_watch(other, false, NULL, 1);
    deaf->is_not_reading = true;
    Etcdserverpb__AuthRoleDeleteRequest removal = ETCDSERVERPB__AUTH_ROLE_DELETE_REQUEST__INIT;
    removal.role = text("care");
    struct test_call *removed = call_new(AUTH "RoleDelete", &removal.base);
    removed->call.token = root;
    call_make(world, removed);
    Etcdserverpb__PutRequest request = ETCDSERVERPB__PUT_REQUEST__INIT;
    request.key = bytes("a");
    struct test_call *put = call_new("/etcdserverpb.KV/Put", &request.base);
    put->call.token = root;
    call_make(world, put);
    commit(world); /* both in one entry */
    iterate_until_idle(world);
    succeeds(removed);
    succeeds(put);
    expect_watch(test, false, GRPC_ERROR("PermissionDenied", "permission denied"), 0);
    expect_no_message(test);
    expect_watch(other, false, NULL, 1);
    expect_open(deaf);
    advance(world, 0);
    expect_error(deaf, SR_API_PERMISSION_DENIED); /* the only way to notify this client */
    call_cancel(world, test);
    call_cancel(world, other);
}

/* A progress request detects that the watcher has lost its permission. */
static void a_progress_request_detects_a_revoked_permission(void **state)
{
    struct world *world = *state;
    char anna[128];
    char root[128];
    configure(world);
    snprintf(anna, sizeof(anna), "%s", token_of(log_in(world, "anna", "anna")));
    snprintf(root, sizeof(root), "%s", token_of(log_in(world, "root", "root")));
    struct test_call *test = watch_as(world, anna, "a", "c");
    expect_watch(test, true, NULL, 0);
    Etcdserverpb__AuthRoleDeleteRequest removal = ETCDSERVERPB__AUTH_ROLE_DELETE_REQUEST__INIT;
    removal.role = text("care");
    struct test_call *removed = call_new(AUTH "RoleDelete", &removal.base);
    removed->call.token = root;
    call_make(world, removed);
    commit(world); /* no loop iteration yet */
    test->is_not_reading = true;
    Etcdserverpb__WatchProgressRequest progress = ETCDSERVERPB__WATCH_PROGRESS_REQUEST__INIT;
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST;
    request.progress_request = &progress;
    assert_false(call_send_message(world, test, &request.base));
    iterate_until_idle(world);
    succeeds(removed);
    test->is_not_reading = false;
    succeeds(put_as(world, root, "a"));
    expect_no_message(test); /* the stream has space again, but nothing is sent */
    advance(world, 0);
    expect_error(test, SR_API_PERMISSION_DENIED);
}

static void watches_created_before_auth_enable_need_a_user_too(void **state)
{
    struct world *world = *state;
    struct test_call *test = watch_as(world, "", "a", "");
    expect_watch(test, true, NULL, 0);
    configure(world);
    iterate_until_idle(world);
    advance(world, 0);
    expect_watch(test, false, GRPC_ERROR("InvalidArgument", "user name is empty"), 0);
    call_cancel(world, test);
}

/* ---- Long calls ---- */

#define LOG_IN_AGAIN "strongroom: the auth token of this call is no longer valid: log in again"

static void expire_tokens(struct world *world)
{
    world->policy.auth.token_max_age_ms = 1;
    test_clock_advance(5);
}

static struct test_call *open_watch(struct world *world, char token[128])
{
    configure(world);
    snprintf(token, 128, "%s", token_of(log_in(world, "anna", "anna")));
    struct test_call *test = watch_as(world, token, "a", "c");
    expect_watch(test, true, NULL, 0);
    return test;
}

static void a_watch_ends_when_its_token_expires(void **state)
{
    struct world *world = *state;
    char token[128];
    struct test_call *test = open_watch(world, token);
    advance(world, 0);
    expect_open(test);
    expire_tokens(world);
    advance(world, 0);
    expect_no_message(test); /* clients do not resume a canceled watcher */
    expect_status(test, SR_GRPC_UNAVAILABLE, LOG_IN_AGAIN);

    test = watch_as(world, token, "a", "c"); /* some clients log in only after this response */
    advance(world, 0);
    complete_reads(world, SR_API_NONE);
    iterate_until_idle(world);
    expect_watch(test, true, GRPC_ERROR("Unauthenticated", "invalid auth token"), 0);
    call_cancel(world, test);
}

static void a_new_watcher_with_an_expired_token_ends_the_call(void **state)
{
    struct world *world = *state;
    char token[128];
    struct test_call *test = open_watch(world, token);
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &create;
    create.key = bytes("b");
    expire_tokens(world);
    assert_false(call_send_message(world, test, &request.base));
    assert_null(consensus.reads);
    advance(world, 0);
    expect_no_message(test);
    expect_status(test, SR_GRPC_UNAVAILABLE, LOG_IN_AGAIN);
}

static void a_watch_gets_no_event_after_a_password_change(void **state)
{
    struct world *world = *state;
    char token[128];
    struct test_call *test = open_watch(world, token);
    const char *root = token_of(log_in(world, "root", "root"));
    succeeds(set_password(world, root, "anna", "other", ""));
    succeeds(put_as(world, root, "a"));
    advance(world, 0);
    expect_no_message(test);
    expect_status(test, SR_GRPC_UNAVAILABLE, LOG_IN_AGAIN);
}

/* A stream that has sent its first message, and waits for its client. */
static struct test_call *open_range_stream(struct world *world, const char *token)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = bytes("a");
    request.range_end = bytes("b");
    request.serializable = true;
    struct test_call *test = call_new("/etcdserverpb.KV/RangeStream", &request.base);
    test->call.token = token;
    call_make(world, test);
    test->is_full = true;
    iterate_until_idle(world);
    expect_open(test);
    assert_true(test->sent.size > 0);
    sr_buf_clear(&test->sent);
    return test;
}

static void a_range_stream_ends_with_its_permission_or_token(void **state)
{
    struct world *world = *state;
    char anna[128];
    char root[128];
    put_many(world, "a", 500);
    configure(world);
    snprintf(anna, sizeof(anna), "%s", token_of(log_in(world, "anna", "anna")));
    snprintf(root, sizeof(root), "%s", token_of(log_in(world, "root", "root")));
    struct test_call *revoked = open_range_stream(world, anna);
    struct test_call *expired = open_range_stream(world, root);
    Etcdserverpb__AuthRoleDeleteRequest removal = ETCDSERVERPB__AUTH_ROLE_DELETE_REQUEST__INIT;
    removal.role = text("care");
    succeeds(call_as(world, root, AUTH "RoleDelete", &removal.base));
    revoked->is_full = false;
    world->handler.on_wake(world->handler.arg);
    iterate_until_idle(world);
    expect_no_message(revoked);
    expect_error(revoked, SR_API_PERMISSION_DENIED);
    expire_tokens(world);
    expired->is_full = false;
    advance(world, 0);
    iterate_until_idle(world);
    expect_no_message(expired);
    expect_error(expired, SR_API_INVALID_TOKEN);
}

static void a_long_read_is_authorized_for_each_batch(void **state)
{
    struct world *world = *state;
    char anna[128];
    char root[128];
    put_many(world, "a", 2 * SR_READ_BATCH_KEYS);
    configure(world);
    snprintf(anna, sizeof(anna), "%s", token_of(log_in(world, "anna", "anna")));
    snprintf(root, sizeof(root), "%s", token_of(log_in(world, "root", "root")));
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = bytes("a");
    request.range_end = bytes("b");
    request.serializable = true;
    struct test_call *read = call_new("/etcdserverpb.KV/Range", &request.base);
    read->call.token = anna;
    call_make(world, read);
    assert_true(iterate(world)); /* the first batch */
    expect_open(read);
    Etcdserverpb__AuthRoleDeleteRequest removal = ETCDSERVERPB__AUTH_ROLE_DELETE_REQUEST__INIT;
    removal.role = text("care");
    succeeds(call_as(world, root, AUTH "RoleDelete", &removal.base));
    expect_error(read, SR_API_PERMISSION_DENIED);
}

static void an_export_ends_with_its_role(void **state)
{
    struct world *world = *state;
    char root[128];
    configure(world);
    snprintf(root, sizeof(root), "%s", token_of(log_in(world, "root", "root")));
    succeeds(add_role(world, root, "export"));
    succeeds(grant_role(world, root, "root", "export"));
    struct test_call *test = call_new_raw("/etcdserverpb.Maintenance/Snapshot", "", 0);
    test->call.token = root;
    test->is_not_reading = true;
    call_make(world, test);
    advance(world, 0);
    expect_open(test);
    Etcdserverpb__AuthRoleDeleteRequest removal = ETCDSERVERPB__AUTH_ROLE_DELETE_REQUEST__INIT;
    removal.role = text("export");
    succeeds(call_as(world, root, AUTH "RoleDelete", &removal.base));
    advance(world, 0);
    expect_error(test, SR_API_EXPORT_DENIED);
}

static void an_observer_ends_when_its_token_expires(void **state)
{
    struct world *world = *state;
    char token[128];
    configure(world);
    snprintf(token, sizeof(token), "%s", token_of(log_in(world, "anna", "anna")));
    struct test_call *test = call_new_raw("/v3electionpb.Election/Observe", "\n\1a", 3);
    test->call.token = token;
    call_make(world, test);
    iterate_until_idle(world);
    complete_reads(world, SR_API_NONE);
    iterate_until_idle(world);
    expect_open(test);
    expire_tokens(world);
    advance(world, 0);
    iterate_until_idle(world);
    expect_status(test, SR_GRPC_UNAVAILABLE, LOG_IN_AGAIN);
}

static void revoke_care(struct world *world)
{
    Etcdserverpb__AuthRoleDeleteRequest removal = ETCDSERVERPB__AUTH_ROLE_DELETE_REQUEST__INIT;
    removal.role = text("care");
    struct test_call *test = call_new(AUTH "RoleDelete", &removal.base);
    test->call.actor = "root";
    call_make(world, test);
    commit(world);
    iterate_until_idle(world);
    succeeds(test);
}

/* ---- Renewals ---- */

static void grant_lease(struct world *world)
{
    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    request.id = 1;
    request.ttl = 600;
    succeeds(call_as(world, "", "/etcdserverpb.Lease/LeaseGrant", &request.base));
}

static void attach(struct world *world, const char *token, const char *key)
{
    Etcdserverpb__PutRequest request = ETCDSERVERPB__PUT_REQUEST__INIT;
    request.key = bytes(key);
    request.lease = 1;
    succeeds(call_as(world, token, "/etcdserverpb.KV/Put", &request.base));
}

static struct test_call *start_renewal(struct world *world)
{
    struct test_call *test = call_new_raw("/etcdserverpb.Lease/LeaseKeepAlive", "\10\1", 2);
    test->call.actor = "anna";
    call_make(world, test);
    call_half_close(world, test);
    return test;
}

static void a_renewal_reads_the_keys_of_its_lease_once(void **state)
{
    struct world *world = *state;
    grant_lease(world);
    attach(world, "", "a");
    configure(world);
    for (int i = 0; i < 3; i++) {
        struct test_call *test = start_renewal(world);
        assert_int_equal(consensus.reads != NULL, i > 0); /* reading takes an iteration */
        succeeds(finished(world, test));
        attach(world, token_of(log_in(world, "anna", "anna")), "b");
    }
    attach(world, token_of(log_in(world, "root", "root")), "c");
    struct test_call *test = start_renewal(world);
    iterate_until_idle(world);
    assert_int_equal(sr_container(consensus.reads, struct sr_read, msg)->lease_count, 0);
    expect_error(finished(world, test), SR_API_PERMISSION_DENIED);
}

static unsigned thread_batches;

/* In a world with read threads, every read runs on one, as if no page were cached. */
WRAP(bool, api_read_threads_want, (struct api_read_threads * threads, enum api_read_size size))
{
    (void)size;
    thread_batches++;
    return __real_api_read_threads_want(threads, API_READ_BULK);
}

static bool has_requested_read(struct world *world)
{
    world->handler.on_wake(world->handler.arg);
    iterate_until_idle(world);
    return consensus.reads != NULL;
}

static void a_renewal_reads_uncached_keys_on_a_thread(void **state)
{
    struct world *world = *state;
    grant_lease(world);
    attach(world, "", "a");
    configure(world);
    for (size_t is_denied = 0; is_denied < 2; is_denied++) {
        thread_batches = 0;
        struct test_call *test = start_renewal(world);
        WAIT_UNTIL(has_requested_read(world));
        assert_int_equal(thread_batches, 1);
        assert_int_equal(sr_container(consensus.reads, struct sr_read, msg)->lease_count,
                         !is_denied);
        complete_reads(world, SR_API_NONE);
        await_response(world, test);
        assert_int_equal(test->code, is_denied ? SR_GRPC_PERMISSION_DENIED : SR_GRPC_OK);
        call_free(test);
        attach(world, token_of(log_in(world, "root", "root")), "c");
    }
}

/* Behind those, the lease would expire although its holder renews it. */
static void a_renewal_does_not_queue_behind_long_reads(void **state)
{
    struct world *world = *state;
    grant_lease(world);
    attach(world, "", "a");
    configure(world);
    struct test_call *test = start_renewal(world);
    struct api_identity *identity = test->call.identity;
    struct sr_quota *time = &identity->share->quotas[SR_RESOURCE_LOOP_TIME];
    time->limit = 1;
    time->used = 2;
    identity->running_count += SR_LONG_READS_MAX;
    iterate_until_idle(world);
    assert_null(consensus.reads); /* it does wait for its share of time */
    time->used = 0;
    time->limit = INT64_MAX;
    advance(world, 100);
    iterate_until_idle(world);
    bool is_waiting = !sr_list_is_empty(&identity->stalled);
    identity->running_count -= SR_LONG_READS_MAX;
    assert_false(is_waiting);
    succeeds(finished(world, test));
}

static struct world *racing_world;

/* Applies the proposals just after the loop has read the permissions, as the apply thread can. */
WRAP(struct sr_access *, api_lend_access,
     (struct sr_api * api, Strongroom__Caller *caller, struct api_batch *batch))
{
    if (racing_world != NULL && thread_batches == 2) {
        commit(SR_TAKE(racing_world));
    }
    return __real_api_lend_access(api, caller, batch);
}

/* Only the first batch has a key that the user loses, and only the last has the new permissions. */
static void a_renewal_checks_all_keys_with_the_same_permissions(void **state)
{
    struct world *world = *state;
    grant_lease(world);
    for (int i = 0; i < SR_READ_BATCH_KEYS + 10; i++) {
        char key[16];
        snprintf(key, sizeof(key), "b%05d", i);
        attach(world, "", key);
    }
    (void)sr_store_freeze(world->store, true);
    assert_int_equal(sr_store_flush(world->store, NULL), SR_OK);
    attach(world, "", "0"); /* the keys in memory are read first */
    succeeds(add_role(world, "", "first"));
    succeeds(grant(world, "", "first", READWRITE, "0", "1"));
    configure(world);
    succeeds(grant_role(world, token_of(log_in(world, "root", "root")), "anna", "first"));

    Etcdserverpb__AuthRoleDeleteRequest request = ETCDSERVERPB__AUTH_ROLE_DELETE_REQUEST__INIT;
    request.role = text("first");
    struct test_call *removal = call_new(AUTH "RoleDelete", &request.base);
    removal->call.actor = "root";
    call_make(world, removal);
    thread_batches = 0;
    racing_world = world;
    struct test_call *test = start_renewal(world);
    WAIT_UNTIL(has_requested_read(world));
    assert_null(racing_world);
    assert_int_equal(sr_container(consensus.reads, struct sr_read, msg)->lease_count, 0);
    succeeds(removal);
    call_cancel(world, test);
}

static void a_renewal_is_authorized_after_its_read_index(void **state)
{
    struct world *world = *state;
    grant_lease(world);
    configure(world);
    attach(world, token_of(log_in(world, "anna", "anna")), "a");
    struct test_call *test = start_renewal(world);
    revoke_care(world);
    complete_reads(world, SR_API_NONE);
    iterate_until_idle(world);
    advance(world, 0);
    expect_no_message(finished(world, test));
    expect_error(test, SR_API_PERMISSION_DENIED);
}

static void a_json_client_may_retry_a_renewal_with_a_new_token(void **state)
{
    struct world *world = *state;
    configure(world);
    struct test_call *test = call_new_raw("/etcdserverpb.Lease/LeaseKeepAlive", "", 0);
    test->call.token = "expired";
    test->call.is_json = true;
    call_make(world, test);
    expect_status(finished(world, test), SR_GRPC_UNAVAILABLE, LOG_IN_AGAIN);
}

/* ---- The age of permissions ---- */

static void a_lagging_node_stops_trusting_its_permissions(void **state)
{
    struct world *world = *state;
    char token[128];
    put_many(world, "a", 500);
    struct test_call *watch = open_watch(world, token);
    struct test_call *range = open_range_stream(world, token);
    world->policy.auth.max_staleness_ms = 3000;
    for (int i = 0; i < 10; i++) {
        advance(world, 1000);
        complete_reads(world, SR_API_NONE);
        iterate_until_idle(world);
    }
    advance(world, 1000);
    expect_open(watch);
    test_clock_advance(3001);
    complete_reads(world, SR_API_NONE); /* it confirms only the time of its request */
    iterate_until_idle(world);
    range->is_full = false;
    advance(world, 0);
    iterate_until_idle(world);
    expect_error(watch, SR_API_PERMISSIONS_STALE);
    expect_no_message(range);
    expect_error(range, SR_API_PERMISSIONS_STALE);

    complete_reads(world, SR_API_TIMED_OUT);
    iterate_until_idle(world);
    watch = watch_as(world, token, "a", "c");
    expect_no_message(watch);
    complete_reads(world, SR_API_NONE);
    iterate_until_idle(world);
    expect_watch(watch, true, NULL, 0);
    call_cancel(world, watch);
}

static void a_denied_watch_survives_a_busy_consensus(void **state)
{
    struct world *world = *state;
    configure(world);
    consensus.reject = true;
    struct test_call *test = watch_as(world, "", "a", "");
    expect_watch(test, true, GRPC_ERROR("InvalidArgument", "user name is empty"), 0);
    call_cancel(world, test);
}

/* ---- Passwords ---- */

static void passwords_follow_the_rules(void **state)
{
    struct world *world = *state;
    world->policy.auth.password_min_length = 10;
    world->policy.auth.password_min_classes = 3;
    expect_status(add_user(world, "", "root", "Ab1"), SR_GRPC_INVALID_ARGUMENT,
                  "strongroom: the password needs at least 10 characters");
    expect_status(
        add_user(world, "", "root", "abcdefghijk"), SR_GRPC_INVALID_ARGUMENT,
        "strongroom: the password needs at least 3 of these: lowercase letters, uppercase letters, "
        "digits, other characters");
    expect_status(add_user(world, "", "root", "P4ssw0rd!2024"), SR_GRPC_INVALID_ARGUMENT,
                  "strongroom: the password is too common, or matches the user name");
    expect_status(add_user(world, "", "magdalena", "Magdalena99!"), SR_GRPC_INVALID_ARGUMENT,
                  "strongroom: the password is too common, or matches the user name");
    succeeds(add_user(world, "", "root", "Grünkohl mit 7 Birnen"));
    Etcdserverpb__AuthUserAddRequest request = ETCDSERVERPB__AUTH_USER_ADD_REQUEST__INIT;
    Authpb__UserAddOptions options = AUTHPB__USER_ADD_OPTIONS__INIT;
    options.no_password = true;
    request.name = text("machine");
    request.options = &options;
    succeeds(call_as(world, "", AUTH "UserAdd", &request.base));
}

static bool has_text(const struct sr_buf *buf, const char *needle)
{
    return memmem(buf->data, buf->size, needle, strlen(needle)) != NULL;
}

/* Commands are written to disks and sent to peers, so they must not contain tokens either. */
static void no_password_is_in_a_command(void **state)
{
    struct world *world = *state;
    Etcdserverpb__AuthUserAddRequest request = ETCDSERVERPB__AUTH_USER_ADD_REQUEST__INIT;
    request.name = text("stand-in");
    request.password = text("open sesame");
    struct test_call *test = call(world, AUTH "UserAdd", &request.base);
    await_message(world);
    struct sr_proposal *proposal = take_proposal();
    assert_true(has_text(&proposal->command, "stand-in"));
    assert_true(has_text(&proposal->command, "$argon2id$"));
    assert_false(has_text(&proposal->command, "sesame"));
    assert_true(test->call.is_secret); /* rpc wipes it */
    sr_proposal_free(proposal);
    call_cancel(world, test);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_open, world_close)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_password_becomes_a_token),
        TEST(a_repeated_login_gets_the_same_token),
        TEST(a_concurrent_password_change_fails_the_login),
        TEST(another_member_cannot_forge_a_password_check),
        TEST(bcrypt_hashes_are_accepted_and_checked),
        TEST(tokens_expire),
        TEST(a_token_that_expires_during_a_write_is_reported_as_invalid),
        TEST(token_uses_are_replicated),
        TEST(guessing_locks_a_user_out),
        TEST(a_write_that_follows_auth_enable_in_the_log_is_identified),
        TEST(repeats_of_a_wrong_password_count_once),
        TEST(a_guess_that_misses_the_cache_counts_at_once),
        TEST(concurrent_guesses_do_not_outrun_the_lockout),
        TEST(a_failure_counts_although_consensus_was_busy),
        TEST(a_certificate_authenticates_the_user_of_its_name),
        TEST(administrators_need_no_user_except_for_records),
        TEST(hashes_need_permission_to_read_everything),
        TEST(a_denial_waits_until_the_node_is_up_to_date),
        TEST(a_read_is_authorized_after_its_read_index),
        TEST(users_see_themselves),
        TEST(login_required_serves_no_record_before_authentication_is_on),
        TEST(the_initial_policy_keeps_authentication_on),
        TEST(a_watch_needs_permission_to_read),
        TEST(a_watch_is_canceled_when_its_permission_is_revoked),
        TEST(a_progress_request_detects_a_revoked_permission),
        TEST(watches_created_before_auth_enable_need_a_user_too),
        TEST(a_watch_ends_when_its_token_expires),
        TEST(a_new_watcher_with_an_expired_token_ends_the_call),
        TEST(a_watch_gets_no_event_after_a_password_change),
        TEST(a_range_stream_ends_with_its_permission_or_token),
        TEST(a_long_read_is_authorized_for_each_batch),
        TEST(an_export_ends_with_its_role),
        TEST(an_observer_ends_when_its_token_expires),
        TEST(a_renewal_reads_the_keys_of_its_lease_once),
        cmocka_unit_test_setup_teardown(a_renewal_reads_uncached_keys_on_a_thread,
                                        world_open_with_read_threads, world_close),
        TEST(a_renewal_does_not_queue_behind_long_reads),
        cmocka_unit_test_setup_teardown(a_renewal_checks_all_keys_with_the_same_permissions,
                                        world_open_with_read_threads, world_close),
        TEST(a_renewal_is_authorized_after_its_read_index),
        TEST(a_json_client_may_retry_a_renewal_with_a_new_token),
        TEST(a_lagging_node_stops_trusting_its_permissions),
        TEST(a_denied_watch_survives_a_busy_consensus),
        TEST(passwords_follow_the_rules),
        TEST(no_password_is_in_a_command),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
