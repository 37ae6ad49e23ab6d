/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains the compression dictionaries (decision 0172). A small value compresses well only with a
 * zstd dictionary of the text that records have in common, and is unreadable without it.
 *
 * An operator adds a dictionary, and the policy then selects it for some keys by name and version.
 * From then on it is permanent, because proving that no value uses it would require decrypting the
 * entire history. The dictionaries are a system record (replicated state other than keys) apart
 * from the policy, because a restore may replace the policy.
 */
#ifndef SR_STORAGE_STATE_VALUES_DICTIONARIES_H
#define SR_STORAGE_STATE_VALUES_DICTIONARIES_H

#include "proto/api_error.h"
#include "storage/encryption/curves.h"
#include "storage/mvcc/compression.h"
#include "storage/mvcc/system_record.h"
#include "storage/policy/policy.h"

/* Any thread: returns the dictionary that @policy names for @key, which @record owns. NULL: it
 * names none, or one that @record lacks. The caller then does without one. @record is NULL until
 * the first dictionary is added. */
struct sr_dictionary *sr_dictionary_for_key(const struct sr_system_record *record,
                                            const struct sr_policy *policy, struct sr_bytes key);

/* Any thread: whether the packed DictionaryState @state replaces @other. Either may be empty. A
 * malformed one counts as the newest, so that importing it fails. A restore keeps the newest state
 * of its backups, because an older one may lack the dictionary of a restored value. */
bool sr_dictionary_state_is_newer(struct sr_bytes state, struct sr_bytes other);

/* ---- Apply thread ---- */

/* Validates a version from a command, the disk, or a snapshot, and sets its message, epoch, and
 * dictionaries (see struct sr_system_record_type). SR_CORRUPT. */
int sr_dictionary_state_check(const struct sr_store *store, struct sr_system_record *record,
                              struct sr_err *err);
/* Whether the store has each dictionary that @to names and @from does not. An initial or restored
 * policy may name missing ones, which must not block other changes. */
bool sr_dictionaries_exist(const struct sr_store *store, const struct sr_policy *from,
                           const struct sr_policy *to);
/* Whether the state has the dictionary that @rule names. Adding a missing one puts it to use
 * without a change of the policy, so that command needs this to apply a stricter check of access. A
 * caller who chooses the content and sees compressed sizes could otherwise test protected records
 * for a text. */
bool sr_dictionary_exists(const struct sr_store *store, const struct sr_dictionary_rule *rule);

/* For the audit entry, so it is filled even if the request is rejected. The ID and the hash are
 * zero if the dictionary to remove was not found. */
struct sr_dictionary_outcome {
    /* Apply assigns this, and the client needs it to name the dictionary in a policy. */
    uint32_t version;
    /* zstd's ID, by which a compressed value names the dictionary. */
    uint32_t id;
    /* Identifies the content, which the ID does not, because the author of a dictionary can choose
     * that. */
    uint8_t sha256[SR_SHA256_BYTES];
    /* False after a rejection, or if the dictionary to add existed already. */
    bool is_changed;
};

/* A request that these reject (SR_COMMAND_REJECTED) has changed nothing. Any other error means that
 * the store has failed. */

/* Adds the dictionary of @request as a new version of its name. If that name already has this
 * content, it reports that version, so a request can be repeated. Rejects with DICTIONARY_NAME,
 * DICTIONARY_INVALID, DICTIONARY_EXISTS (its ID is taken), or DICTIONARIES_FULL. */
int sr_dictionary_add(struct sr_store *store, const Strongroom__V1__AddDictionaryRequest *request,
                      struct sr_dictionary_outcome *ret, struct sr_err *err);
/* Removes the dictionary of @request. Rejects with DICTIONARY_NOT_FOUND or DICTIONARY_PERMANENT.
 * Removal frees the limited space that an unused dictionary takes. */
int sr_dictionary_remove(struct sr_store *store,
                         const Strongroom__V1__RemoveDictionaryRequest *request,
                         struct sr_dictionary_outcome *ret, struct sr_err *err);
/* Makes the dictionaries permanent that @policy names, which is in effect after this command. This
 * cannot wait for a later command, because nodes use them as soon as they see the policy. Call it
 * also after adding a dictionary, which the policy may name already. */
int sr_dictionaries_retain(struct sr_store *store, const struct sr_policy *policy,
                           struct sr_err *err);

#endif
