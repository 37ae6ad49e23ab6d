/* SPDX-License-Identifier: Apache-2.0
 *
 * Gives the rest of a node read access to users, roles, and sessions (proto/users.proto, decisions
 * 0046 and 0047): permissions, token lookup, and lockouts.
 *
 * A struct sr_access caches one version of the users, the sessions, the protected keys, and the
 * emergency accesses. It belongs to one thread, which refreshes it before each query. That costs
 * four atomic reads when nothing has changed.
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

enum sr_right { SR_RIGHT_READ, SR_RIGHT_WRITE, SR_RIGHT_ERASE };

struct sr_access *sr_access_new(void);
void sr_access_free(struct sr_access *access); /* accepts NULL */
/* Loads what @store has published. */
void sr_access_refresh(struct sr_access *access, struct sr_store *store);
/* Apply thread: loads the state after the last command, without the sessions. */
void sr_access_follow(struct sr_access *access, const struct sr_store *store);

/* Identifies the users and the policy that decide about writes. It is the same for the same state
 * in every thread, so a shared cache can hold it. */
uint64_t sr_access_version(const struct sr_access *access);
/* Counts the updates of @access that may have changed a permission, also that of an emergency. */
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
    /* The token's last use as known to the owner of the struct sr_access, which updates it. It is
     * kept across refreshes while the replicated time is earlier. */
    uint64_t used_ms;
};
/* The session of the token with this hash. NULL: there is none. */
struct sr_user_session *sr_access_session(const struct sr_access *access,
                                          const uint8_t token_sha256[SR_SESSION_TOKEN_BYTES]);
/* Returns all sessions, sorted by id. */
const struct sr_user_session *sr_access_sessions(const struct sr_access *access, size_t *ret_count);
/* Whether the last login of @user has failed. */
bool sr_access_has_failed(const struct sr_access *access, const char *user);
/* Whether @user is locked out under @rules at wall time @now_ms. */
bool sr_access_is_locked(const struct sr_access *access, const struct sr_login_rules *rules,
                         const char *user, uint64_t now_ms);

/* Whether @user exists and has @role. */
bool sr_access_has_role(const struct sr_access *access, const char *user, const char *role);
/* Whether @user exists and has the role root. */
bool sr_access_is_root(const struct sr_access *access, const char *user);
/* Whether @caller has @right for all keys from @key to @range_end, as a Range names them. All
 * permissions of the user count together. An empty @key is the first one. The role root may read
 * and write the keys that are not protected, and an open emergency access permits reading its
 * subject. No user has any right if a rule requires attribution and the call lacks it. */
bool sr_access_permits(struct sr_access *access, const Strongroom__Caller *caller,
                       enum sr_right right, struct sr_bytes key, struct sr_bytes range_end);
/* Whether @caller has the permission to read at least one of these keys. */
bool sr_access_reads_any(struct sr_access *access, const Strongroom__Caller *caller,
                         struct sr_bytes key, struct sr_bytes range_end);
/* Whether authentication is enabled, some keys that begin like @pattern are protected, and @caller
 * may not read all that do. Whatever is derived from those records must then be withheld from it.
 * Only the part of @pattern before its first star counts. A NULL @caller has no permissions. */
bool sr_access_withholds(struct sr_access *access, const Strongroom__Caller *caller,
                         const char *pattern);
/* Whether @caller may read all keys that begin like @pattern, in the same sense. */
bool sr_access_reads_pattern(struct sr_access *access, const Strongroom__Caller *caller,
                             const char *pattern);
/* Whether a rule of @caller requires attribution for any of these keys, and the call lacks it. For
 * calls that an administrator may make without a permission on the keys. */
bool sr_access_needs_attribution(struct sr_access *access, const Strongroom__Caller *caller,
                                 struct sr_bytes key, struct sr_bytes range_end);
/* The same for the keys of @subject, which is a prefix. */
bool sr_access_subject_needs_attribution(struct sr_access *access, const Strongroom__Caller *caller,
                                         ProtobufCBinaryData subject);
/* Whether @caller may erase @subject, which is a prefix. */
bool sr_access_permits_erase(struct sr_access *access, const Strongroom__Caller *caller,
                             ProtobufCBinaryData subject);
/* Whether @caller has all permissions that the request needs, in both branches of a transaction. */
bool sr_access_permits_range(struct sr_access *access, const Strongroom__Caller *caller,
                             const Etcdserverpb__RangeRequest *request);
bool sr_access_permits_put(struct sr_access *access, const Strongroom__Caller *caller,
                           const Etcdserverpb__PutRequest *request);
bool sr_access_permits_delete(struct sr_access *access, const Strongroom__Caller *caller,
                              const Etcdserverpb__DeleteRangeRequest *request);
bool sr_access_permits_txn(struct sr_access *access, const Strongroom__Caller *caller,
                           const Etcdserverpb__TxnRequest *request);

/* Returns SR_API_NONE if the previously authenticated @caller is still valid, or else the error. */
enum sr_api_error sr_access_identify(const struct sr_access *access,
                                     const Strongroom__Caller *caller);
/* Whether a privacy officer may send @command. It may confirm and cancel only some kinds of
 * actions, which the state determines (storage/state/policy/pending_command.c). */
bool sr_command_is_for_privacy_officers(const Strongroom__Command *command);
/* Returns SR_API_NONE if the caller of @command may have it applied, or else the error. Commands
 * without a caller originate from a node itself. */
enum sr_api_error sr_access_authorize(struct sr_access *access, const Strongroom__Command *command);

#endif
