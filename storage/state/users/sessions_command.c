/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies changes to sessions and to the counts of failed logins. A session is the result of a
 * login with a password. It is replicated, so that its token works on every node, and can be
 * revoked (decision 0047). The counts lock a user out after too many wrong passwords. That blocks
 * only further logins, so an attacker who guesses cannot stop a running service.
 *
 * Timestamps come from the nodes that received the commands, and one wrong clock must not expire
 * every session. Each node therefore checks expiry against its own clock when a token is used. Here
 * a login removes only those sessions that expired more than a day ago, not counting a clock jump.
 *
 * Both lists are in one record that each change rewrites, so they are bounded, and drop their
 * oldest items. The login rules are NULL until the cluster has a policy.
 */
#include <string.h>

#include "base/check.h"
#include "base/duration.h"
#include "proto/limits.h"
#include "storage/state/auth/users.h"
#include "storage/state/auth/users_lists.h"
#include "storage/state/users/users_command.h"

/* ---- Sessions ---- */

/* Returns whether any session was removed. The others keep their order, because searches rely on
 * ascending IDs. */
static bool remove_sessions(Strongroom__SessionState *record,
                            bool (*is_expired)(const Strongroom__Session *session, const void *arg),
                            const void *arg)
{
    size_t kept = 0;
    for (size_t i = 0; i < record->n_sessions; i++) {
        if (!is_expired(record->sessions[i], arg)) {
            record->sessions[kept++] = record->sessions[i];
        }
    }
    bool any = kept < record->n_sessions;
    record->n_sessions = kept;
    return any;
}

/* @arg is the name of a user, or NULL for all users. */
static bool is_of_user(const Strongroom__Session *session, const void *arg)
{
    return arg == NULL || strcmp(session->user, arg) == 0;
}

struct expiry_check {
    const struct sr_login_rules *rules;
    uint64_t wall_ms;
    uint64_t margin_ms; /* how long ago a session must have expired */
};

/* The times can come from different clocks, so the difference must not wrap around. */
static uint64_t time_since(uint64_t then_ms, uint64_t now_ms)
{
    return now_ms > then_ms ? now_ms - then_ms : 0;
}

static bool has_expired(const Strongroom__Session *session, const void *arg)
{
    const struct expiry_check *expiry_check = arg;
    uint64_t idle_ms = time_since(session->used_ms, expiry_check->wall_ms);
    uint64_t age_ms = time_since(session->login_ms, expiry_check->wall_ms);
    return idle_ms > expiry_check->rules->token_idle_timeout_ms + expiry_check->margin_ms ||
           age_ms > expiry_check->rules->token_max_age_ms + expiry_check->margin_ms;
}

bool sr_sessions_remove_expired(Strongroom__SessionState *record,
                                const struct sr_login_rules *rules, uint64_t wall_ms)
{
    bool changed = remove_sessions(record, has_expired,
                                   &(struct expiry_check){.rules = rules, .wall_ms = wall_ms});
    record->epoch += changed;
    return changed;
}

/* Evicts a session if needed to add one for @user. The list is ordered oldest first. */
static void evict_oldest_session(Strongroom__SessionState *record, const char *user)
{
    size_t count = 0;
    size_t oldest = 0;
    for (size_t i = record->n_sessions; i > 0; i--) {
        if (is_of_user(record->sessions[i - 1], user)) {
            oldest = i - 1;
            count++;
        }
    }
    /* A user at its own limit displaces its own sessions, so frequent logins of one user cannot
     * evict all others. The client of an evicted session must log in again. */
    if (count >= SR_SESSIONS_PER_USER_MAX) {
        sr_users_remove(record->sessions, record->n_sessions--, oldest);
    } else if (record->n_sessions >= SR_SESSIONS_MAX) {
        sr_users_remove(record->sessions, record->n_sessions--, 0);
    }
}

static size_t find_failed(const Strongroom__SessionState *record, const char *user)
{
    size_t at = 0;
    while (at < record->n_failed && strcmp(record->failed[at]->user, user) != 0) {
        at++;
    }
    return at;
}

static bool is_locked(const Strongroom__SessionState *record, const struct sr_login_rules *rules,
                      const char *user, uint64_t wall_ms)
{
    size_t at = find_failed(record, user);
    return rules != NULL && rules->max_login_attempts > 0 && at < record->n_failed &&
           record->failed[at]->count >= rules->max_login_attempts &&
           time_since(record->failed[at]->last_ms, wall_ms) <= rules->lockout_duration_ms;
}

/* The receiving node has verified the password, but against an earlier state. So this repeats the
 * checks whose result may have changed since. */
static enum sr_api_error log_in(struct sr_arena *arena, Strongroom__SessionState *record,
                                const Strongroom__AuthState *users,
                                const struct sr_login_rules *rules, const Strongroom__Login *login,
                                uint64_t wall_ms)
{
    bool found = false;
    size_t at = sr_users_find(users, login->user, &found);
    if (!users->enabled) {
        return SR_API_AUTH_NOT_ENABLED;
    }
    if (!found || users->users[at]->password_revision != login->password_revision ||
        login->token_sha256.len != SR_SESSION_TOKEN_BYTES) {
        return SR_API_AUTHENTICATION_FAILED; /* the password has changed since it was checked */
    }
    if (users->users[at]->hash[0] == 0) {
        return SR_API_AUTHENTICATION_FAILED; /* forged by a member: the user has no password */
    }
    if (is_locked(record, rules, login->user, wall_ms)) {
        return SR_API_AUTHENTICATION_FAILED; /* by failures that its node had not applied yet */
    }
    if (rules != NULL) {
        /* The node reports how far its clock may have jumped ahead. That time expires no
         * session. */
        uint64_t earliest_ms = time_since(login->clock_lead_ms, wall_ms);
        (void)remove_sessions(
            record, has_expired,
            &(struct expiry_check){.rules = rules, .wall_ms = earliest_ms, .margin_ms = SR_DAY_MS});
    }
    evict_oldest_session(record, login->user);
    Strongroom__Session *session = sr_arena_alloc(arena, sizeof(*session));
    sr_check(session != NULL);
    strongroom__session__init(session);
    session->id = ++record->next_id;
    /* Only the hash is replicated, so the log and the state contain no usable token. */
    session->token_sha256 = login->token_sha256;
    session->user = login->user;
    session->login_ms = wall_ms;
    session->used_ms = wall_ms;
    record->sessions =
        sr_users_insert(arena, record->sessions, record->n_sessions, record->n_sessions, session);
    record->n_sessions++;
    return SR_API_NONE;
}

/* Records when tokens were last used, so that other nodes do not expire them as idle. Several nodes
 * report, so a time never moves back. Both lists are sorted by ID. A faulty node may send unsorted
 * @uses, in which case some are ignored. */
static bool record_uses(const Strongroom__SessionState *record, const Strongroom__SessionUses *uses)
{
    size_t at = 0;
    bool changed = false;
    for (size_t i = 0; i < uses->n_use; i++) {
        const Strongroom__SessionUse *use = uses->use[i];
        while (at < record->n_sessions && record->sessions[at]->id < use->id) {
            at++;
        }
        if (at < record->n_sessions && record->sessions[at]->id == use->id &&
            record->sessions[at]->used_ms < use->used_ms) {
            record->sessions[at]->used_ms = use->used_ms;
            changed = true;
        }
    }
    return changed;
}

/* ---- Failed logins ---- */

static bool clear_failed(Strongroom__SessionState *record, const char *user)
{
    size_t at = find_failed(record, user);
    bool found = at < record->n_failed;
    if (found) {
        sr_users_remove(record->failed, record->n_failed--, at);
    }
    return found;
}

/* Counts a failed login. Failures during a lockout are not counted, so continued guessing neither
 * extends it nor causes writes. The count restarts if the previous failure is older than the
 * duration of a lockout, whether or not it caused one. */
static bool count_failed(struct sr_arena *arena, Strongroom__SessionState *record,
                         const Strongroom__AuthState *users, const struct sr_login_rules *rules,
                         char *user, uint64_t wall_ms)
{
    bool found = false;
    (void)sr_users_find(users, user, &found);
    /* Unknown names are not counted, because they could displace the counts of real users. A user
     * with a longer name has no password to guess, and would make the record too large. */
    if (!found || rules == NULL || rules->max_login_attempts == 0 ||
        strlen(user) > SR_USER_NAME_BYTES_MAX) {
        return false;
    }
    size_t at = find_failed(record, user);
    uint32_t count = at < record->n_failed ? record->failed[at]->count : 0;
    bool is_expired = at < record->n_failed &&
                      time_since(record->failed[at]->last_ms, wall_ms) > rules->lockout_duration_ms;
    if (count >= rules->max_login_attempts && !is_expired) {
        return false;
    }
    /* The count moves to the end, so that the first one is always that with the oldest failure. */
    (void)clear_failed(record, user);
    if (record->n_failed >= SR_FAILED_LOGINS_MAX) {
        sr_users_remove(record->failed, record->n_failed--, 0);
    }
    Strongroom__FailedLogins *failed = sr_arena_alloc(arena, sizeof(*failed));
    sr_check(failed != NULL);
    strongroom__failed_logins__init(failed);
    failed->user = user;
    failed->count = is_expired ? 1 : count + 1;
    failed->last_ms = wall_ms;
    record->failed =
        sr_users_insert(arena, record->failed, record->n_failed, record->n_failed, failed);
    record->n_failed++;
    return true;
}

/* ---- Merged users ---- */

struct replaced_users {
    const Strongroom__AuthState *before;
    const Strongroom__AuthState *after;
};

/* Whether the user @name was deleted, created again, or given another password. A merge of access
 * from another cluster replaces the users without the commands that would end their sessions, so
 * this comparison must find those changes. password_revision would not suffice, because a merge
 * keeps it for a user that was created again with the same hash. */
static bool has_other_login(const struct replaced_users *users, const char *name)
{
    bool was_found = false;
    bool is_found = false;
    size_t was_at = sr_users_find(users->before, name, &was_found);
    size_t is_at = sr_users_find(users->after, name, &is_found);
    if (!was_found || !is_found) {
        return true;
    }
    const Strongroom__User *before = users->before->users[was_at];
    const Strongroom__User *after = users->after->users[is_at];
    return before->created_revision != after->created_revision ||
           strcmp(before->hash, after->hash) != 0;
}

static bool is_of_other_login(const Strongroom__Session *session, const void *arg)
{
    return has_other_login(arg, session->user);
}

bool sr_sessions_follow(Strongroom__SessionState *record, const Strongroom__AuthState *before,
                        const Strongroom__AuthState *after, bool ends_all)
{
    struct replaced_users users = {before, after};
    bool changed = ends_all ? remove_sessions(record, is_of_user, NULL)
                            : remove_sessions(record, is_of_other_login, &users);
    for (size_t i = record->n_failed; i-- > 0;) {
        if (has_other_login(&users, record->failed[i]->user)) {
            sr_users_remove(record->failed, record->n_failed--, i);
            changed = true;
        }
    }
    /* Other threads cache the sessions, and reload them when the epoch changes. */
    record->epoch += changed;
    return changed;
}

/* ---- Dispatch ---- */

/* Returns the user whose sessions and failed logins @command clears. A token must not outlive the
 * password with which it was obtained. */
static const char *invalidated_user(const Strongroom__AuthChange *command)
{
    switch (command->change_case) {
    case STRONGROOM__AUTH_CHANGE__CHANGE_USER_DELETE:
        return command->user_delete->name;
    case STRONGROOM__AUTH_CHANGE__CHANGE_USER_PASSWORD:
        return command->user_password->name;
    default:
        return NULL;
    }
}

enum sr_api_error sr_sessions_execute(struct sr_arena *arena, Strongroom__SessionState *record,
                                      const Strongroom__AuthState *users,
                                      const struct sr_login_rules *rules,
                                      const Strongroom__AuthChange *command, uint64_t wall_ms,
                                      bool *ret_changed)
{
    enum sr_api_error error = SR_API_NONE;
    const char *user = invalidated_user(command);
    bool changed = false;
    switch (command->change_case) {
    /* The old tokens would otherwise become valid again when authentication is enabled. */
    case STRONGROOM__AUTH_CHANGE__CHANGE_DISABLE:
        changed = remove_sessions(record, is_of_user, NULL);
        break;
    case STRONGROOM__AUTH_CHANGE__CHANGE_LOGIN:
        error = log_in(arena, record, users, rules, command->login, wall_ms);
        changed = error == SR_API_NONE;
        if (changed) {
            (void)clear_failed(record, command->login->user);
        }
        break;
    case STRONGROOM__AUTH_CHANGE__CHANGE_FAILED_LOGIN:
        changed = count_failed(arena, record, users, rules, command->failed_login, wall_ms);
        break;
    case STRONGROOM__AUTH_CHANGE__CHANGE_USES:
        changed = record_uses(record, command->uses);
        break;
    case STRONGROOM__AUTH_CHANGE__CHANGE_UNLOCK:
        changed = clear_failed(record, command->unlock);
        break;
    default:
        break;
    }
    if (user != NULL) {
        changed = remove_sessions(record, is_of_user, user);
        changed = clear_failed(record, user) || changed;
    }
    record->epoch += changed;
    *ret_changed = changed;
    return error;
}
