/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores the users and their login sessions as two system records, which are replicated state other
 * than user data. Users are included in backups but sessions are not, so clients must log in again
 * after a restore.
 *
 * Other threads read the installed records, so those are never edited. A command unpacks copies,
 * edits them, and installs new versions. Apply has no rollback, so every check that can reject the
 * command precedes the first installation. The epoch 0 stands for a missing record, so an installed
 * one must have a higher epoch.
 */
#include "storage/state/users/users_state.h"

#include <string.h>

#include "base/check.h"
#include "proto/access_change.h"
#include "proto/limits.h"
#include "proto/message.h"
#include "proto/rejection.h"
#include "storage/state/auth/protected_keys.h"
#include "storage/state/auth/widening.h"
#include "storage/state/control/stamp.h"
#include "storage/state/core/context.h"
#include "storage/state/policy/policy_state.h"
#include "storage/state/users/users_command.h"

/* Unpacks @system_record into @arena; NULL yields an empty state. Returns NULL if it is malformed.
 * An unknown field counts as malformed, because a node that ignored it could diverge from the
 * others. */
static void *unpack_record(struct sr_arena *arena, const ProtobufCMessageDescriptor *descriptor,
                           const struct sr_system_record *system_record)
{
    struct sr_bytes packed = system_record == NULL
                                 ? sr_bytes_of("")
                                 : (struct sr_bytes){system_record->packed, system_record->size};
    return sr_message_unpack_known(descriptor, arena, packed.data, packed.size, NULL);
}

/* Users and roles are found by binary search, so their names must be sorted and unique. */
static bool is_users_record(const Strongroom__AuthState *record)
{
    for (size_t i = 1; i < record->n_users; i++) {
        if (strcmp(record->users[i - 1]->name, record->users[i]->name) >= 0) {
            return false;
        }
    }
    for (size_t i = 1; i < record->n_roles; i++) {
        if (strcmp(record->roles[i - 1]->name, record->roles[i]->name) >= 0) {
            return false;
        }
    }
    return record->epoch > 0;
}

/* Lookups compare hashes without checking their size, and rely on ascending IDs. next_id is the
 * last ID that was assigned, so a higher one would be assigned again. */
static bool is_sessions_record(const Strongroom__SessionState *record)
{
    for (size_t i = 0; i < record->n_sessions; i++) {
        const Strongroom__Session *session = record->sessions[i];
        if (session->token_sha256.len != SR_SESSION_TOKEN_BYTES || session->id > record->next_id ||
            (i > 0 && session->id <= record->sessions[i - 1]->id)) {
            return false;
        }
    }
    return record->epoch > 0;
}

int sr_users_state_check(const struct sr_store *store, struct sr_system_record *system_record,
                         struct sr_err *err)
{
    (void)store;
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_APPLY_UNPACK_BYTES_MAX);
    const Strongroom__AuthState *record =
        unpack_record(&arena, &strongroom__auth_state__descriptor, system_record);
    if (record == NULL || !is_users_record(record)) {
        return sr_err_set(err, SR_CORRUPT, "auth state: malformed");
    }
    system_record->epoch = record->epoch;
    /* The record stays packed, so this saves unpacking all users to read one flag. */
    system_record->cached.is_auth_enabled = record->enabled;
    return SR_OK;
}

int sr_sessions_state_check(const struct sr_store *store, struct sr_system_record *system_record,
                            struct sr_err *err)
{
    (void)store;
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_APPLY_UNPACK_BYTES_MAX);
    const Strongroom__SessionState *record =
        unpack_record(&arena, &strongroom__session_state__descriptor, system_record);
    if (record == NULL || !is_sessions_record(record)) {
        return sr_err_set(err, SR_CORRUPT, "session state: malformed");
    }
    system_record->epoch = record->epoch;
    return SR_OK;
}

/* ---- Apply ---- */

/* Returns a new version with one reference, which sr_system_record_install takes over even if it
 * fails. Unlike a loaded version, it is not validated, so the code that edits the state must keep
 * the lists sorted. */
static struct sr_system_record *pack(const ProtobufCMessage *record, uint64_t epoch)
{
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    sr_message_append(&packed, record);
    struct sr_system_record *system_record = sr_system_record_new(sr_buf_bytes(&packed), NULL);
    system_record->epoch = epoch;
    return system_record;
}

Strongroom__AuthState *sr_users_state_copy(const struct sr_store *store, struct sr_arena *arena)
{
    Strongroom__AuthState *users = unpack_record(arena, &strongroom__auth_state__descriptor,
                                                 store->system_records[SR_SYSTEM_USERS]);
    sr_check(users != NULL); /* it was packed here, or validated when it was loaded */
    if (users->epoch == 0) {
        users->revision = 1; /* there is no record yet, and etcd's auth revision starts at 1 */
    }
    return users;
}

/* Adds the users and roles that can reach protected keys to the guarded names of @users. It
 * computes those keys itself: a restore installs users without a command, so apply's cached keys
 * can be out of date. */
static void remember_guarded_names(struct sr_store *store, struct sr_arena *arena,
                                   Strongroom__AuthState *users)
{
    SR_SHARED const Strongroom__V1__PolicyState *policy =
        sr_system_record_current(store, SR_SYSTEM_POLICY);
    SR_SHARED const Strongroom__ErasureState *erasure =
        sr_system_record_current(store, SR_SYSTEM_ERASURE);
    struct sr_protected_keys *keys = sr_protected_keys_new(policy, erasure);
    sr_remember_guarded_names(arena, users, &keys->ranges);
    sr_protected_keys_free(keys);
}

int sr_users_state_install(struct sr_store *store, struct sr_statehash *hash,
                           const Strongroom__AuthState *users, struct sr_err *err)
{
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_APPLY_UNPACK_BYTES_MAX);
    Strongroom__AuthState *before = sr_users_state_copy(store, &arena);
    /* Control rows date each change, so that a restore or a promotion does not roll it back. */
    sr_control_stamp_users(store, before, users);
    /* The names come from the state before the change, which may remove their access. A new
     * password for such a user must still wait for a second administrator. Otherwise, an attacker
     * could revoke the user's role, set its password, and wait until the role is granted again. */
    remember_guarded_names(store, &arena, before);
    Strongroom__AuthState after = *users;
    after.guarded_names = before->guarded_names;
    after.n_guarded_names = before->n_guarded_names;
    struct sr_system_record *next = pack(&after.base, users->epoch);
    /* This record does not pass through sr_users_state_check, which sets the field for a loaded
     * one. */
    next->cached.is_auth_enabled = users->enabled;
    return sr_system_record_install(store, hash, SR_SYSTEM_USERS, next, err);
}

/* A takeover or a policy file replaces the users in one step, without the commands that would end
 * their sessions. The tokens of deleted users and of old passwords would otherwise stay valid. */
int sr_users_state_replace(struct sr_store *store, struct sr_statehash *hash,
                           const Strongroom__AuthState *users, bool ends_all_sessions,
                           struct sr_err *err)
{
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_APPLY_UNPACK_BYTES_MAX);
    Strongroom__SessionState *sessions = unpack_record(
        &arena, &strongroom__session_state__descriptor, store->system_records[SR_SYSTEM_SESSIONS]);
    sr_check(sessions != NULL); /* it was packed here, or validated when it was loaded */
    /* This comes first, because it compares @users with those that are still installed. */
    if (sr_sessions_follow(sessions, sr_users_state_copy(store, &arena), users,
                           ends_all_sessions)) {
        SR_TRY(sr_system_record_install(store, hash, SR_SYSTEM_SESSIONS,
                                        pack(&sessions->base, sessions->epoch), err));
    }
    return sr_users_state_install(store, hash, users, err);
}

int sr_users_end_expired_sessions(struct sr_store *store, struct sr_statehash *hash,
                                  const struct sr_login_rules *rules, uint64_t wall_ms,
                                  struct sr_err *err)
{
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_APPLY_UNPACK_BYTES_MAX);
    Strongroom__SessionState *sessions = unpack_record(
        &arena, &strongroom__session_state__descriptor, store->system_records[SR_SYSTEM_SESSIONS]);
    sr_check(sessions != NULL); /* it was packed here, or validated when it was loaded */
    if (!sr_sessions_remove_expired(sessions, rules, wall_ms)) {
        return SR_OK;
    }
    return sr_system_record_install(store, hash, SR_SYSTEM_SESSIONS,
                                    pack(&sessions->base, sessions->epoch), err);
}

static size_t count_patterns(const Strongroom__AuthState *users)
{
    size_t count = 0;
    for (size_t i = 0; i < users->n_roles; i++) {
        for (size_t k = 0; k < users->roles[i]->n_rules; k++) {
            count += sr_rule_has_pattern(users->roles[i]->rules[k]);
        }
    }
    return count;
}

bool sr_users_are_too_large(const Strongroom__AuthState *users)
{
    if (count_patterns(users) > SR_PATTERN_RULES_MAX) {
        return true;
    }
    /* The size is limited because every change repacks the record, and because it must fit into the
     * first chunk of a snapshot. The guarded names, which have had access to protected keys, have
     * their own limit. They can grow with any change, and must not make the deletion of a user
     * fail. */
    Strongroom__AuthState counted = *users;
    counted.n_guarded_names = 0;
    return protobuf_c_message_get_packed_size(&counted.base) > SR_USERS_BYTES_MAX;
}

int sr_users_require_authentication(struct sr_store *store, struct sr_statehash *hash,
                                    struct sr_err *err)
{
    sr_check(!sr_users_auth_enabled(store));
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_APPLY_UNPACK_BYTES_MAX);
    Strongroom__AuthState *users = sr_users_state_copy(store, &arena);
    /* The policy's auth.required may have to create the user root, so even this change can exceed
     * the limit. */
    sr_users_enable_with_root(&arena, users);
    if (sr_users_are_too_large(users)) {
        return sr_reject(err, SR_API_USERS_FULL);
    }
    return sr_users_state_install(store, hash, users, err);
}

static int apply_both(struct sr_store *store, struct sr_statehash *hash, struct sr_arena *arena,
                      const Strongroom__AuthChange *command, uint64_t wall_ms, struct sr_err *err)
{
    Strongroom__AuthState *users = sr_users_state_copy(store, arena);
    Strongroom__SessionState *sessions = unpack_record(
        arena, &strongroom__session_state__descriptor, store->system_records[SR_SYSTEM_SESSIONS]);
    const struct sr_policy *policy = sr_policy_current(store);
    const struct sr_login_rules *rules = policy != NULL ? &policy->auth : NULL;
    bool users_changed = false;
    bool sessions_changed = false;
    sr_check(sessions != NULL); /* it was packed here, or validated when it was loaded */
    SR_TRY(sr_reject(err, sr_users_execute(arena, users, rules, command, &users_changed)));
    if (users_changed && sr_users_are_too_large(users)) {
        return sr_reject(err, SR_API_USERS_FULL);
    }
    /* A change of users can affect sessions too: a deletion or a new password ends them. */
    SR_TRY(sr_reject(err, sr_sessions_execute(arena, sessions, users, rules, command, wall_ms,
                                              &sessions_changed)));
    /* An unchanged state has kept its epoch, and installing it would abort the node. */
    if (users_changed) {
        SR_TRY(sr_users_state_install(store, hash, users, err));
    }
    if (sessions_changed) {
        SR_TRY(sr_system_record_install(store, hash, SR_SYSTEM_SESSIONS,
                                        pack(&sessions->base, sessions->epoch), err));
    }
    return SR_OK;
}

int sr_users_apply(struct sr_store *store, struct sr_statehash *hash,
                   const Strongroom__AuthChange *command, uint64_t wall_ms, struct sr_err *err)
{
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, SR_APPLY_UNPACK_BYTES_MAX);
    return apply_both(store, hash, &arena, command, wall_ms, err);
}
