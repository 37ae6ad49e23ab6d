/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests users, roles, and sessions in the replicated state: validation of each command,
 * authorization at apply time, and persistence across restarts, snapshots, and backups. Backups
 * omit sessions.
 */
#include "tests/unit/storage/user_commands.h"

#include "proto/limits.h"
#include "storage/mvcc/system_record.h"
#include "storage/snapshot/snapshot.h"
#include "storage/state/core/context.h"
#include "storage/state/policy/policy_state.h"
#include "tests/unit/storage/policy_commands.h"

enum { READ, WRITE, READWRITE };

static struct sr_access *access_of(struct fixture *fixture)
{
    static struct sr_access *access;
    sr_access_free(access);
    access = sr_access_new();
    if (fixture == NULL) {
        sr_access_free(access);
        access = NULL;
        return NULL;
    }
    sr_access_refresh(access, fixture->store);
    return access;
}

static int teardown(void **state)
{
    (void)access_of(NULL);
    return commands_teardown(state);
}

/* Enables authentication with root and "anna", whose role "care" may read and write ["a", "c"). */
static void configure(struct fixture *fixture)
{
    applied(fixture, add_user("root", "hash"));
    applied(fixture, grant_role("root", "root"));
    applied(fixture, add_user("anna", "hash"));
    applied(fixture, add_role("care"));
    applied(fixture, grant_permission("care", READWRITE, "a", "c"));
    applied(fixture, grant_role("anna", "care"));
    applied(fixture, enable_auth());
}

/* ---- Users and roles ---- */

static void changes_are_checked_as_in_etcd(void **state)
{
    struct fixture *fixture = *state;
    apply_fails(fixture, enable_auth(), SR_API_ROOT_USER_NOT_FOUND);
    apply_fails(fixture, add_user("", "h"), SR_API_USER_EMPTY);
    applied(fixture, add_user("root", "h"));
    apply_fails(fixture, add_user("root", "h"), SR_API_USER_EXISTS);
    apply_fails(fixture, enable_auth(), SR_API_ROOT_ROLE_NOT_FOUND);
    apply_fails(fixture, grant_role("unknown", "root"), SR_API_USER_NOT_FOUND);
    apply_fails(fixture, grant_role("root", "care"), SR_API_ROLE_NOT_FOUND);
    applied(fixture, grant_role("root", "root")); /* this role need not exist */
    apply_fails(fixture, revoke_role("root", "care"), SR_API_ROLE_NOT_GRANTED);
    apply_fails(fixture, revoke_role("unknown", "care"), SR_API_USER_NOT_FOUND);
    apply_fails(fixture, set_password("unknown", "h"), SR_API_USER_NOT_FOUND);
    apply_fails(fixture, delete_user("unknown"), SR_API_USER_NOT_FOUND);
    apply_fails(fixture, add_role(""), SR_API_ROLE_EMPTY);
    applied(fixture, add_role("care"));
    apply_fails(fixture, add_role("care"), SR_API_ROLE_EXISTS);
    apply_fails(fixture, delete_role("none"), SR_API_ROLE_NOT_FOUND);
    apply_fails(fixture, grant_permission("none", READ, "a", ""), SR_API_ROLE_NOT_FOUND);
    apply_fails(fixture, grant_permission("care", READ, "", ""), SR_API_INVALID_AUTH_MANAGEMENT);
    apply_fails(fixture, grant_permission("care", READ, "b", "a"), SR_API_INVALID_AUTH_MANAGEMENT);
    apply_fails(fixture, grant_permission("care", 3, "a", "b"), SR_API_INVALID_AUTH_MANAGEMENT);
    apply_fails(fixture, revoke_permission("care", "a", ""), SR_API_PERMISSION_NOT_GRANTED);
    applied(fixture, enable_auth());
    applied(fixture, as("root", enable_auth()));
    apply_fails(fixture, as("root", delete_user("root")), SR_API_INVALID_AUTH_MANAGEMENT);
    apply_fails(fixture, as("root", delete_role("root")), SR_API_INVALID_AUTH_MANAGEMENT);
    apply_fails(fixture, as("root", revoke_role("root", "root")), SR_API_INVALID_AUTH_MANAGEMENT);
    applied(fixture, as("root", disable_auth()));
    applied(fixture, disable_auth());
    applied(fixture, delete_user("root"));
}

static uint64_t revision_of(struct fixture *fixture)
{
    return sr_access_auth_state(access_of(fixture))->revision;
}

static void the_auth_revision_counts_what_etcd_counts(void **state)
{
    struct fixture *fixture = *state;
    assert_int_equal(revision_of(fixture), 1);
    applied(fixture, add_user("root", "h"));
    assert_int_equal(revision_of(fixture), 2);
    applied(fixture, grant_role("root", "root"));
    applied(fixture, grant_role("root", "root")); /* no change */
    assert_int_equal(revision_of(fixture), 3);
    applied(fixture, enable_auth());
    assert_int_equal(revision_of(fixture), 3);
    applied(fixture, policy_init("auth.max_login_attempts=3"));
    assert_int_equal(revision_of(fixture), 3);
    applied(fixture, as("root", disable_auth()));
    assert_int_equal(revision_of(fixture), 4);
    assert_int_equal(sr_store_revision(fixture->store),
                     1); /* the key-value revision is unchanged */
}

static void deleting_a_role_revokes_it_from_users(void **state)
{
    struct fixture *fixture = *state;
    configure(fixture);
    applied(fixture, as("root", delete_role("care")));
    applied(fixture, as("root", add_role("care")));
    assert_int_equal(sr_access_user(access_of(fixture), "anna")->n_roles, 0);
}

static void permissions_are_replaced_and_revoked_individually(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, add_role("r"));
    applied(fixture, grant_permission("r", READ, "b", ""));
    applied(fixture, grant_permission("r", READ, "a", "z"));
    applied(fixture, grant_permission("r", READ, "a", ""));
    applied(fixture, grant_permission("r", WRITE, "a", "z"));
    const Strongroom__Role *role = sr_access_role(access_of(fixture), "r");
    assert_int_equal(role->n_permissions, 3);
    assert_int_equal(role->permissions[0]->range_end.len, 0);
    assert_int_equal(role->permissions[1]->permtype, WRITE);
    assert_int_equal(role->permissions[2]->key.data[0], 'b');
    apply_fails(fixture, revoke_permission("r", "a", "y"), SR_API_PERMISSION_NOT_GRANTED);
    applied(fixture, revoke_permission("r", "a", "z"));
    assert_int_equal(sr_access_role(access_of(fixture), "r")->n_permissions, 2);
}

/* The auth state must always fit in the first chunk of a snapshot. */
static void the_auth_state_size_is_limited(void **state)
{
    struct fixture *fixture = *state;
    char name[SR_USER_NAME_BYTES_MAX + 2] = {0};
    memset(name, 'x', SR_USER_NAME_BYTES_MAX + 1);
    apply_fails(fixture, add_user(name, ""), SR_API_USER_NAME_TOO_LONG);
    apply_fails(fixture, add_role(name), SR_API_USER_NAME_TOO_LONG);
    char *key = commands_alloc(200001);
    memset(key, 'k', 200000);
    applied(fixture, add_role("r"));
    for (int i = 0; i < 3; i++) {
        key[0]++;
        applied(fixture, grant_permission("r", READ, key, ""));
    }
    key[0]++;
    apply_fails(fixture, grant_permission("r", READ, key, ""), SR_API_USERS_FULL);
    assert_int_equal(sr_access_role(access_of(fixture), "r")->n_permissions, 3);
    applied(fixture, delete_role("r"));
}

/* ---- Authorization at apply time ---- */

static void commands_are_authorized_at_their_log_position(void **state)
{
    struct fixture *fixture = *state;
    applied(fixture, put_text("a", "1"));
    configure(fixture);
    apply_fails(fixture, put_text("a", "2"),
                SR_API_USER_EMPTY); /* proposed before auth was enabled */
    apply_fails(fixture, as("", put_text("a", "2")), SR_API_USER_EMPTY);
    apply_fails(fixture, as("unknown", put_text("a", "2")), SR_API_INVALID_TOKEN);
    applied(fixture, as("anna", put_text("a", "2")));
    apply_fails(fixture, as("anna", put_text("c", "2")), SR_API_PERMISSION_DENIED);
    applied(fixture, as("root", put_text("c", "2")));
    apply_fails(fixture, as("anna", compact(2)), SR_API_PERMISSION_DENIED);
    apply_fails(fixture, as("anna", add_role("mine")), SR_API_PERMISSION_DENIED);
    apply_fails(fixture, add_role("mine"), SR_API_USER_EMPTY);
    /* Within one entry, a permission applies up to the command that revokes it. */
    struct sr_buf batch = {0};
    struct sr_err err = {0};
    batch_add(&batch, as("anna", put_text("b", "1")));
    batch_add(&batch, as("root", revoke_permission("care", "a", "c")));
    batch_add(&batch, as("anna", put_text("b", "2")));
    fixture_ok(apply_batch(fixture, &batch, &err), &err);
    sr_buf_close(&batch);
    assert_int_equal(outcomes.list[0].error, SR_API_NONE);
    assert_int_equal(outcomes.list[1].error, SR_API_NONE);
    assert_int_equal(outcomes.list[2].error, SR_API_PERMISSION_DENIED);
    assert_string_equal(fixture_get(fixture, "b", INT64_MAX), "1");
}

/* The stored result may contain data that the user may no longer read. */
static void a_retry_is_authorized_again(void **state)
{
    struct fixture *fixture = *state;
    configure(fixture);
    applied(fixture, as("anna", with_id(put_text("a", "1"), 7)));
    applied(fixture, as("anna", with_id(put_text("a", "1"), 7)));
    applied(fixture, as("root", revoke_role("anna", "care")));
    apply_fails(fixture, as("anna", with_id(put_text("a", "1"), 7)), SR_API_PERMISSION_DENIED);
}

static void a_password_change_rejects_commands_in_flight(void **state)
{
    struct fixture *fixture = *state;
    configure(fixture);
    uint64_t since = sr_access_user(access_of(fixture), "anna")->password_revision;
    Strongroom__Command *before = as("anna", put_text("a", "1"));
    before->user->password_revision = since;
    applied(fixture, before);
    applied(fixture, as("root", set_password("anna", "other")));
    before = as("anna", put_text("a", "2"));
    before->user->password_revision = since;
    apply_fails(fixture, before, SR_API_INVALID_TOKEN);
    applied(fixture, as("anna", put_text("a", "2"))); /* by certificate */
}

static void administrators_need_no_role_for_the_cluster(void **state)
{
    struct fixture *fixture = *state;
    configure(fixture);
    applied(fixture, as("root", put_text("a", "1")));
    Strongroom__Command *command = as("", compact(2));
    apply_fails(fixture, command, SR_API_USER_EMPTY);
    command = as("", compact(2));
    command->user->administrator = true;
    applied(fixture, command);
    command = as("", put_text("a", "1"));
    command->user->administrator = true;
    apply_fails(fixture, command, SR_API_USER_EMPTY);
    command = as("", add_user("me", "h"));
    command->user->administrator = true;
    applied(fixture, command);
}

/* Every operation of a transaction is authorized, in both branches and at any depth. */
static void every_operation_of_a_transaction_is_authorized(void **state)
{
    struct fixture *fixture = *state;
    configure(fixture);
    applied(fixture, as("root", grant_permission("care", READ, "r", "")));
    applied(fixture, as("root", grant_permission("care", WRITE, "w", "")));
    Etcdserverpb__RequestOp *read = op_range(range_request("r", ""));
    Etcdserverpb__RequestOp *write = op_put(put_request("w", ""));
    Etcdserverpb__RequestOp *bad_read = op_range(range_request("w", ""));
    Etcdserverpb__RequestOp *bad_write = op_put(put_request("r", ""));
    const int equal = ETCDSERVERPB__COMPARE__COMPARE_RESULT__EQUAL;
    applied(fixture, as("anna", txn(otherwise(then(txn_request(), write), read))));
    applied(fixture,
            as("anna", txn(when(then(txn_request(), write), compare_value("r", equal, "")))));
    Etcdserverpb__PutRequest *peeks = put_request("w", "");
    peeks->prev_kv = true;
    Etcdserverpb__DeleteRangeRequest *deletes = delete_request("w", "");
    applied(fixture, as("anna", del(deletes)));
    deletes = delete_request("w", "");
    deletes->prev_kv = true;
    Etcdserverpb__TxnRequest *const denied[] = {
        then(txn_request(), bad_write),
        otherwise(txn_request(), bad_write),
        otherwise(then(txn_request(), write), bad_read),
        then(txn_request(), op_txn(then(txn_request(), bad_write))),
        otherwise(txn_request(), op_txn(otherwise(txn_request(), bad_write))),
        when(then(txn_request(), write), compare_value("w", equal, "")),
        when(then(txn_request(), write), compare_new("a", "x", 0, equal)),
        then(txn_request(), op_txn(when(txn_request(), compare_value("w", equal, "")))),
        then(txn_request(), op_put(peeks)),
        then(txn_request(), op_delete(deletes)),
        then(txn_request(), op_delete(delete_request("w", "x"))),
    };
    for (size_t i = 0; i < sizeof(denied) / sizeof(denied[0]); i++) {
        apply_fails(fixture, as("anna", txn(denied[i])), SR_API_PERMISSION_DENIED);
    }
}

/* ---- Sessions ---- */

static struct sr_user_session *session_of(struct fixture *fixture, uint64_t token)
{
    uint8_t hash[SR_SESSION_TOKEN_BYTES] = {0};
    memcpy(hash, &token, sizeof(token));
    return sr_access_session(access_of(fixture), hash);
}

static void a_login_makes_a_session(void **state)
{
    struct fixture *fixture = *state;
    configure(fixture);
    uint64_t since = sr_access_user(access_of(fixture), "anna")->password_revision;
    apply_fails(fixture, log_in("anna", since + 1, 1), SR_API_AUTHENTICATION_FAILED);
    apply_fails(fixture, log_in("unknown", since, 1), SR_API_AUTHENTICATION_FAILED);
    applied(fixture, at(5000, log_in("anna", since, 1)));
    applied(fixture, at(6000, log_in("anna", since, 2)));
    assert_string_equal(session_of(fixture, 1)->record->user, "anna");
    assert_int_equal(session_of(fixture, 1)->used_ms, 5000);
    assert_null(session_of(fixture, 3));
    applied(fixture, use_session(1, 9000));
    applied(fixture, use_session(1, 7000)); /* an earlier use, reported by another node */
    applied(fixture, use_session(99, 9000));
    assert_int_equal(session_of(fixture, 1)->used_ms, 9000);
    assert_int_equal(session_of(fixture, 2)->used_ms, 6000);
    applied(fixture, as("root", set_password("anna", "other")));
    assert_null(session_of(fixture, 1));
    since = sr_access_user(access_of(fixture), "anna")->password_revision;
    applied(fixture, log_in("anna", since, 3));
    applied(fixture, as("root", disable_auth()));
    assert_null(session_of(fixture, 3));
    apply_fails(fixture, log_in("anna", since, 4), SR_API_AUTH_NOT_ENABLED);
}

static void the_oldest_sessions_are_evicted(void **state)
{
    struct fixture *fixture = *state;
    configure(fixture);
    uint64_t anna = sr_access_user(access_of(fixture), "anna")->password_revision;
    uint64_t root = sr_access_user(access_of(fixture), "root")->password_revision;
    applied(fixture, log_in("root", root, 1000000));
    for (uint64_t i = 0; i <= SR_SESSIONS_PER_USER_MAX; i++) {
        applied(fixture, log_in("anna", anna, i));
    }
    assert_null(session_of(fixture, 0));
    assert_non_null(session_of(fixture, 1));
    assert_non_null(session_of(fixture, 1000000));
}

/* A session is removed a day after it expires, so that one wrong clock cannot remove all
 * sessions. */
static void expired_sessions_are_removed(void **state)
{
    struct fixture *fixture = *state;
    const uint64_t day_ms = 86400000;
    configure(fixture);
    applied(fixture, policy_init("auth.token_idle_timeout=15m"));
    uint64_t since = sr_access_user(access_of(fixture), "anna")->password_revision;
    applied(fixture, at(1000, log_in("anna", since, 1)));
    applied(fixture, at(day_ms, log_in("anna", since, 2)));
    assert_non_null(session_of(fixture, 1));
    applied(fixture, at(1000 + day_ms + 900001, log_in("anna", since, 3)));
    assert_null(session_of(fixture, 1));
    assert_non_null(session_of(fixture, 2));
}

static bool is_locked(struct fixture *fixture, const char *user, uint64_t now_ms)
{
    return sr_access_is_locked(access_of(fixture), &sr_policy_current(fixture->store)->auth, user,
                               now_ms);
}

static void a_policy_applies_to_the_rest_of_its_entry(void **state)
{
    struct fixture *fixture = *state;
    struct sr_buf batch = {0};
    struct sr_err err = {0};
    configure(fixture);
    batch_add(&batch, at(1000, fail_login("root")));
    batch_add(&batch, policy_init("auth.max_login_attempts=1"));
    batch_add(&batch, at(1000, fail_login("anna")));
    fixture_ok(apply_batch(fixture, &batch, &err), &err);
    sr_buf_close(&batch);
    assert_false(is_locked(fixture, "root", 1000));
    assert_true(is_locked(fixture, "anna", 1000));
}

static void wrong_passwords_lock_a_user_out(void **state)
{
    struct fixture *fixture = *state;
    configure(fixture);
    applied(fixture, at(1000, fail_login("anna")));
    assert_false(sr_access_has_failed(access_of(fixture), "anna")); /* there is no policy yet */
    applied(fixture, policy_init("auth.max_login_attempts=3 auth.lockout_duration=10s"));
    applied(fixture, at(1000, fail_login("unknown")));
    assert_false(sr_access_has_failed(access_of(fixture), "unknown"));
    applied(fixture, at(1000, fail_login("anna")));
    applied(fixture, at(2000, fail_login("anna")));
    assert_false(is_locked(fixture, "anna", 2000));
    applied(fixture, at(3000, fail_login("anna")));
    assert_true(is_locked(fixture, "anna", 3000));
    applied(fixture, at(9000, fail_login("anna"))); /* does not extend the lockout */
    assert_true(is_locked(fixture, "anna", 13000));
    assert_false(is_locked(fixture, "anna", 13001));
    applied(fixture, at(14000, fail_login("anna"))); /* restarts the count */
    assert_false(is_locked(fixture, "anna", 14000));
    applied(fixture, at(14000, fail_login("anna")));
    applied(fixture, at(14000, fail_login("anna")));
    assert_true(is_locked(fixture, "anna", 14000));
    apply_fails(fixture, as("anna", unlock_user("anna")), SR_API_PERMISSION_DENIED);
    applied(fixture, as("root", unlock_user("anna")));
    assert_false(sr_access_has_failed(access_of(fixture), "anna"));
    applied(fixture, at(15000, fail_login("anna")));
    applied(fixture,
            log_in("anna", sr_access_user(access_of(fixture), "anna")->password_revision, 1));
    assert_false(sr_access_has_failed(access_of(fixture), "anna"));
}

/* ---- Persistence ---- */

static void users_and_sessions_survive_a_restart(void **state)
{
    struct fixture *fixture = *state;
    uint8_t before[32];
    uint8_t after[32];
    int64_t revision = 0;
    uint64_t index = 0;
    configure(fixture);
    applied(fixture,
            log_in("anna", sr_access_user(access_of(fixture), "anna")->password_revision, 1));
    sr_store_state_hash(fixture->store, before, &revision, &index);
    fixture_flush(fixture);
    fixture_reopen(fixture);
    sr_store_state_hash(fixture->store, after, &revision, &index);
    assert_memory_equal(before, after, sizeof(before));
    assert_non_null(session_of(fixture, 1));
    applied(fixture, as("anna", put_text("a", "1")));
    apply_fails(fixture, as("anna", put_text("x", "1")), SR_API_PERMISSION_DENIED);
}

/* Returns whether the first chunk, which holds the system records, contains @needle. */
static bool first_chunk_has(struct sr_snapshot_reader *reader, struct sr_bytes needle)
{
    struct sr_snapshot_chunk chunk;
    struct sr_err err = {0};
    fixture_ok(sr_snapshot_reader_next(reader, &chunk, &err), &err);
    bool found = memmem(chunk.data.data, chunk.data.size, needle.data, needle.size) != NULL;
    sr_snapshot_reader_close(reader);
    return found;
}

/* A Raft snapshot has users and sessions. A backup has only users, who must log in again after a
 * restore. */
static void backups_have_users_but_no_sessions(void **state)
{
    struct fixture *fixture = *state;
    struct sr_snapshot_reader *reader = NULL;
    struct sr_err err = {0};
    uint64_t token = UINT64_C(0x1122334455667788);
    struct sr_bytes hash = {(const uint8_t *)&token, sizeof(token)};
    configure(fixture);
    applied(fixture,
            log_in("anna", sr_access_user(access_of(fixture), "anna")->password_revision, token));
    fixture_flush(fixture);
    fixture_ok(sr_snapshot_reader_open(fixture->store, &reader, &err), &err);
    assert_true(first_chunk_has(reader, hash));
    fixture_ok(sr_snapshot_reader_open_backup(fixture->store, FIXTURE_CLUSTER, &reader, &err),
               &err);
    assert_false(first_chunk_has(reader, hash));
    fixture_ok(sr_snapshot_reader_open_backup(fixture->store, FIXTURE_CLUSTER, &reader, &err),
               &err);
    assert_true(first_chunk_has(reader, sr_bytes_of("anna")));
}

/* The same commands give the same state hash on two nodes, regardless of their clocks. */
static void two_nodes_reach_the_same_state(void **state)
{
    struct fixture *fixture = *state;
    struct fixture other;
    uint8_t hashes[2][32];
    int64_t revision = 0;
    uint64_t index = 0;
    fixture_init(&other);
    fixture_open(&other);
    struct fixture *both[] = {fixture, &other};
    for (size_t i = 0; i < 2; i++) {
        configure(both[i]);
        uint64_t since = sr_access_user(access_of(both[i]), "anna")->password_revision;
        applied(both[i], at(1, policy_init("auth.max_login_attempts=3")));
        applied(both[i], at(2, log_in("anna", since, 1)));
        applied(both[i], at(3, use_session(1, 9)));
        applied(both[i], at(4, fail_login("anna")));
        apply_fails(both[i], at(5, as("anna", put_text("x", "1"))), SR_API_PERMISSION_DENIED);
        applied(both[i], at(6, as("anna", put_text("a", "1"))));
        if (i == 0) {
            fixture_flush(both[i]); /* when that happens is up to each node */
        }
        sr_store_state_hash(both[i]->store, hashes[i], &revision, &index);
    }
    assert_memory_equal(hashes[0], hashes[1], sizeof(hashes[0]));
    applied(&other, at(7, fail_login("anna")));
    sr_store_state_hash(other.store, hashes[1], &revision, &index);
    assert_memory_not_equal(hashes[0], hashes[1], sizeof(hashes[0]));
    fixture_close(&other);
}

static Strongroom__Command *require_attribution(const char *role, const char *key)
{
    Strongroom__Command *guard = auth(STRONGROOM__AUTH_CHANGE__CHANGE_ROLE_RULE);
    AUTH_REQUEST(guard, role_rule, strongroom__v1__role_change_rule_request);
    AUTH_REQUEST(guard, role_rule->rule, strongroom__v1__rule);
    guard->auth->role_rule->role = name_of(role);
    guard->auth->role_rule->rule->kind = STRONGROOM__V1__RULE__KIND__REQUIRE_ATTRIBUTION;
    guard->auth->role_rule->rule->key = data_of(key);
    return guard;
}

static void root_needs_attribution_to_revoke_a_lease_with_guarded_keys(void **state)
{
    struct fixture *fixture = *state;
    configure(fixture);
    applied(fixture, as("root", grant(7, 60)));
    applied(fixture, as("root", grant(8, 60)));
    applied(fixture, as("root", under_lease(put_text("a", "guarded"), 7)));
    applied(fixture, as("root", under_lease(put_text("z", "not guarded"), 8)));
    applied(fixture, as("root", require_attribution("care", "a")));
    applied(fixture, as("root", grant_role("root", "care")));

    applied(fixture, as("root", revoke_lease(8)));
    Strongroom__Command *revocation = as("root", revoke_lease(7));
    apply_fails(fixture, revocation, SR_API_PERMISSION_DENIED);
    revocation->user->is_attributed = true;
    applied(fixture, revocation);
}

static void the_keys_of_a_lease_are_checked_once_until_they_or_the_permissions_change(void **state)
{
    struct fixture *fixture = *state;
    configure(fixture);
    applied(fixture, as("root", grant(7, 60)));
    applied(fixture, as("root", require_attribution("care", "a")));
    applied(fixture, as("root", grant_role("root", "care")));
    applied(fixture, as("root", under_lease(put_text("y", ""), 7)));
    applied(fixture, as("root", under_lease(put_text("z", ""), 7)));
    Etcdserverpb__TxnRequest *untaken = txn_request();
    otherwise(untaken, op_put(under_lease(put_text("y", ""), 7)->put));
    otherwise(untaken, op_put(under_lease(put_text("z", ""), 7)->put));
    for (int restarts = 0; restarts < 2; restarts++) {
        applied(fixture, as("root", txn(untaken)));
        assert_int_equal(fixture->store->apply_context->entry_cost, 2);
        fixture_flush(fixture);
        fixture_reopen(fixture);
    }
    applied(fixture, as("root", txn(untaken)));
    Strongroom__Command *guarded = as("root", under_lease(put_text("a", ""), 7));
    guarded->user->is_attributed = true;
    applied(fixture, guarded);
    apply_fails(fixture, as("root", txn(untaken)), SR_API_PERMISSION_DENIED);
    guarded->put->lease = 0;
    applied(fixture, guarded);
    applied(fixture, as("root", txn(untaken)));
    applied(fixture, as("root", require_attribution("care", "y")));
    apply_fails(fixture, as("root", revoke_lease(7)), SR_API_PERMISSION_DENIED);
}

/* The node that receives the call may not have applied the rule yet. */
static void an_administrator_needs_attribution_to_erase_guarded_keys(void **state)
{
    static const Strongroom__ErasureChange__ChangeCase steps[] = {
        STRONGROOM__ERASURE_CHANGE__CHANGE_ERASE, STRONGROOM__ERASURE_CHANGE__CHANGE_CANCEL,
        STRONGROOM__ERASURE_CHANGE__CHANGE_CONFIRM};
    struct fixture *fixture = *state;
    Strongroom__ErasureErase erase = STRONGROOM__ERASURE_ERASE__INIT;
    Strongroom__ErasureChange change = STRONGROOM__ERASURE_CHANGE__INIT;
    configure(fixture);
    applied(fixture, as("root", require_attribution("care", "p/1/a")));
    applied(fixture, as("root", grant_role("root", "care")));
    for (size_t i = 0; i < 2 * sizeof(steps) / sizeof(steps[0]); i++) {
        Strongroom__Command *command = as("root", command_new());
        command->operation_case = STRONGROOM__COMMAND__OPERATION_ERASURE;
        command->erasure = &change;
        command->user->administrator = i % 2 == 1;
        change.change_case = steps[i / 2];
        change.erase = &erase;
        erase.subject = data_of("p/2/");
        assert_int_equal(sr_access_authorize(access_of(fixture), command), SR_API_NONE);
        erase.subject = data_of("p/1/");
        assert_int_equal(sr_access_authorize(access_of(fixture), command),
                         SR_API_PERMISSION_DENIED);
        command->user->is_attributed = true;
        assert_int_equal(sr_access_authorize(access_of(fixture), command), SR_API_NONE);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, commands_setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(changes_are_checked_as_in_etcd),
        TEST(the_auth_revision_counts_what_etcd_counts),
        TEST(deleting_a_role_revokes_it_from_users),
        TEST(permissions_are_replaced_and_revoked_individually),
        TEST(the_auth_state_size_is_limited),
        TEST(commands_are_authorized_at_their_log_position),
        TEST(a_retry_is_authorized_again),
        TEST(a_password_change_rejects_commands_in_flight),
        TEST(administrators_need_no_role_for_the_cluster),
        TEST(every_operation_of_a_transaction_is_authorized),
        TEST(a_login_makes_a_session),
        TEST(the_oldest_sessions_are_evicted),
        TEST(expired_sessions_are_removed),
        TEST(wrong_passwords_lock_a_user_out),
        TEST(a_policy_applies_to_the_rest_of_its_entry),
        TEST(users_and_sessions_survive_a_restart),
        TEST(backups_have_users_but_no_sessions),
        TEST(two_nodes_reach_the_same_state),
        TEST(root_needs_attribution_to_revoke_a_lease_with_guarded_keys),
        TEST(the_keys_of_a_lease_are_checked_once_until_they_or_the_permissions_change),
        TEST(an_administrator_needs_attribution_to_erase_guarded_keys),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
