/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains the users and their login sessions as two system records
 * (storage/mvcc/system_record.h). They are separate because backups include only the users, so
 * clients must log in again after a restore. Other threads read the installed versions, so a change
 * edits a copy, and installs that. @hash adds the new version to the state hash, which members
 * compare.
 *
 * These functions neither authorize a change nor make it wait for a second administrator. Their
 * callers do. A rejection is the status SR_COMMAND_REJECTED (proto/rejection.h), and changes
 * nothing. It does not count as a failure below.
 */
#ifndef SR_STORAGE_STATE_USERS_USERS_STATE_H
#define SR_STORAGE_STATE_USERS_USERS_STATE_H

#include "proto/command.pb-c.h"
#include "storage/state/auth/users.h"
#include "storage/state/core/change.h"

/* These validate a version of their record, and set its epoch and cached fields (struct
 * sr_system_record_type). SR_CORRUPT: it is malformed. A version from the disk or a snapshot needs
 * this, because lookups rely on sorted lists, and apply aborts if it cannot unpack the record.
 * @store is unused, and only part of the common signature. */
int sr_users_state_check(const struct sr_store *store, struct sr_system_record *system_record,
                         struct sr_err *err);
int sr_sessions_state_check(const struct sr_store *store, struct sr_system_record *system_record,
                            struct sr_err *err);

/* Apply thread: unpacks the current users and roles into @arena, where the caller may edit them.
 * Never NULL: without a record, the result is empty, and has etcd's first auth revision, 1. */
Strongroom__AuthState *sr_users_state_copy(const struct sr_store *store, struct sr_arena *arena);
/* Whether @users exceeds SR_USERS_BYTES_MAX, and so must not be installed. Every change repacks the
 * whole record, and it must fit into the first chunk of a snapshot. */
bool sr_users_are_too_large(const Strongroom__AuthState *users);
/* Apply thread: makes a copy of @users the current state. It must have a later epoch, by which
 * caches notice it. Each difference is stamped in a control row, so that a restore or a promotion
 * does not roll it back. The guarded names of @users, which record who has had access to protected
 * keys, are ignored. They are derived from the previous state, so that no change can drop one. This
 * neither checks the size nor ends sessions. Fails only if the store fails. */
int sr_users_state_install(struct sr_store *store, struct sr_statehash *hash,
                           const Strongroom__AuthState *users, struct sr_err *err);

/* The same for users that a takeover has merged, or that a policy has declared. It also ends the
 * sessions of deleted users and changed passwords, whose tokens would otherwise stay valid, or with
 * @ends_all_sessions every session. A takeover sets that if another cluster has switched
 * authentication, because disabling it ends all sessions. */
int sr_users_state_replace(struct sr_store *store, struct sr_statehash *hash,
                           const Strongroom__AuthState *users, bool ends_all_sessions,
                           struct sr_err *err);

/* Apply thread: removes the sessions that have expired under @rules at @wall_ms. Fails only if the
 * store fails. */
int sr_users_end_expired_sessions(struct sr_store *store, struct sr_statehash *hash,
                                  const struct sr_login_rules *rules, uint64_t wall_ms,
                                  struct sr_err *err);

/* Apply thread: enables authentication, which must be disabled, as sr_users_enable_with_root does.
 * If it rejects that with SR_API_USERS_FULL, nothing has changed. Fails only if the store fails.
 *
 * This serves the policy's auth.required. Unlike etcd's call, it creates a missing user root, so
 * that it works in a cluster without users. */
int sr_users_require_authentication(struct sr_store *store, struct sr_statehash *hash,
                                    struct sr_err *err);

/* Apply thread: executes or rejects @command, whose timestamp is @wall_ms, as part of the current
 * entry, under the login rules of the current policy. Without a policy, no failed login is counted,
 * and no expired session is removed, because the limits for both are its settings. The time must
 * come from the log, or members would expire different sessions. Fails only if the store fails. */
int sr_users_apply(struct sr_store *store, struct sr_statehash *hash,
                   const Strongroom__AuthChange *command, uint64_t wall_ms, struct sr_err *err);

#endif
