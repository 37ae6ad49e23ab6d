/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains the policy and the pending actions as a system record (storage/mvcc/system_record.h).
 */
#ifndef SR_STORAGE_STATE_POLICY_POLICY_STATE_H
#define SR_STORAGE_STATE_POLICY_POLICY_STATE_H

#include "proto/identity.h"
#include "storage/mvcc/system_record.h"
#include "storage/policy/policy.h"

/* PolicyChange.random: the audit log's salt key, an erasure epoch key, and the erasure lineage. */
#define SR_POLICY_RANDOM_BYTES (32 + 32 + 8)

/* One thread's copy of the policy. Zero-initialize it, and close it. */
struct sr_policy_cache {
    uint64_t epoch;   /* of the record */
    uint64_t version; /* 0: there is no policy */
    struct sr_policy policy;
    uint64_t *revoked; /* revocation IDs, sorted */
    size_t revoked_count;
    struct sr_identity_rules identities;
};

void sr_policy_cache_close(struct sr_policy_cache *cache);
/* Whether the certificate with @revocation_id is revoked. False for 0. */
bool sr_policy_cache_revokes(const struct sr_policy_cache *cache, uint64_t revocation_id);

/* ---- Any thread ---- */

/* Returns a reference to the published state (proto/shared.h), which is empty if there is none. */
const Strongroom__V1__PolicyState *sr_store_policy(struct sr_store *store);
/* Returns the version of the published policy; 0: there is none. */
uint64_t sr_store_policy_version(struct sr_store *store);
/* Updates @cache from the published state. This invalidates its strings if the version differs. */
void sr_policy_cache_refresh(struct sr_policy_cache *cache, struct sr_store *store);
/* Whether @state is missing, or belongs to the cluster from which this one was created. */
bool sr_policy_needs_init(const struct sr_store *store, const Strongroom__V1__PolicyState *state);

/* ---- Apply thread ---- */

/* See struct sr_system_record_type. */
int sr_policy_state_check(const struct sr_store *store, struct sr_system_record *record,
                          struct sr_err *err);
/* Makes @next, with the next epoch, the current state, and stamps the control rows in which it
 * differs. Fails only if the store fails. */
int sr_policy_state_install(struct sr_store *store, Strongroom__V1__PolicyState next,
                            struct sr_err *err);
/* The same, and replaces the legal holds by @holds. The caller keeps its reference. */
int sr_policy_state_install_holds(struct sr_store *store, Strongroom__V1__PolicyState next,
                                  struct sr_hold_set *holds, struct sr_err *err);
/* Removes the settings and the pending actions, so that a new cluster takes its initial policy.
 * Revocations, indexes, retained patterns, and holds stay. Fails only if the store fails. */
int sr_policy_state_drop_settings(struct sr_store *store, struct sr_err *err);
/* Returns the policy at this point of the log, or NULL if there is none. It is valid until a call
 * after the next version is installed. */
const struct sr_policy *sr_policy_current(struct sr_store *store);
/* Whether @approver is the second administrator for an action that @requester has requested. With
 * @is_for_privacy_officers, a certificate whose user has that role counts as one. */
bool sr_policy_may_confirm(struct sr_store *store, const char *requester, const char *approver,
                           bool is_for_privacy_officers);

#endif
