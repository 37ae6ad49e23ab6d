/* SPDX-License-Identifier: Apache-2.0
 *
 * Gives the rest of a node read access to users, roles, and sessions (proto/users.proto, decisions
 * 0046 and 0047): permissions, token lookup, and lockouts.
 *
 * A struct sr_access caches one version of the users, the sessions, the protected keys, and the
 * emergency accesses. It belongs to one thread, which refreshes it before each query. That costs
 * four atomic reads when nothing has changed.
 *
 * Users, roles, and permissions are etcd's. A session is the replicated result of a login with a
 * password, and has only the hash of its token. Strongroom adds these terms:
 *
 * - Protected keys are those of subjects (persons) and of audited prefixes. The role root does not
 *   cover them, so that administering the cluster does not include reading them.
 * - An emergency access lets one administrator read one subject for a limited time.
 * - Attribution is the end user and the purpose that a call states for the audit log.
 *
 * The queries about keys take a mutable struct, because they merge a user's ranges on first use.
 */
#ifndef SR_STORAGE_STATE_AUTH_USERS_H
#define SR_STORAGE_STATE_AUTH_USERS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "proto/access_change.h"
#include "proto/command.pb-c.h"
#include "storage/mvcc/store.h"
#include "storage/state/auth/protected_keys.h"

#define SR_SESSION_TOKEN_BYTES 32 /* SHA-256 of a token */

struct sr_access;
struct sr_login_rules;

/* Erasing is a right of its own, because it destroys a subject's key. Unlike a deletion, that also
 * makes the history and the backups unreadable. */
enum sr_right { SR_RIGHT_READ, SR_RIGHT_WRITE, SR_RIGHT_ERASE };

/* Returns a cache without users, in which authentication is disabled until it is refreshed. */
struct sr_access *sr_access_new(void);
void sr_access_free(struct sr_access *access); /* accepts NULL */
/* Loads what the apply thread has published in @store for the other threads. It takes a lock only
 * if something has changed. */
void sr_access_refresh(struct sr_access *access, struct sr_store *store);
/* Apply thread: loads the state after the last command, even if it is not published yet, so that
 * all members authorize the next command alike. It omits the sessions, because a command names its
 * user, and has no token. */
void sr_access_follow(struct sr_access *access, const struct sr_store *store);

/* Identifies the users, the policy, and the grants of the tokens that decide about the writes of
 * @caller. It is the same for the same state in every thread, so the threads can share their checks
 * of a lease's keys, which are valid for one version. */
uint64_t sr_access_version(const struct sr_access *access, const Strongroom__Caller *caller);
/* Counts the updates of @access that may have changed a permission, also that of an emergency. Open
 * watches are authorized again when it changes. Values of different caches are not comparable. */
uint64_t sr_access_updates(const struct sr_access *access);

/* What the functions below return is valid until the next sr_access_refresh or sr_access_follow. */

/* Returns the entire auth state. Before there are users, it is empty and has revision 1. */
const Strongroom__AuthState *sr_access_auth_state(const struct sr_access *access);
const struct sr_protected_keys *sr_access_protected_keys(const struct sr_access *access);
/* NULL: there is none. */
const Strongroom__User *sr_access_user(const struct sr_access *access, const char *name);
const Strongroom__Role *sr_access_role(const struct sr_access *access, const char *name);

struct sr_user_session {
    const Strongroom__Session *record;
    /* The token's last use as known to the owner of the struct sr_access, which updates it. Uses
     * are replicated with a delay, so it is kept across refreshes while the replicated time is
     * earlier. Otherwise a token that is in use could expire as idle. */
    uint64_t used_ms;
};
/* The session of the token with this hash. NULL: there is none. */
struct sr_user_session *sr_access_session(const struct sr_access *access,
                                          const uint8_t token_sha256[SR_SESSION_TOKEN_BYTES]);
/* Returns all sessions, sorted by id. A node goes through them to replicate the uses that it has
 * seen, so that other nodes do not expire those tokens as idle. */
const struct sr_user_session *sr_access_sessions(const struct sr_access *access, size_t *ret_count);
/* Whether @user has a count of failed logins. Only a replicated login resets that count, so a node
 * must then not respond to a login with a cached token. */
bool sr_access_has_failed(const struct sr_access *access, const char *user);
/* Whether @user is locked out under @rules at wall time @now_ms. */
bool sr_access_is_locked(const struct sr_access *access, const struct sr_login_rules *rules,
                         const char *user, uint64_t now_ms);

struct sr_role_names {
    char *const *list; /* borrowed; sorted */
    size_t count;
};

/* Returns the roles of @caller: those that its identity token has brought, or else those of its
 * user, if that exists. */
struct sr_role_names sr_access_roles(const struct sr_access *access,
                                     const Strongroom__Caller *caller);
/* Whether @role is one of those. */
bool sr_access_has_role(const struct sr_access *access, const Strongroom__Caller *caller,
                        const char *role);
/* Whether root is. */
bool sr_access_is_root(const struct sr_access *access, const Strongroom__Caller *caller);
/* Whether @caller has @right for all keys from @key to @range_end, as a Range names them. All
 * permissions of the user count together. An empty @key is the first one. The role root may read
 * and write the keys that are not protected, and an open emergency access permits reading its
 * subject. The latter requires a certificate, because another administrator may have chosen the
 * user's password. No user has any right if a rule requires attribution and the call lacks it, or
 * requires a permitted end user, and that one lacks the right. This does not check whether
 * authentication is enabled. */
bool sr_access_permits(struct sr_access *access, const Strongroom__Caller *caller,
                       enum sr_right right, struct sr_bytes key, struct sr_bytes range_end);
/* Whether @caller has the permission to read at least one of these keys. An index lookup requires
 * that, because even its duration reveals whether a value exists. Attribution is not checked. */
bool sr_access_reads_any(struct sr_access *access, const Strongroom__Caller *caller,
                         struct sr_bytes key, struct sr_bytes range_end);
/* Whether authentication is enabled, some keys that begin like @pattern are protected, and @caller
 * may not read all that do. Whatever is derived from those records, such as an index or a
 * compression dictionary, must then be withheld from it. Only the part of @pattern before its first
 * star counts, because permissions are ranges, and the keys of a pattern are not. A NULL @caller
 * has no permissions. */
bool sr_access_withholds(struct sr_access *access, const Strongroom__Caller *caller,
                         const char *pattern);
/* Whether @caller may read all keys that begin like @pattern, in the same sense. It also applies to
 * keys that are not protected, and selects the indexes that are listed for an ordinary user. */
bool sr_access_reads_pattern(struct sr_access *access, const Strongroom__Caller *caller,
                             const char *pattern);
/* Whether a rule of @caller requires attribution for any of these keys, and the call lacks it. An
 * administrator may make some calls without a permission on the keys. Those bypass
 * sr_access_permits, and would evade the rule without this check. */
bool sr_access_needs_attribution(struct sr_access *access, const Strongroom__Caller *caller,
                                 struct sr_bytes key, struct sr_bytes range_end);
/* The same for the keys of @subject, which is a prefix. */
bool sr_access_subject_needs_attribution(struct sr_access *access, const Strongroom__Caller *caller,
                                         ProtobufCBinaryData subject);
/* Whether a rule of @caller requires its end user to be permitted for any of these keys, and that
 * end user lacks @right for all of them. It serves the same calls. */
bool sr_access_denies_end_user(struct sr_access *access, const Strongroom__Caller *caller,
                               enum sr_right right, struct sr_bytes key, struct sr_bytes range_end);
bool sr_access_subject_denies_end_user(struct sr_access *access, const Strongroom__Caller *caller,
                                       enum sr_right right, ProtobufCBinaryData subject);
/* Makes @caller meet all rules about end users, so that only its own permissions count. */
static inline void sr_caller_ignore_end_user(Strongroom__Caller *caller)
{
    caller->is_attributed = caller->is_end_user_verified = caller->ignores_end_user = true;
}
/* Whether @caller has @right for all keys of @subject, which is a prefix that ends with a slash.
 * The roles of root and of privacy officers need no rule to erase, and sr_access_authorize checks
 * them separately. */
bool sr_access_permits_subject(struct sr_access *access, const Strongroom__Caller *caller,
                               enum sr_right right, ProtobufCBinaryData subject);
/* Whether @caller has all permissions that the request needs. Both branches of a transaction count,
 * because its compares have not run yet. A compare, and a write with prev_kv, need the permission
 * to read, because they reveal facts about their keys. A request with an empty key passes, and is
 * left for validation to reject. */
bool sr_access_permits_range(struct sr_access *access, const Strongroom__Caller *caller,
                             const Etcdserverpb__RangeRequest *request);
bool sr_access_permits_put(struct sr_access *access, const Strongroom__Caller *caller,
                           const Etcdserverpb__PutRequest *request);
bool sr_access_permits_delete(struct sr_access *access, const Strongroom__Caller *caller,
                              const Etcdserverpb__DeleteRangeRequest *request);
bool sr_access_permits_txn(struct sr_access *access, const Strongroom__Caller *caller,
                           const Etcdserverpb__TxnRequest *request);

/* Returns SR_API_NONE if the previously authenticated @caller is still valid, or else the error. It
 * becomes invalid if its user is deleted, or if the password that it has used is changed. That can
 * happen while its command waits for its place in the Raft log. */
enum sr_api_error sr_access_identify(const struct sr_access *access,
                                     const Strongroom__Caller *caller);
/* Whether a privacy officer may send @command. It may confirm and cancel only some kinds of
 * actions, which the state determines (storage/state/policy_change/pending_command.c). That role
 * handles erasures, legal holds, and purges without the other powers of an administrator. */
bool sr_command_is_for_privacy_officers(const Strongroom__Command *command);
/* Returns SR_API_NONE if the caller of @command may have it applied, or else the error. The
 * receiving node calls this so that unauthorized clients cannot fill the Raft log. Apply calls it
 * again, because a permission may have been revoked since.
 *
 * Logins always pass, and so does everything while authentication is disabled. A lease command
 * passes for any valid user, because its keys are in the store, and are checked separately. A
 * command without a caller counts as a node's own, and passes unless it is of a kind that only
 * clients send, such as a put. A client cannot pose as a node, because the receiving node fills in
 * the caller. */
enum sr_api_error sr_access_authorize(struct sr_access *access, const Strongroom__Command *command);

#endif
