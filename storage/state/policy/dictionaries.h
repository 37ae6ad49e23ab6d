/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains the compression dictionaries as a system record (decision 0172). One that a policy in
 * effect has named is permanent, so every stored value stays readable under any policy.
 */
#ifndef SR_STORAGE_STATE_POLICY_DICTIONARIES_H
#define SR_STORAGE_STATE_POLICY_DICTIONARIES_H

#include "proto/api_error.h"
#include "storage/encryption/curves.h"
#include "storage/mvcc/compression.h"
#include "storage/mvcc/system_record.h"
#include "storage/policy/policy.h"

/* Any thread: returns the dictionary that @policy names for @key, which @record owns. NULL: it
 * names none, or one that @record lacks. */
struct sr_dictionary *sr_dictionary_for_key(const struct sr_system_record *record,
                                            const struct sr_policy *policy, struct sr_bytes key);

/* Any thread: whether the packed DictionaryState @state replaces @other. Either may be empty. A
 * malformed one counts as the newest, so that importing it fails. */
bool sr_dictionary_state_is_newer(struct sr_bytes state, struct sr_bytes other);

/* ---- Apply thread ---- */

/* See struct sr_system_record_type. */
int sr_dictionary_state_check(const struct sr_store *store, struct sr_system_record *record,
                              struct sr_err *err);
/* Whether the store has each dictionary that @to names and @from does not. An initial or restored
 * policy may name missing ones, which must not block other changes. */
bool sr_dictionaries_exist(const struct sr_store *store, const struct sr_policy *from,
                           const struct sr_policy *to);
/* Whether the state has the dictionary that @rule names. */
bool sr_dictionary_exists(const struct sr_store *store, const struct sr_dictionary_rule *rule);

struct sr_dictionary_outcome {
    enum sr_api_error error; /* if it is set, nothing has changed */
    uint32_t version;
    uint32_t id;
    uint8_t sha256[SR_SHA256_BYTES];
    bool is_changed;
};

/* These fail only if the store fails. */

/* Adds the dictionary of @request, unless it exists. */
int sr_dictionary_add(struct sr_store *store, const Strongroom__V1__AddDictionaryRequest *request,
                      struct sr_dictionary_outcome *ret, struct sr_err *err);
/* Removes the dictionary of @request, unless it is permanent. */
int sr_dictionary_remove(struct sr_store *store,
                         const Strongroom__V1__RemoveDictionaryRequest *request,
                         struct sr_dictionary_outcome *ret, struct sr_err *err);
/* Makes the dictionaries permanent that @policy names, which is in effect after this command. */
int sr_dictionaries_retain(struct sr_store *store, const struct sr_policy *policy,
                           struct sr_err *err);

#endif
