/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains the policy and the pending actions as a system record (storage/mvcc/system_record.h).
 *
 * The policy is the set of settings on which all nodes must agree. A pending action is a request
 * that weakens protection, and waits for a second administrator. The
 * record's epoch counts all of its changes, and its version only those of the settings.
 *
 * Apply must use the state at its position in the log, so that all members decide alike. Other
 * threads use the published state, which can be slightly older.
 */
#ifndef SR_STORAGE_STATE_POLICY_POLICY_STATE_H
#define SR_STORAGE_STATE_POLICY_POLICY_STATE_H

#include "proto/identity.h"
#include "storage/mvcc/system_record.h"
#include "storage/policy/policy.h"

/* PolicyChange.random: the audit log's salt key, an erasure epoch key, and the erasure lineage.
 * Apply must be deterministic, so the proposing node supplies what a new policy may need. */
#define SR_POLICY_RANDOM_BYTES (32 + 32 + 8)

/* One thread's copy of the policy, which saves parsing the settings for each request.
 * Zero-initialize it, and close it. It has both counters because revocations change with the epoch,
 * while the settings need parsing only for a new version. `revoked` has the certificates that their
 * CA has revoked. `identities` has the names that an administrator has revoked, or that are bound
 * to public keys. */
struct sr_policy_cache {
    uint64_t epoch;   /* of the record */
    uint64_t version; /* 0: there is no policy */
    struct sr_policy policy;
    uint64_t *revoked; /* revocation IDs, sorted */
    size_t revoked_count;
    struct sr_identity_rules identities;
};

void sr_policy_cache_close(struct sr_policy_cache *cache);
/* Whether the certificate with @revocation_id is revoked. False for 0. That ID means that a command
 * has no certificate. */
bool sr_policy_cache_revokes(const struct sr_policy_cache *cache, uint64_t revocation_id);

/* ---- Any thread ---- */

/* Returns a reference to the published state (proto/shared.h), which is empty if there is none. */
const Strongroom__V1__PolicyState *sr_store_policy(struct sr_store *store);
/* Returns the version of the published policy; 0: there is none. A node compares it with that of
 * its configuration, to notice a new policy without parsing it. */
uint64_t sr_store_policy_version(struct sr_store *store);
/* Updates @cache from the published state. This invalidates its strings if the version differs. */
void sr_policy_cache_refresh(struct sr_policy_cache *cache, struct sr_store *store);
/* Whether @state is missing, or belongs to the cluster from which this one was created. Policy
 * commands are then rejected until the leader has initialized it. An inherited state may lack the
 * last cancellations, so its grace periods must restart first. */
bool sr_policy_needs_init(const struct sr_store *store, const Strongroom__V1__PolicyState *state);

/* ---- Apply thread ---- */

/* Validates a version of the record, and sets its epoch and cached fields (struct
 * sr_system_record_type). SR_CORRUPT: it is malformed. */
int sr_policy_state_check(const struct sr_store *store, struct sr_system_record *record,
                          struct sr_err *err);
/* Makes a copy of @next, with the next epoch, the current state. @next must derive from the current
 * state, because its own epoch is incremented, and caches notice a change by that. Changes that a
 * takeover must not roll back, such as those of the settings, are also written to control rows,
 * which date them so that a restore or a promotion can keep the newer one. An invalid @next is
 * SR_CORRUPT, so validate requests first. Any error must fail the store. */
int sr_policy_state_install(struct sr_store *store, Strongroom__V1__PolicyState next,
                            struct sr_err *err);
/* The same, and replaces the legal holds by @holds. The caller keeps its reference. The holds are a
 * separate argument because the record has only their count and digest, so that a command need not
 * rewrite all of them. */
int sr_policy_state_install_holds(struct sr_store *store, Strongroom__V1__PolicyState next,
                                  struct sr_hold_set *holds, struct sr_err *err);
/* Copies the gaps of a full timeline to the policy record, because the next takeover displaces the
 * oldest, and retained history outlives that. Every takeover must call this after it has added its
 * gap. Repeating it changes nothing. The thread and errors are those of sr_policy_state_install.
 *
 * A takeover that has applied a log passes the Raft term of its last entry as @last_term, and any
 * other passes 0. The timeline has no space for that term, so it is copied with the gaps at once.
 */
int sr_policy_state_keep_gaps(struct sr_store *store, uint64_t last_term, struct sr_err *err);
/* Removes the settings and the pending actions, so that a new cluster takes its initial policy.
 * Revocations, indexes, retained patterns, and holds stay, so that this neither admits a stolen
 * certificate nor releases history. Fails only if the store fails. A restore needs this if, for
 * example, the keys of the old administrators are lost. */
int sr_policy_state_drop_settings(struct sr_store *store, struct sr_err *err);
/* Returns the policy at this point of the log, or NULL if there is none. It is valid until a call
 * after the next version is installed. */
const struct sr_policy *sr_policy_current(struct sr_store *store);

#endif
