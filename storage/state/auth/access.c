/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides what a user may do with a range of keys. Nearly every request needs that, so each thread
 * has its own unpacked copy of the users and their login sessions, and queries it without a lock.
 *
 * The permissions of all roles of a user are merged into sorted ranges on first use. A check is
 * then one binary search, and a request may span several grants. The ranges point into the users
 * and the protected keys, so they are dropped when either changes. Patterns cannot be merged, so
 * each is tried in turn. They are cached without the caller's claims, so ten thousand tenants with
 * the same roles share one entry.
 *
 * Protected keys are those of subjects (persons) and of audited prefixes. They need a grant even
 * for the role root, so that administering the cluster does not include reading them (decision
 * 0216). That role is therefore no exception in the checks. It only adds the ranges between the
 * protected keys to those of its user.
 */
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/siphash.h"
#include "proto/key_pattern.h"
#include "proto/limits.h"
#include "proto/message.h"
#include "storage/mvcc/store_internal.h"
#include "storage/policy/policy.h"
#include "storage/state/auth/key_ranges.h"
#include "storage/state/auth/users.h"
#include "storage/state/auth/users_lists.h"

/* Maximum number of cached ranges for all users. Beyond it, those of other users are evicted. Each
 * user has its own copy of the ranges of its roles, so the memory would otherwise grow with the
 * product of users and permissions. An eviction only costs merging them again, and a single user
 * may exceed the limit. */
#define RANGES_MAX 50000

/* Besides one set of keys for each right, a user has the set in which its calls need attribution:
 * they must state an end user and a purpose for the audit log. In the next set, that end user must
 * also be verified, and in the last, their own roles must permit the call. Each of these three
 * includes the next. */
enum { NEEDS_ATTRIBUTION = SR_RIGHT_ERASE + 1, NEEDS_VERIFICATION, NEEDS_PERMISSION, KEY_SETS };

struct key_set {
    struct sr_key_ranges ranges;
    const char **patterns;
    size_t pattern_count;
};

struct rights {
    bool is_ready;
    struct key_set of[KEY_SETS]; /* by enum sr_right, and the three above */
    uint8_t *successors;         /* the ends of single keys */
};

/* The holders of identity tokens have no users, and many have the same roles. So their ranges are
 * cached for each combination of roles, in the slot that its hash selects. */
#define COMBINATIONS_MAX 256

struct combination {
    struct sr_buf roles; /* their names, each with a NUL */
    struct rights rights;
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
    struct rights *rights;            /* one for each user */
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

static void clear_rights(struct rights *rights)
{
    sr_free(rights->of[0].ranges.list); /* one allocation for all sets, like the next */
    sr_free(rights->of[0].patterns);
    sr_free(rights->successors);
    *rights = (struct rights){0};
}

static void clear_ranges(struct sr_access *access)
{
    for (size_t i = 0; access->range_count > 0 && i < access->users->n_users; i++) {
        clear_rights(&access->rights[i]);
    }
    for (size_t i = 0; access->combinations != NULL && i < COMBINATIONS_MAX; i++) {
        clear_rights(&access->combinations[i].rights);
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

/* ---- Permissions ---- */

static bool grants(const Authpb__Permission *permission, enum sr_right right)
{
    return permission->permtype == AUTHPB__PERMISSION__TYPE__READWRITE ||
           permission->permtype == (right == SR_RIGHT_READ ? AUTHPB__PERMISSION__TYPE__READ
                                                           : AUTHPB__PERMISSION__TYPE__WRITE);
}

/* Returns the number of permissions and rules in @roles. @ret_bytes gets the space for
 * their successors: the range of a single key ends at that key followed by a zero byte. */
static size_t count_permissions(const struct sr_access *access, struct sr_role_names roles,
                                size_t *ret_bytes)
{
    size_t count = 0;
    *ret_bytes = 0;
    for (size_t i = 0; i < roles.count; i++) {
        const Strongroom__Role *role = sr_access_role(access, roles.list[i]);
        for (size_t k = 0; role != NULL && k < role->n_permissions; k++) {
            *ret_bytes += role->permissions[k]->key.len + 1;
            count++;
        }
        for (size_t k = 0; role != NULL && k < role->n_rules; k++) {
            *ret_bytes += role->rules[k]->key.len + 1;
            count++;
        }
    }
    return count;
}

/* Whether a rule of @kind belongs to @set. */
static bool is_in_set(Strongroom__V1__Rule__Kind kind, unsigned set)
{
    switch (set) {
    case SR_RIGHT_READ:
        return sr_rule_kind_permits(kind, AUTHPB__PERMISSION__TYPE__READ);
    case SR_RIGHT_WRITE:
        return sr_rule_kind_permits(kind, AUTHPB__PERMISSION__TYPE__WRITE);
    case SR_RIGHT_ERASE:
        return kind == STRONGROOM__V1__RULE__KIND__ERASE;
    case NEEDS_ATTRIBUTION:
        return sr_rule_kind_restricts(kind);
    case NEEDS_VERIFICATION:
        return kind == STRONGROOM__V1__RULE__KIND__REQUIRE_VERIFIED_END_USER ||
               kind == STRONGROOM__V1__RULE__KIND__REQUIRE_PERMITTED_END_USER;
    default:
        return kind == STRONGROOM__V1__RULE__KIND__REQUIRE_PERMITTED_END_USER;
    }
}

static void add_rule(const Strongroom__V1__Rule *rule, struct key_set *set, uint8_t *successor)
{
    if (sr_rule_has_pattern(rule)) {
        set->patterns[set->pattern_count++] = rule->pattern;
    } else {
        set->ranges.list[set->ranges.count++] =
            sr_key_range_of(sr_bytes_from(rule->key), sr_bytes_from(rule->range_end), successor);
    }
}

static void add_role(const Strongroom__Role *role, struct rights *rights, uint8_t **successor)
{
    for (size_t i = 0; i < role->n_permissions; i++) {
        const Authpb__Permission *permission = role->permissions[i];
        struct sr_key_range range = sr_key_range_of(
            sr_bytes_from(permission->key), sr_bytes_from(permission->range_end), *successor);
        *successor += permission->key.len + 1;
        for (enum sr_right right = SR_RIGHT_READ; right <= SR_RIGHT_WRITE; right++) {
            struct sr_key_ranges *ranges = &rights->of[right].ranges;
            if (grants(permission, right)) {
                ranges->list[ranges->count++] = range;
            }
        }
    }
    for (size_t i = 0; i < role->n_rules; i++) {
        for (unsigned set = 0; set < KEY_SETS; set++) {
            if (is_in_set(role->rules[i]->kind, set)) {
                add_rule(role->rules[i], &rights->of[set], *successor);
            }
        }
        *successor += role->rules[i]->key.len + 1;
    }
}

static void join_ranges(struct sr_access *access, const Strongroom__Caller *caller,
                        struct rights *rights)
{
    struct sr_role_names roles = sr_access_roles(access, caller);
    size_t bytes = 0;
    const struct sr_key_ranges *others = &access->protected_keys->others;
    size_t implied = sr_access_is_root(access, caller) ? others->count : 0;
    size_t count = count_permissions(access, roles, &bytes) + implied;
    if (access->range_count + count + 1 > RANGES_MAX) {
        clear_ranges(access);
    }
    /* A user without ranges counts as one. It has allocations too, and clear_ranges frees nothing
     * while the count is 0. */
    access->range_count += count + 1;
    rights->is_ready = true;
    rights->successors = sr_alloc(bytes + 1);
    struct sr_key_range *lists = sr_calloc(KEY_SETS * count + 1, sizeof(*lists));
    const char **patterns = sr_calloc(KEY_SETS * count + 1, sizeof(char *));
    for (size_t set = 0; set < KEY_SETS; set++) {
        rights->of[set].ranges.list = lists + set * count;
        rights->of[set].patterns = patterns + set * count;
    }
    /* Root gets no ranges for erasing. Subjects lie outside these ranges, and sr_access_authorize
     * permits root's erasures by the role itself. */
    for (enum sr_right right = SR_RIGHT_READ; right <= SR_RIGHT_WRITE; right++) {
        memcpy(rights->of[right].ranges.list, others->list, implied * sizeof(*lists));
        rights->of[right].ranges.count = implied;
    }
    uint8_t *successor = rights->successors;
    for (size_t i = 0; i < roles.count; i++) {
        const Strongroom__Role *role = sr_access_role(access, roles.list[i]);
        /* The role root can be granted without having been created. */
        if (role != NULL) {
            add_role(role, rights, &successor);
        }
    }
    for (size_t set = 0; set < KEY_SETS; set++) {
        sr_key_ranges_join(&rights->of[set].ranges);
    }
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

static const struct key_set *sets_of_token(struct sr_access *access,
                                           const Strongroom__Caller *caller)
{
    const Strongroom__TokenGrant *grant = caller->token;
    if (access->combinations == NULL) {
        access->combinations = sr_calloc(COMBINATIONS_MAX, sizeof(*access->combinations));
    }
    struct combination *slot = &access->combinations[hash_roles(grant) % COMBINATIONS_MAX];
    if (!is_combination_of(slot, grant)) {
        /* The evicted ranges stay in range_count, which only clears the cache sooner. */
        clear_rights(&slot->rights);
        join_ranges(access, caller, &slot->rights);
        sr_buf_clear(&slot->roles);
        for (size_t i = 0; i < grant->n_roles; i++) {
            sr_buf_append(&slot->roles, grant->roles[i], strlen(grant->roles[i]) + 1);
        }
    }
    return slot->rights.of;
}

/* Returns the KEY_SETS sets of @caller, or NULL if its user does not exist. They are valid until
 * the next call, which may evict them. */
static const struct key_set *sets_of(struct sr_access *access, const Strongroom__Caller *caller)
{
    if (caller->token != NULL) {
        return sets_of_token(access, caller);
    }
    bool found = false;
    size_t at = sr_users_find(access->users, caller->user, &found);
    if (found && !access->rights[at].is_ready) {
        join_ranges(access, caller, &access->rights[at]);
    }
    return found ? access->rights[at].of : NULL;
}

/* No record has the empty key, and a grant on all keys begins at one zero byte. A range that began
 * before that would not be contained in it. */
static struct sr_key_range range_of(struct sr_bytes key, struct sr_bytes range_end)
{
    static const uint8_t first_key[] = {0};
    key = key.size == 0 ? (struct sr_bytes){first_key, sizeof(first_key)} : key;
    return sr_key_range_of(key, range_end, NULL);
}

/* The keys of a request, as a Range names them. */
struct request {
    struct sr_bytes key;
    struct sr_bytes range_end;
    struct sr_key_range range; /* the same keys */
};

static struct request request_of(struct sr_bytes key, struct sr_bytes range_end)
{
    const struct sr_key_range range = range_of(key, range_end);
    return (struct request){range.begin, range_end, range};
}

/* Without a token, a claim must match nothing. With NULL, it would match its own braces. */
static const Strongroom__TokenGrant *claims_of(const Strongroom__Caller *caller)
{
    static const Strongroom__TokenGrant none = STRONGROOM__TOKEN_GRANT__INIT;
    return caller->token != NULL ? caller->token : &none;
}

typedef bool set_test_fn(const struct key_set *set, const Strongroom__Caller *caller,
                         const struct request *request);

static bool contains(const struct key_set *set, const Strongroom__Caller *caller,
                     const struct request *request)
{
    bool is_found = sr_key_ranges_contain(&set->ranges, &request->range);
    for (size_t i = 0; !is_found && i < set->pattern_count; i++) {
        is_found = sr_pattern_contains(set->patterns[i], claims_of(caller), request->key,
                                       request->range_end);
    }
    return is_found;
}

static bool overlaps(const struct key_set *set, const Strongroom__Caller *caller,
                     const struct request *request)
{
    bool is_found = sr_key_ranges_overlap(&set->ranges, &request->range);
    for (size_t i = 0; !is_found && i < set->pattern_count; i++) {
        is_found = sr_pattern_overlaps(set->patterns[i], claims_of(caller), request->key,
                                       request->range_end);
    }
    return is_found;
}

/* An overlap is enough, or a caller could evade the rule by requesting a wider range. */
static bool needs_attribution(const struct key_set *sets, const Strongroom__Caller *caller,
                              const struct request *request)
{
    return (!caller->is_attributed && overlaps(&sets[NEEDS_ATTRIBUTION], caller, request)) ||
           (!caller->is_end_user_verified && overlaps(&sets[NEEDS_VERIFICATION], caller, request));
}

/* Whether the end user of @caller passes @test for @right, or no rule requires that. This can evict
 * the caller's @sets, so call it last. An end user who needs a permitted end user of their own has
 * no right, or an application could pass a token of its own account. */
static bool end_user_passes(struct sr_access *access, const struct key_set *sets,
                            const Strongroom__Caller *caller, enum sr_right right,
                            const struct request *request, set_test_fn *test)
{
    if (caller->ignores_end_user || !overlaps(&sets[NEEDS_PERMISSION], caller, request)) {
        return true;
    }
    if (caller->end_user == NULL) {
        return false;
    }
    Strongroom__Caller end_user = STRONGROOM__CALLER__INIT;
    end_user.token = caller->end_user;
    const struct key_set *own = sets_of_token(access, &end_user);
    bool is_officer =
        right == SR_RIGHT_ERASE && sr_access_has_role(access, &end_user, SR_ROLE_PRIVACY_OFFICER);
    return !overlaps(&own[NEEDS_PERMISSION], &end_user, request) &&
           (is_officer || test(&own[right], &end_user, request));
}

typedef bool range_test_fn(const struct sr_key_ranges *ranges, const struct sr_key_range *range);

/* Whether @test is true for @range and a subject that @caller has opened for emergency reading.
 * That access belongs to the certificate. A caller with a password (password_revision is not 0)
 * does not get it, because another administrator may have chosen that password. */
static bool has_emergency(const struct sr_access *access, const Strongroom__Caller *caller,
                          const struct sr_key_range *range, range_test_fn *test)
{
    const Strongroom__V1__PolicyState *policy = policy_of(access);
    bool has_certificate_only = caller->password_revision == 0 && caller->token == NULL;
    for (size_t i = 0; has_certificate_only && i < policy->n_emergencies; i++) {
        const Strongroom__V1__EmergencyAccess *emergency = policy->emergencies[i];
        /* No clock is read here, because apply must decide alike on all members. A command closes
         * an access that has expired. */
        if (!emergency->is_open || strcmp(emergency->administrator, caller->user) != 0) {
            continue;
        }
        SR_AUTO(sr_buf_close) struct sr_buf end = {0};
        sr_append_prefix_end(sr_bytes_from(emergency->subject), &end);
        struct sr_key_range subject =
            range_of(sr_bytes_from(emergency->subject), sr_buf_bytes(&end));
        if (test(&(struct sr_key_ranges){&subject, 1}, range)) {
            return true;
        }
    }
    return false;
}

/* An index lookup requires the permission for at least one of the index's keys, because even its
 * duration reveals whether a value exists. */
bool sr_access_reads_any(struct sr_access *access, const Strongroom__Caller *caller,
                         struct sr_bytes key, struct sr_bytes range_end)
{
    const struct key_set *sets = sets_of(access, caller);
    const struct request request = request_of(key, range_end);
    return sets != NULL &&
           (overlaps(&sets[SR_RIGHT_READ], caller, &request) ||
            has_emergency(access, caller, &request.range, sr_key_ranges_overlap)) &&
           end_user_passes(access, sets, caller, SR_RIGHT_READ, &request, overlaps);
}

/* This and the next function serve calls that an administrator may make without a permission on the
 * keys. They bypass sr_access_permits, but the rules still bind them. */
bool sr_access_needs_attribution(struct sr_access *access, const Strongroom__Caller *caller,
                                 struct sr_bytes key, struct sr_bytes range_end)
{
    const struct key_set *sets = sets_of(access, caller);
    const struct request request = request_of(key, range_end);
    return sets != NULL && needs_attribution(sets, caller, &request);
}

bool sr_access_denies_end_user(struct sr_access *access, const Strongroom__Caller *caller,
                               enum sr_right right, struct sr_bytes key, struct sr_bytes range_end)
{
    const struct key_set *sets = sets_of(access, caller);
    const struct request request = request_of(key, range_end);
    return sets != NULL && !end_user_passes(access, sets, caller, right, &request, contains);
}

bool sr_access_permits(struct sr_access *access, const Strongroom__Caller *caller,
                       enum sr_right right, struct sr_bytes key, struct sr_bytes range_end)
{
    const struct key_set *sets = sets_of(access, caller);
    const struct request request = request_of(key, range_end);
    /* One role's demand for attribution overrides all grants, and an emergency access too. */
    if (sets == NULL || needs_attribution(sets, caller, &request)) {
        return false;
    }
    return (contains(&sets[right], caller, &request) ||
            (right == SR_RIGHT_READ &&
             has_emergency(access, caller, &request.range, sr_key_ranges_contain))) &&
           end_user_passes(access, sets, caller, right, &request, contains);
}

bool sr_access_reads_pattern(struct sr_access *access, const Strongroom__Caller *caller,
                             const char *pattern)
{
    const struct key_set *sets = caller != NULL ? sets_of(access, caller) : NULL;
    if (sets == NULL) {
        return false;
    }
    /* The keys of a pattern are not a range. So the caller needs the whole range that begins with
     * the text before the first star, or a pattern of its own that matches the text. Only a star
     * matches a star there, because no claim has one. */
    const struct sr_bytes prefix = {(const uint8_t *)pattern, strcspn(pattern, "*")};
    SR_AUTO(sr_buf_close) struct sr_buf end = {0};
    sr_append_prefix_end(prefix, &end);
    const struct request request = request_of(prefix, sr_buf_bytes(&end));
    const struct key_set *readable = &sets[SR_RIGHT_READ];
    bool is_readable = sr_key_ranges_contain(&readable->ranges, &request.range);
    for (size_t i = 0, size = 0; !is_readable && i < readable->pattern_count; i++) {
        is_readable =
            sr_pattern_match(readable->patterns[i], claims_of(caller), sr_bytes_of(pattern), &size);
    }
    /* An emergency access does not count, because an index would outlast it. That index could
     * reject the subject's later writes by their content, which the audit log would then show. */
    return is_readable && !needs_attribution(sets, caller, &request) &&
           end_user_passes(access, sets, caller, SR_RIGHT_READ, &request, contains);
}

/* An index or a compression dictionary reveals facts about the records of its pattern. Protected
 * records must not reach an administrator in that way. */
bool sr_access_withholds(struct sr_access *access, const Strongroom__Caller *caller,
                         const char *pattern)
{
    return access->users->enabled &&
           sr_protected_keys_overlap_pattern(access->protected_keys, pattern) &&
           !sr_access_reads_pattern(access, caller, pattern);
}
