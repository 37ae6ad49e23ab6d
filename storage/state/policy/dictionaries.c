/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates, finds, adds, and removes compression dictionaries.
 */
#include "storage/state/policy/dictionaries.h"

#include <string.h>

#include "proto/member.h"
#include "proto/message.h"
#include "proto/subject.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/state/apply_internal.h"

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

/* @record may be NULL. */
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
        is_known = find(store->system_records[SR_SYSTEM_DICTIONARIES], rule) != NULL ||
                   policy_names(from, rule->name, rule->version);
    }
    return is_known;
}

/* Checks that @next may follow the @count dictionaries in @list. */
static enum sr_api_error check_next(Strongroom__V1__Dictionary *const *list, size_t count,
                                    const Strongroom__V1__Dictionary *next)
{
    size_t total = next->content.len;
    if (!sr_is_name(next->name)) {
        return SR_API_DICTIONARY_NAME;
    }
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
    next.revision = store->apply.revision;
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    SR_AUTO_PTR(sr_system_record_unref)
    struct sr_system_record *record =
        sr_system_record_new(sr_message_append(&packed, &next.base), NULL);
    SR_TRY(sr_dictionary_state_check(store, record, err));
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
    SR_TRY(sr_sha256(sr_bytes_from(request->content), ret->sha256, err));
    for (size_t i = 0; i < old->n_dictionaries; i++) {
        list[i] = old->dictionaries[i];
        if (strcmp(list[i]->name, request->name) == 0) {
            ret->version = list[i]->version;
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
    ret->error = check_next(old->dictionaries, old->n_dictionaries, &added);
    if (ret->error != SR_API_NONE) {
        return SR_OK;
    }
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
    *ret = (struct sr_dictionary_outcome){.error = SR_API_DICTIONARY_NOT_FOUND,
                                          .version = request->version};
    for (size_t i = 0; i < old->n_dictionaries; i++) {
        Strongroom__V1__Dictionary *dictionary = old->dictionaries[i];
        if (dictionary->version == request->version &&
            strcmp(dictionary->name, request->name) == 0) {
            ret->error = dictionary->permanent ? SR_API_DICTIONARY_PERMANENT : SR_API_NONE;
            ret->id = dictionary->id;
            memcpy(ret->sha256, dictionary->sha256.data, SR_SHA256_BYTES);
        } else {
            list[next.n_dictionaries++] = dictionary;
        }
    }
    next.removed_version =
        ret->version > old->removed_version ? ret->version : old->removed_version;
    ret->is_changed = ret->error == SR_API_NONE;
    return ret->is_changed ? install(store, next, err) : SR_OK;
}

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
