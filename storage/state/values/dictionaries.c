/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates, finds, adds, and removes compression dictionaries. A small value compresses well only
 * with a zstd dictionary of the text that records have in common. An operator adds one, and a rule
 * of the policy then selects it for some keys by name and version.
 *
 * A value is unreadable without its dictionary, and proving that no version uses one would require
 * decrypting the entire history. So a dictionary becomes permanent once a policy names it (decision
 * 0172).
 *
 * All dictionaries are one system record, whose versions are immutable because other threads read
 * them. A change builds a new version, with the next epoch, on the apply thread.
 */
#include "storage/state/values/dictionaries.h"

#include <string.h>

#include "proto/member.h"
#include "proto/message.h"
#include "proto/rejection.h"
#include "proto/subject.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/state/core/context.h"

static bool names(const struct sr_dictionary_rule *rule, const char *name, unsigned version)
{
    return rule->version == version && strcmp(rule->name, name) == 0;
}

static bool policy_names(const struct sr_policy *policy, const char *name, unsigned version)
{
    bool is_named = false;
    for (unsigned i = 0; i < policy->storage.dictionaries_count; i++) {
        is_named |= names(&policy->storage.dictionaries[i], name, version);
    }
    return is_named;
}

/* @record is NULL until the first dictionary is added. Its prepared dictionaries are in the order
 * of its message. */
static struct sr_dictionary *find(const struct sr_system_record *record,
                                  const struct sr_dictionary_rule *rule)
{
    const Strongroom__V1__DictionaryState *state = record != NULL ? record->message : NULL;
    for (size_t i = 0; state != NULL && i < state->n_dictionaries; i++) {
        if (names(rule, state->dictionaries[i]->name, state->dictionaries[i]->version)) {
            return &record->dictionaries->list[i];
        }
    }
    return NULL;
}

struct sr_dictionary *sr_dictionary_for_key(const struct sr_system_record *record,
                                            const struct sr_policy *policy, struct sr_bytes key)
{
    for (unsigned i = 0; i < policy->storage.dictionaries_count; i++) {
        /* The rule's pattern has the syntax of a subject pattern. The first matching rule decides,
         * even if its dictionary is missing. The value is then stored without one. */
        if (sr_subject_size(policy->storage.dictionaries[i].keys, key) > 0) {
            return find(record, &policy->storage.dictionaries[i]);
        }
    }
    return NULL;
}

bool sr_dictionary_exists(const struct sr_store *store, const struct sr_dictionary_rule *rule)
{
    return find(store->system_records[SR_SYSTEM_DICTIONARIES], rule) != NULL;
}

bool sr_dictionaries_exist(const struct sr_store *store, const struct sr_policy *from,
                           const struct sr_policy *to)
{
    bool is_known = true;
    for (unsigned i = 0; is_known && i < to->storage.dictionaries_count; i++) {
        const struct sr_dictionary_rule *rule = &to->storage.dictionaries[i];
        /* An initial or restored policy may name a missing dictionary. That must not block other
         * changes of the policy, so only new names must exist. */
        is_known = find(store->system_records[SR_SYSTEM_DICTIONARIES], rule) != NULL ||
                   policy_names(from, rule->name, rule->version);
    }
    return is_known;
}

/* Checks that @next may follow the @count dictionaries in @list. Commands and loaded records share
 * this check, so a command cannot store what the next start would reject. */
static enum sr_api_error check_next(Strongroom__V1__Dictionary *const *list, size_t count,
                                    const Strongroom__V1__Dictionary *next)
{
    size_t total = next->content.len;
    if (!sr_is_name(next->name)) {
        return SR_API_DICTIONARY_NAME;
    }
    /* A compressed value names its dictionary only by zstd's ID, where 0 means none. So the ID must
     * be the one in the content, and must be unique. sr_dictionary_id also returns 0 for content
     * above SR_DICTIONARY_BYTES_MAX, which enforces that limit. The hash is only reported, so it
     * suffices to check its size. */
    if (next->sha256.len != SR_SHA256_BYTES || next->id == 0 ||
        next->id != sr_dictionary_id(sr_bytes_from(next->content))) {
        return SR_API_DICTIONARY_INVALID;
    }
    for (size_t i = 0; i < count; i++) {
        if (list[i]->id == next->id) {
            return SR_API_DICTIONARY_EXISTS;
        }
        total += list[i]->content.len;
    }
    /* A policy cannot name a higher version. The other limits let the record fit into the first
     * chunk of a snapshot. */
    return next->version <= INT32_MAX && count < SR_DICTIONARIES_MAX &&
                   total <= SR_DICTIONARIES_BYTES_MAX
               ? SR_API_NONE
               : SR_API_DICTIONARIES_FULL;
}

int sr_dictionary_state_check(const struct sr_store *store, struct sr_system_record *record,
                              struct sr_err *err)
{
    (void)store;
    const Strongroom__V1__DictionaryState *state =
        sr_system_record_unpack(record, &strongroom__v1__dictionary_state__descriptor);
    /* The epoch 0 stands for a missing record. */
    bool is_valid = state != NULL && state->epoch > 0;
    for (size_t i = 0; is_valid && i < state->n_dictionaries; i++) {
        is_valid = check_next(state->dictionaries, i, state->dictionaries[i]) == SR_API_NONE;
    }
    if (!is_valid) {
        return sr_err_set(err, SR_CORRUPT, "dictionaries: malformed");
    }
    record->epoch = state->epoch;
    record->dictionaries = sr_dictionaries_new(state->n_dictionaries);
    for (size_t i = 0; i < state->n_dictionaries; i++) {
        record->dictionaries->list[i].id = state->dictionaries[i]->id;
        record->dictionaries->list[i].content = sr_bytes_from(state->dictionaries[i]->content);
    }
    return SR_OK;
}

/* A malformed state counts as the newest, so that a restore chooses it and fails. Ignoring it could
 * leave restored values without their dictionary. */
static uint64_t epoch_of(struct sr_bytes packed)
{
    if (packed.size == 0) {
        return 0;
    }
    SR_AUTO_PTR(sr_system_record_unref)
    struct sr_system_record *record = sr_system_record_new(packed, NULL);
    return sr_dictionary_state_check(NULL, record, &(struct sr_err){0}) == SR_OK ? record->epoch
                                                                                 : UINT64_MAX;
}

bool sr_dictionary_state_is_newer(struct sr_bytes state, struct sr_bytes other)
{
    return state.size > 0 && epoch_of(state) > epoch_of(other);
}

/* @next is an edited copy of the current state. */
static int install(struct sr_store *store, Strongroom__V1__DictionaryState next, struct sr_err *err)
{
    next.epoch++;
    /* An incremental backup includes the dictionaries only if this revision is not before its
     * start. Without it, a restore could have values but not their dictionary. */
    next.revision = store->apply.revision;
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    SR_AUTO_PTR(sr_system_record_unref)
    struct sr_system_record *record =
        sr_system_record_new(sr_message_append(&packed, &next.base), NULL);
    /* The check also sets the record's epoch, and builds the list that readers use. */
    SR_TRY(sr_dictionary_state_check(store, record, err));
    /* This change creates no revision, so it would not otherwise cause a prompt backup. */
    sr_control_note_change(store);
    return sr_system_record_install(store, store->apply_context->hash, SR_SYSTEM_DICTIONARIES,
                                    SR_TAKE(record), err);
}

int sr_dictionary_add(struct sr_store *store, const Strongroom__V1__AddDictionaryRequest *request,
                      struct sr_dictionary_outcome *ret, struct sr_err *err)
{
    SR_SHARED const Strongroom__V1__DictionaryState *old =
        sr_system_record_current(store, SR_SYSTEM_DICTIONARIES);
    Strongroom__V1__Dictionary *list[SR_DICTIONARIES_MAX];
    *ret = (struct sr_dictionary_outcome){.id = sr_dictionary_id(sr_bytes_from(request->content))};
    /* The hash identifies the content in the audit entry, also after a rejection. zstd's ID cannot,
     * because the author of a dictionary can choose it. */
    SR_TRY(sr_sha256(sr_bytes_from(request->content), ret->sha256, err));
    for (size_t i = 0; i < old->n_dictionaries; i++) {
        list[i] = old->dictionaries[i];
        if (strcmp(list[i]->name, request->name) == 0) {
            /* The list is oldest first, so the last match has the highest version of this name. */
            ret->version = list[i]->version;
            /* Repeating a request returns the same version, and changes nothing. */
            if (sr_bytes_equal(sr_bytes_from(list[i]->content), sr_bytes_from(request->content))) {
                return SR_OK;
            }
        }
    }
    Strongroom__V1__Dictionary added = STRONGROOM__V1__DICTIONARY__INIT;
    added.name = request->name;
    /* A version is never reused, because a pending policy may name it. */
    ret->version = ret->version > old->removed_version ? ret->version : old->removed_version;
    added.version = ++ret->version;
    added.id = ret->id;
    added.sha256 = (ProtobufCBinaryData){SR_SHA256_BYTES, ret->sha256};
    added.size = (uint32_t)request->content.len;
    added.content = request->content;
    /* This also ensures that the list has space for one more. */
    SR_TRY(sr_reject(err, check_next(old->dictionaries, old->n_dictionaries, &added)));
    ret->is_changed = true;
    Strongroom__V1__DictionaryState next = *old;
    next.dictionaries = list;
    list[next.n_dictionaries++] = &added;
    return install(store, next, err);
}

int sr_dictionary_remove(struct sr_store *store,
                         const Strongroom__V1__RemoveDictionaryRequest *request,
                         struct sr_dictionary_outcome *ret, struct sr_err *err)
{
    SR_SHARED const Strongroom__V1__DictionaryState *old =
        sr_system_record_current(store, SR_SYSTEM_DICTIONARIES);
    Strongroom__V1__Dictionary *list[SR_DICTIONARIES_MAX];
    Strongroom__V1__DictionaryState next = *old;
    next.dictionaries = list;
    next.n_dictionaries = 0;
    *ret = (struct sr_dictionary_outcome){.version = request->version};
    const Strongroom__V1__Dictionary *removed = NULL;
    for (size_t i = 0; i < old->n_dictionaries; i++) {
        Strongroom__V1__Dictionary *dictionary = old->dictionaries[i];
        if (dictionary->version == request->version &&
            strcmp(dictionary->name, request->name) == 0) {
            removed = dictionary;
            ret->id = dictionary->id;
            memcpy(ret->sha256, dictionary->sha256.data, SR_SHA256_BYTES);
        } else {
            list[next.n_dictionaries++] = dictionary;
        }
    }
    if (removed == NULL) {
        return sr_reject(err, SR_API_DICTIONARY_NOT_FOUND);
    }
    if (removed->permanent) {
        return sr_reject(err, SR_API_DICTIONARY_PERMANENT);
    }
    /* One number for all names suffices to keep sr_dictionary_add from reusing a version. */
    next.removed_version =
        ret->version > old->removed_version ? ret->version : old->removed_version;
    ret->is_changed = true;
    return install(store, next, err);
}

/* This runs in the command that puts a dictionary into effect, because nodes compress with it as
 * soon as they see that. A later command would leave time to remove a dictionary that is in use. */
int sr_dictionaries_retain(struct sr_store *store, const struct sr_policy *policy,
                           struct sr_err *err)
{
    SR_SHARED Strongroom__V1__DictionaryState *next =
        sr_system_record_copy(store, SR_SYSTEM_DICTIONARIES);
    bool is_changed = false;
    for (size_t i = 0; i < next->n_dictionaries; i++) {
        Strongroom__V1__Dictionary *dictionary = next->dictionaries[i];
        if (!dictionary->permanent && policy_names(policy, dictionary->name, dictionary->version)) {
            dictionary->permanent = true;
            is_changed = true;
        }
    }
    return is_changed ? install(store, *next, err) : SR_OK;
}
