/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the replicated keys of issuers consistent with the policy (decision 0345). They are part of
 * the policy record, so every member can verify tokens at once after a start, without the provider.
 * To apply, a key set is only text. Any thread.
 */
#ifndef SR_STORAGE_STATE_POLICY_ISSUER_KEYS_H
#define SR_STORAGE_STATE_POLICY_ISSUER_KEYS_H

#include "proto/policy.pb-c.h"
#include "storage/policy/policy.h"

struct sr_store;

/* Whether the value of @setting is the name of an issuer. */
bool sr_setting_names_issuer(const Strongroom__V1__PolicySetting *setting);
/* Whether the settings of @state have the issuer @name, or with NULL any. They are not parsed. */
bool sr_settings_have_issuer(const Strongroom__V1__PolicyState *state, const char *name);

/* Returns what @state has for @issuer with its current settings, or NULL. @state owns it. */
const Strongroom__V1__IssuerKeys *sr_issuer_keys_find(const Strongroom__V1__PolicyState *state,
                                                      const struct sr_issuer *issuer);
/* Whether @keys is within the limits on sizes. */
bool sr_issuer_keys_are_valid(const Strongroom__V1__IssuerKeys *keys);

/* Updates @next for its new settings: drops the keys of issuers that were removed or have another
 * source, and notes whether there is an issuer. @next then borrows @list. */
void sr_issuer_keys_follow_settings(Strongroom__V1__PolicyState *next,
                                    Strongroom__V1__IssuerKeys *list[SR_ISSUERS_MAX]);

/* Returns how many requests for the keys at @position in auth.issuers this node has applied since
 * its start. */
uint64_t sr_store_key_requests(const struct sr_store *store, size_t position);

#endif
