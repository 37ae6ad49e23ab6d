/* SPDX-License-Identifier: Apache-2.0
 *
 * Caches the users, their login sessions, and the protected keys. Nearly every request needs them,
 * so each thread has its own unpacked copy, and queries it without a lock.
 *
 * The permissions of all roles of a user are merged on first use (rights.h). The merged ranges
 * point into the users and the protected keys, so they are dropped when either changes. Patterns
 * are cached without the caller's claims, so ten thousand tenants with the same roles share one
 * entry.
 *
 * Protected keys are those of subjects (persons) and of audited prefixes. They need a grant even
 * for the role root, so that administering the cluster does not include reading them (decision
 * 0216). That role is therefore no exception in the checks. It only adds the ranges between the
 * protected keys to those of its user.
 */
#include "storage/state/auth/access.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/siphash.h"
#include "proto/limits.h"
#include "proto/message.h"
#include "storage/mvcc/store_internal.h"
#include "storage/policy/policy.h"
#include "storage/state/auth/users_lists.h"

/* Maximum number of cached ranges for all users. Beyond it, those of other users are evicted. Each
 * user has its own copy of the ranges of its roles, so the memory would otherwise grow with the
 * product of users and permissions. An eviction only costs merging them again, and a single user
 * may exceed the limit. */
#define RANGES_MAX 50000

/* The holders of identity tokens have no users, and many have the same roles. So their ranges are
 * cached for each combination of roles, in the slot that its hash selects. */
#define COMBINATIONS_MAX 256

struct combination {
    struct sr_buf roles; /* their names, each with a NUL */
    struct sr_rights rights;
};

struct sr_access {
    struct sr_system_record *users_record; /* references; NULL: there is none */
    struct sr_system_record *sessions_record;
    struct sr_system_record *policy_record;
    struct sr_system_record *erasure_record;
    struct sr_protected_keys *protected_keys;
    uint64_t updates;
    /* The arenas are separate, so that a login, which replaces the sessions, leaves the users and
     * their merged ranges in place. */
    struct sr_arena users_arena;
    struct sr_arena sessions_arena;
    const Strongroom__AuthState *users;
    struct sr_rights *rights;         /* one for each user */
    struct combination *combinations; /* COMBINATIONS_MAX; NULL until one is needed */
    size_t range_count;               /* of all users */
    struct sr_user_session *sessions;
    size_t session_count;
    /* A second order of `sessions`, which are sorted by ID, because a request brings only a
     * token. */
    struct sr_user_session **by_token;
    Strongroom__FailedLogins **failed;
    size_t failed_count;
};

/* ---- One version ---- */

/* Frees what @arena held. A missing record yields an empty message, so that queries need no test
 * for NULL. */
static void *unpack_system_record(struct sr_arena *arena,
                                  const ProtobufCMessageDescriptor *descriptor,
                                  const struct sr_system_record *system_record)
{
    struct sr_bytes packed = system_record == NULL
                                 ? sr_bytes_of("")
                                 : (struct sr_bytes){system_record->packed, system_record->size};
    sr_arena_close(arena);
    sr_arena_init(arena, SR_APPLY_UNPACK_BYTES_MAX);
    void *record = sr_message_unpack(descriptor, arena, packed.data, packed.size, NULL);
    sr_check(record != NULL); /* validated when the system record was installed */
    return record;
}

static void clear_ranges(struct sr_access *access)
{
    for (size_t i = 0; access->range_count > 0 && i < access->users->n_users; i++) {
        sr_rights_close(&access->rights[i]);
    }
    for (size_t i = 0; access->combinations != NULL && i < COMBINATIONS_MAX; i++) {
        sr_rights_close(&access->combinations[i].rights);
        sr_buf_close(&access->combinations[i].roles);
    }
    access->range_count = 0;
}

static void load_users(struct sr_access *access, struct sr_system_record *system_record)
{
    if (access->rights != NULL) {
        clear_ranges(access);
        sr_free(access->rights);
    }
    sr_system_record_unref(access->users_record);
    access->users_record = sr_system_record_ref(system_record);
    Strongroom__AuthState *record = unpack_system_record(
        &access->users_arena, &strongroom__auth_state__descriptor, system_record);
    /* etcd's auth revision starts at 1. Without this, AuthStatus would report 0 until the first
     * change of the users. */
    record->revision = system_record == NULL ? 1 : record->revision;
    access->users = record;
    /* Nothing depends on the spare element of this and the similar allocations below. */
    access->rights = sr_calloc(record->n_users + 1, sizeof(access->rights[0]));
    access->updates++;
}

static const Strongroom__V1__PolicyState *policy_of(const struct sr_access *access)
{
    static const Strongroom__V1__PolicyState none = STRONGROOM__V1__POLICY_STATE__INIT;
    return access->policy_record != NULL ? access->policy_record->message : &none;
}

/* The policy and erasure records change often, but the protected keys that follow from them rarely
 * do. So the merged ranges are kept unless those keys differ. */
static void load_policy(struct sr_access *access, struct sr_system_record *policy,
                        struct sr_system_record *erasure)
{
    bool had_emergencies = policy_of(access)->n_emergencies > 0;
    uint64_t old_version = policy_of(access)->version;
    /* One of the two may be the same record as before, so the old references are released last. */
    struct sr_system_record *before[] = {access->policy_record, access->erasure_record};
    access->policy_record = sr_system_record_ref(policy);
    access->erasure_record = sr_system_record_ref(erasure);
    sr_system_record_unref(before[0]);
    sr_system_record_unref(before[1]);
    struct sr_protected_keys *keys =
        sr_protected_keys_new(policy_of(access), erasure != NULL ? erasure->message : NULL);
    if (access->protected_keys != NULL && sr_protected_keys_equal(keys, access->protected_keys)) {
        sr_protected_keys_free(keys);
        /* An emergency access may have been closed, an identity revoked, or the rule of an issuer
         * removed. Open watches are authorized again only if this counter changes. The first
         * emergency access need not count, because it takes no permission away. */
        access->updates += had_emergencies || policy_of(access)->n_revoked_identities > 0 ||
                           policy_of(access)->version != old_version;
        return;
    }
    clear_ranges(access); /* those of root's users point into the old keys */
    sr_protected_keys_free(access->protected_keys);
    access->protected_keys = keys;
    access->updates++;
}

static int compare_tokens(const void *a, const void *b)
{
    const struct sr_user_session *first = *(struct sr_user_session *const *)a;
    const struct sr_user_session *second = *(struct sr_user_session *const *)b;
    return memcmp(first->record->token_sha256.data, second->record->token_sha256.data,
                  SR_SESSION_TOKEN_BYTES);
}

/* Carries the last-use times over to a new version of the sessions. Uses are replicated minutes
 * late, so a token that is in use could otherwise seem idle, and expire. Both lists are sorted by
 * ID. */
static void preserve_last_used(struct sr_user_session *sessions, size_t count,
                               const struct sr_user_session *before, size_t before_count)
{
    size_t at = 0;
    for (size_t i = 0; i < count; i++) {
        while (at < before_count && before[at].record->id < sessions[i].record->id) {
            at++;
        }
        if (at < before_count && before[at].record->id == sessions[i].record->id &&
            before[at].used_ms > sessions[i].used_ms) {
            sessions[i].used_ms = before[at].used_ms;
        }
    }
}

static void load_sessions(struct sr_access *access, struct sr_system_record *system_record)
{
    /* preserve_last_used still reads the old sessions, so their arena must outlive the
     * unpacking. */
    struct sr_arena before = access->sessions_arena;
    access->sessions_arena = (struct sr_arena){0};
    const Strongroom__SessionState *record = unpack_system_record(
        &access->sessions_arena, &strongroom__session_state__descriptor, system_record);
    struct sr_user_session *sessions = sr_calloc(record->n_sessions + 1, sizeof(*sessions));
    struct sr_user_session **by_token =
        sr_calloc(record->n_sessions + 1, sizeof(struct sr_user_session *));
    for (size_t i = 0; i < record->n_sessions; i++) {
        sessions[i].record = record->sessions[i];
        sessions[i].used_ms = record->sessions[i]->used_ms;
        by_token[i] = &sessions[i];
    }
    preserve_last_used(sessions, record->n_sessions, access->sessions, access->session_count);
    qsort(by_token, record->n_sessions, sizeof(struct sr_user_session *), compare_tokens);
    sr_free(access->sessions);
    sr_free(access->by_token);
    sr_arena_close(&before);
    sr_system_record_unref(access->sessions_record);
    access->sessions_record = sr_system_record_ref(system_record);
    access->sessions = sessions;
    access->session_count = record->n_sessions;
    access->by_token = by_token;
    access->failed = record->failed;
    access->failed_count = record->n_failed;
}

struct sr_access *sr_access_new(void)
{
    struct sr_access *access = sr_zalloc(sizeof(*access));
    load_users(access, NULL);
    load_sessions(access, NULL);
    load_policy(access, NULL, NULL);
    return access;
}

void sr_access_free(struct sr_access *access)
{
    if (access == NULL) {
        return;
    }
    clear_ranges(access);
    sr_free(access->combinations);
    sr_free(access->rights);
    sr_free(access->sessions);
    sr_free(access->by_token);
    sr_arena_close(&access->users_arena);
    sr_arena_close(&access->sessions_arena);
    sr_system_record_unref(access->users_record);
    sr_system_record_unref(access->sessions_record);
    sr_system_record_unref(access->policy_record);
    sr_system_record_unref(access->erasure_record);
    sr_protected_keys_free(access->protected_keys);
    sr_free(access);
}

/* This is the apply thread's form of sr_access_refresh. It omits the sessions, because a command
 * names its user, and has no token. */
void sr_access_follow(struct sr_access *access, const struct sr_store *store)
{
    /* Apply must see the effect of the previous command, which may not be published yet. Comparing
     * pointers is enough, because the held references keep the addresses from being reused. */
    struct sr_system_record *const *records = store->system_records;
    if (records[SR_SYSTEM_USERS] != access->users_record) {
        load_users(access, records[SR_SYSTEM_USERS]);
    }
    if (records[SR_SYSTEM_POLICY] != access->policy_record ||
        records[SR_SYSTEM_ERASURE] != access->erasure_record) {
        load_policy(access, records[SR_SYSTEM_POLICY], records[SR_SYSTEM_ERASURE]);
    }
}

/* Whether @store has published another version of the record @id than @loaded, which may be NULL.
 * It compares epochs, so that the usual case of no change takes no lock. */
static bool is_outdated(const struct sr_store *store, enum sr_system_record_id id,
                        const struct sr_system_record *loaded)
{
    return atomic_load(&store->record_epochs[id]) != (loaded == NULL ? 0 : loaded->epoch);
}

void sr_access_refresh(struct sr_access *access, struct sr_store *store)
{
    if (is_outdated(store, SR_SYSTEM_USERS, access->users_record)) {
        SR_AUTO_PTR(sr_system_record_unref)
        struct sr_system_record *users = sr_system_record_published(store, SR_SYSTEM_USERS);
        load_users(access, users);
    }
    if (is_outdated(store, SR_SYSTEM_SESSIONS, access->sessions_record)) {
        SR_AUTO_PTR(sr_system_record_unref)
        struct sr_system_record *sessions = sr_system_record_published(store, SR_SYSTEM_SESSIONS);
        load_sessions(access, sessions);
    }
    if (is_outdated(store, SR_SYSTEM_POLICY, access->policy_record) ||
        is_outdated(store, SR_SYSTEM_ERASURE, access->erasure_record)) {
        SR_AUTO_PTR(sr_system_record_unref)
        struct sr_system_record *policy = sr_system_record_published(store, SR_SYSTEM_POLICY);
        SR_AUTO_PTR(sr_system_record_unref)
        struct sr_system_record *erasure = sr_system_record_published(store, SR_SYSTEM_ERASURE);
        load_policy(access, policy, erasure);
    }
}

static uint64_t hash_roles(const Strongroom__TokenGrant *grant)
{
    uint8_t key[SR_SIPHASH_KEY_BYTES] = {0};
    for (size_t i = 0; i < grant->n_roles; i++) {
        sr_put_u64(key, sr_siphash(key, sr_bytes_of(grant->roles[i])));
    }
    return sr_get_u64(key);
}

static uint64_t hash_grant(const Strongroom__TokenGrant *grant)
{
    uint8_t key[SR_SIPHASH_KEY_BYTES] = {0};
    if (grant == NULL) {
        return 0;
    }
    sr_put_u64(key, hash_roles(grant));
    for (size_t i = 0; i < grant->n_claims; i++) {
        const Strongroom__TokenClaim *claim = grant->claims[i];
        /* The count separates the values of one claim from the name of the next. */
        sr_put_u64(key + sizeof(uint64_t), claim->n_values);
        sr_put_u64(key, sr_siphash(key, sr_bytes_of(claim->name)));
        for (size_t k = 0; k < claim->n_values; k++) {
            sr_put_u64(key, sr_siphash(key, sr_bytes_of(claim->values[k])));
        }
    }
    return sr_get_u64(key);
}

/* The policy counts too, because it selects the protected keys. Its version has at most 32 bits
 * (sr_policy_state_check), so the shift loses nothing. Cached checks of the keys of a lease are
 * valid for one version. Threads share those, so they cannot use `updates`, which each thread
 * counts separately. */
uint64_t sr_access_version(const struct sr_access *access, const Strongroom__Caller *caller)
{
    /* Two tokens of one account can bring different roles and claims. The factor keeps the two
     * grants from being interchangeable. */
    uint64_t roles =
        caller != NULL ? hash_grant(caller->token) + 3 * hash_grant(caller->end_user) : 0;
    return roles + (policy_of(access)->version << 32) + access->users->epoch;
}

uint64_t sr_access_updates(const struct sr_access *access)
{
    return access->updates;
}

const struct sr_protected_keys *sr_access_protected_keys(const struct sr_access *access)
{
    return access->protected_keys;
}

const Strongroom__V1__PolicyState *sr_access_policy(const struct sr_access *access)
{
    return policy_of(access);
}

/* ---- Users and sessions ---- */

const Strongroom__AuthState *sr_access_auth_state(const struct sr_access *access)
{
    return access->users;
}

const Strongroom__User *sr_access_user(const struct sr_access *access, const char *name)
{
    bool found = false;
    size_t at = sr_users_find(access->users, name, &found);
    return found ? access->users->users[at] : NULL;
}

const Strongroom__Role *sr_access_role(const struct sr_access *access, const char *name)
{
    bool found = false;
    size_t at = sr_users_find_role(access->users, name, &found);
    return found ? access->users->roles[at] : NULL;
}

struct sr_user_session *sr_access_session(const struct sr_access *access,
                                          const uint8_t token_sha256[SR_SESSION_TOKEN_BYTES])
{
    size_t from = 0;
    size_t until = access->session_count;
    while (from < until) {
        size_t middle = from + (until - from) / 2;
        /* The comparison need not take constant time. It could reveal only the hash of a token,
         * which does not authenticate a client. */
        int order = memcmp(access->by_token[middle]->record->token_sha256.data, token_sha256,
                           SR_SESSION_TOKEN_BYTES);
        if (order == 0) {
            return access->by_token[middle];
        }
        from = order < 0 ? middle + 1 : from;
        until = order < 0 ? until : middle;
    }
    return NULL;
}

const struct sr_user_session *sr_access_sessions(const struct sr_access *access, size_t *ret_count)
{
    *ret_count = access->session_count;
    return access->sessions;
}

static const Strongroom__FailedLogins *find_failed(const struct sr_access *access, const char *user)
{
    for (size_t i = 0; i < access->failed_count; i++) {
        if (strcmp(access->failed[i]->user, user) == 0) {
            return access->failed[i];
        }
    }
    return NULL;
}

/* Only a replicated login resets the count of failures, so a node must not respond to this user's
 * login with a cached token. */
bool sr_access_has_failed(const struct sr_access *access, const char *user)
{
    return find_failed(access, user) != NULL;
}

bool sr_access_is_locked(const struct sr_access *access, const struct sr_login_rules *rules,
                         const char *user, uint64_t now_ms)
{
    const Strongroom__FailedLogins *failed = find_failed(access, user);
    /* Another node's clock has dated the failure. If that is ahead, the unsigned difference would
     * wrap around, and lift the lockout. */
    return rules->max_login_attempts > 0 && failed != NULL &&
           failed->count >= rules->max_login_attempts &&
           (now_ms < failed->last_ms || now_ms - failed->last_ms <= rules->lockout_duration_ms);
}

struct sr_role_names sr_access_roles(const struct sr_access *access,
                                     const Strongroom__Caller *caller)
{
    if (caller->token != NULL) {
        return (struct sr_role_names){caller->token->roles, caller->token->n_roles};
    }
    const Strongroom__User *user = sr_access_user(access, caller->user);
    return user != NULL ? (struct sr_role_names){user->roles, user->n_roles}
                        : (struct sr_role_names){0};
}

bool sr_access_has_role(const struct sr_access *access, const Strongroom__Caller *caller,
                        const char *role)
{
    struct sr_role_names roles = sr_access_roles(access, caller);
    bool found = false;
    (void)sr_users_find_name(roles.list, roles.count, role, &found);
    return found;
}

bool sr_access_is_root(const struct sr_access *access, const Strongroom__Caller *caller)
{
    return sr_access_has_role(access, caller, SR_ROOT);
}

/* ---- Merged permissions ---- */

static void merge_rights(struct sr_access *access, const Strongroom__Caller *caller,
                         struct sr_rights *rights)
{
    static const struct sr_key_ranges none;
    const struct sr_key_ranges *implied =
        sr_access_is_root(access, caller) ? &access->protected_keys->others : &none;
    /* The eviction clears all cached rights, so these are merged outside the cache. */
    struct sr_rights merged;
    size_t count =
        sr_rights_merge(access->users, sr_access_roles(access, caller), implied, &merged);
    if (access->range_count + count + 1 > RANGES_MAX) {
        clear_ranges(access);
    }
    /* A user without ranges counts as one. It has allocations too, and clear_ranges frees nothing
     * while the count is 0. */
    access->range_count += count + 1;
    *rights = merged;
}

static bool is_combination_of(const struct combination *combination,
                              const Strongroom__TokenGrant *grant)
{
    size_t at = 0;
    for (size_t i = 0; i < grant->n_roles; i++) {
        if (at == combination->roles.size ||
            strcmp((const char *)combination->roles.data + at, grant->roles[i]) != 0) {
            return false;
        }
        at += strlen(grant->roles[i]) + 1;
    }
    return combination->rights.is_ready && at == combination->roles.size;
}

static const struct sr_key_set *sets_of_token(struct sr_access *access,
                                              const Strongroom__Caller *caller)
{
    const Strongroom__TokenGrant *grant = caller->token;
    if (access->combinations == NULL) {
        access->combinations = sr_calloc(COMBINATIONS_MAX, sizeof(*access->combinations));
    }
    struct combination *slot = &access->combinations[hash_roles(grant) % COMBINATIONS_MAX];
    if (!is_combination_of(slot, grant)) {
        /* The evicted ranges stay in range_count, which only clears the cache sooner. */
        sr_rights_close(&slot->rights);
        merge_rights(access, caller, &slot->rights);
        sr_buf_clear(&slot->roles);
        for (size_t i = 0; i < grant->n_roles; i++) {
            sr_buf_append(&slot->roles, grant->roles[i], strlen(grant->roles[i]) + 1);
        }
    }
    return slot->rights.of;
}

const struct sr_key_set *sr_access_key_sets(struct sr_access *access,
                                            const Strongroom__Caller *caller)
{
    if (caller->token != NULL) {
        return sets_of_token(access, caller);
    }
    bool found = false;
    size_t at = sr_users_find(access->users, caller->user, &found);
    if (found && !access->rights[at].is_ready) {
        merge_rights(access, caller, &access->rights[at]);
    }
    return found ? access->rights[at].of : NULL;
}
