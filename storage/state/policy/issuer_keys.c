/* SPDX-License-Identifier: Apache-2.0
 *
 * Binds each key set to the settings under which it was fetched. An operator who changes the URL or
 * the CA may do so because the old one was compromised, so its keys must stop working at once.
 */
#include "storage/state/policy/issuer_keys.h"

#include <string.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "storage/state/core/context.h"

#define KEY_ID_BYTES_MAX 64

bool sr_setting_names_issuer(const Strongroom__V1__PolicySetting *setting)
{
    static const char list[] = "auth.issuers[";
    return strncmp(setting->path, list, strlen(list)) == 0 &&
           strcmp(setting->path + strcspn(setting->path, "]"), "].name") == 0;
}

bool sr_settings_have_issuer(const Strongroom__V1__PolicyState *state, const char *name)
{
    for (size_t i = 0; i < state->n_settings; i++) {
        const Strongroom__V1__PolicySetting *setting = state->settings[i];
        if (sr_setting_names_issuer(setting) &&
            (name == NULL || strcmp(setting->value, name) == 0)) {
            return true;
        }
    }
    return false;
}

const Strongroom__V1__IssuerKeys *sr_issuer_keys_find(const Strongroom__V1__PolicyState *state,
                                                      const struct sr_issuer *issuer)
{
    for (size_t i = 0; i < state->n_issuer_keys; i++) {
        const Strongroom__V1__IssuerKeys *keys = state->issuer_keys[i];
        if (strcmp(keys->name, issuer->name) == 0 && keys->source == sr_issuer_key_source(issuer)) {
            return keys;
        }
    }
    return NULL;
}

bool sr_issuer_keys_are_valid(const Strongroom__V1__IssuerKeys *keys)
{
    bool is_valid = strlen(keys->key_set) <= SR_KEY_SET_BYTES_MAX &&
                    keys->n_key_ids <= SR_KEY_SET_KEYS_MAX && strlen(keys->error) < SR_ERR_TEXT_MAX;
    for (size_t i = 0; is_valid && i < keys->n_key_ids; i++) {
        is_valid = strlen(keys->key_ids[i]) <= KEY_ID_BYTES_MAX;
    }
    return is_valid;
}

void sr_issuer_keys_follow_settings(Strongroom__V1__PolicyState *next,
                                    Strongroom__V1__IssuerKeys *list[SR_ISSUERS_MAX])
{
    next->has_had_issuers = next->has_had_issuers || sr_settings_have_issuer(next, NULL);
    SR_AUTO(sr_policy_close) struct sr_policy policy = {0};
    /* Invalid settings are reported by the check of the whole record. */
    if (next->n_issuer_keys == 0 ||
        sr_policy_unpack(next->settings, next->n_settings, &policy, &(struct sr_err){0}) != SR_OK) {
        return;
    }
    size_t count = 0;
    for (unsigned i = 0; i < policy.auth.issuers_count; i++) {
        const Strongroom__V1__IssuerKeys *keys = sr_issuer_keys_find(next, &policy.auth.issuers[i]);
        if (keys != NULL) {
            list[count++] = sr_unconst(keys);
        }
    }
    next->issuer_keys = list;
    next->n_issuer_keys = count;
}

uint64_t sr_store_key_requests(const struct sr_store *store, size_t position)
{
    sr_check(position < SR_ISSUERS_MAX);
    return store->apply_context->key_requests[position];
}
