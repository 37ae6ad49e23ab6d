/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the settings of a policy by walking its table, and compares two such lists.
 */
#include "storage/policy/diff.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/duration.h"
#include "base/json/object.h"
#include "base/siphash.h"
#include "proto/message.h"

struct sr_policy_entry {
    Strongroom__V1__PolicySetting setting;
    const struct sr_config_key *key; /* for an entry of a list of texts, that of the list */
    uint64_t number;
};

/* ---- Listing ---- */

/* A policy is listed to check its size, so this must hold the largest that a source can describe.
 * Each of its fields yields at most one setting, and the defaults of the fixed keys add the rest.
 */
#define SETTINGS_MAX (SR_POLICY_FIELDS_MAX + 512)

static void add(struct sr_policy_settings *settings, const struct sr_config_key *key,
                const char *path, const char *text, uint64_t number)
{
    sr_check(settings->request.n_settings < SETTINGS_MAX);
    struct sr_policy_entry *entry = &settings->entries[settings->request.n_settings];
    *entry = (struct sr_policy_entry){STRONGROOM__V1__POLICY_SETTING__INIT, key, number};
    entry->setting.path = sr_strdup(path);
    entry->setting.value = sr_strdup(text);
    settings->request.settings[settings->request.n_settings++] = &entry->setting;
}

static void add_number(struct sr_policy_settings *settings, const struct sr_config_key *key,
                       const char *path, const void *at)
{
    char text[SR_DURATION_CHARS + 24];
    uint64_t number = key->size == sizeof(uint64_t)   ? *(const uint64_t *)at
                      : key->size == sizeof(unsigned) ? *(const unsigned *)at
                                                      : *(const bool *)at;
    if (key->type == SR_CONFIG_CHOICE) {
        const char *boolean = number != 0 ? "true" : "false";
        add(settings, key, path, key->choices != NULL ? key->choices[number] : boolean, number);
    } else if (number >= key->min) { /* otherwise it is absent */
        (void)snprintf(text, sizeof(text), "%" PRIu64, number);
        add(settings, key, path,
            key->type == SR_CONFIG_DURATION && number > 0 ? sr_duration_text(number, text) : text,
            number);
    }
}

static void add_key(struct sr_policy_settings *settings, const struct sr_config_key *key,
                    const char *path, const char *owner)
{
    const void *at = owner + key->offset;
    char name[SR_CONFIG_PATH_MAX];
    if (key->type == SR_CONFIG_STRUCT) {
        for (const struct sr_config_key *child = key->keys; child->name != NULL; child++) {
            (void)snprintf(name, sizeof(name), "%s%s%s", path, path[0] == 0 ? "" : ".",
                           child->name);
            add_key(settings, child, name, at);
        }
    } else if (key->type == SR_CONFIG_LIST) {
        for (unsigned i = 0; i < sr_config_entry_count(key, owner); i++) {
            const void *entry = *(const char *const *)at + i * key->keys->size;
            (void)snprintf(name, sizeof(name), "%s[%u]", path, i);
            if (key->keys->type == SR_CONFIG_TEXT) {
                add(settings, key, name, *(const char *const *)entry, 0);
            } else {
                add_key(settings, key->keys, name, entry);
            }
        }
    } else if (key->type != SR_CONFIG_TEXT && key->type != SR_CONFIG_OPTIONAL) {
        add_number(settings, key, path, at);
    } else if (*(const char *const *)at != NULL && key->type == SR_CONFIG_TEXT) {
        add(settings, key, path, *(const char *const *)at, 0);
    } else if (*(const char *const *)at != NULL) {
        add_key(settings, key->keys, path, *(const char *const *)at);
    }
}

static void open_empty(struct sr_policy_settings *ret)
{
    strongroom__v1__policy_apply_request__init(&ret->request);
    ret->entries = sr_calloc(SETTINGS_MAX, sizeof(*ret->entries));
    ret->request.settings = sr_calloc(SETTINGS_MAX, sizeof(Strongroom__V1__PolicySetting *));
}

void sr_policy_settings_open(struct sr_policy_settings *ret, const struct sr_policy *policy)
{
    open_empty(ret);
    add_key(ret, &sr_policy_schema, "", (const char *)policy);
}

void sr_policy_settings_close(struct sr_policy_settings *settings)
{
    for (size_t i = 0; i < settings->request.n_settings; i++) {
        sr_free(settings->entries[i].setting.path);
        sr_free(settings->entries[i].setting.value);
    }
    sr_free(settings->request.settings);
    sr_free(settings->entries);
}

uint64_t sr_policy_id(const struct sr_policy *policy)
{
    static const uint8_t key[SR_SIPHASH_KEY_BYTES];
    struct sr_policy_settings settings;
    sr_policy_settings_open(&settings, policy);
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    uint64_t id = sr_siphash(key, sr_message_append(&packed, &settings.request.base));
    sr_policy_settings_close(&settings);
    return id;
}

/* ---- Comparing ---- */

/* Whether @key is a list whose order does not matter. */
static bool is_set(const struct sr_config_key *key)
{
    return key->type == SR_CONFIG_LIST && key->weaker != SR_WEAKER_NEVER && !key->is_positional;
}

/* Returns the entry of @settings that corresponds to @wanted, or NULL. */
static const struct sr_policy_entry *find(const struct sr_policy_settings *settings,
                                          const struct sr_policy_entry *wanted)
{
    for (size_t i = 0; i < settings->request.n_settings; i++) {
        const struct sr_policy_entry *entry = &settings->entries[i];
        if (entry->key == wanted->key &&
            (is_set(entry->key) ? strcmp(entry->setting.value, wanted->setting.value)
                                : strcmp(entry->setting.path, wanted->setting.path)) == 0) {
            return entry;
        }
    }
    return NULL;
}

static bool has_key(const struct sr_policy_settings *settings, const struct sr_config_key *key)
{
    for (size_t i = 0; i < settings->request.n_settings; i++) {
        if (settings->entries[i].key == key) {
            return true;
        }
    }
    return false;
}

struct comparison {
    struct sr_policy_settings from, to;
    enum sr_policy_order order;
    sr_policy_each *each;
    void *arg;
};

static uint64_t rank(const struct sr_policy_entry *entry)
{
    return entry->number == 0 && entry->key->is_zero_unlimited ? UINT64_MAX : entry->number;
}

/* One of @from and @to may be NULL. */
static bool weakens(const struct comparison *comparison, const struct sr_config_key *key,
                    const struct sr_policy_entry *from, const struct sr_policy_entry *to)
{
    bool is_higher = to != NULL;
    if (key->weaker == SR_WEAKER_IF_CHANGED || key->weaker == SR_WEAKER_NEVER) {
        return key->weaker == SR_WEAKER_IF_CHANGED;
    }
    if (key->weaker == SR_WEAKER_UNLESS_REMOVED) {
        return to != NULL;
    }
    if (key->type == SR_CONFIG_LIST) {
        bool was_unlimited = key->is_zero_unlimited && !has_key(&comparison->from, key);
        bool is_unlimited = key->is_zero_unlimited && !has_key(&comparison->to, key);
        is_higher = is_unlimited || (is_higher && !was_unlimited);
    } else if (from != NULL && to != NULL) {
        is_higher = rank(to) > rank(from);
    } else {
        return to == NULL;
    }
    return is_higher == (key->weaker == SR_WEAKER_IF_HIGHER);
}

static void report(struct comparison *comparison, const struct sr_policy_entry *either,
                   const struct sr_policy_entry *from, const struct sr_policy_entry *to)
{
    char path[SR_CONFIG_PATH_MAX];
    (void)snprintf(path, sizeof(path), "%s", either->setting.path);
    if (is_set(either->key)) {
        path[strcspn(path, "[")] = 0;
    }
    struct sr_policy_difference difference = {path, from != NULL ? from->setting.value : NULL,
                                              to != NULL ? to->setting.value : NULL,
                                              weakens(comparison, either->key, from, to)};
    if (comparison->order != SR_POLICY_WEAKER) {
        comparison->order = difference.weakens ? SR_POLICY_WEAKER : SR_POLICY_DIFFERENT;
    }
    if (comparison->each != NULL) {
        comparison->each(comparison->arg, &difference);
    }
}

/* Reports the differences between the two lists of @comparison, and closes them. */
static void compare_lists(struct comparison *comparison)
{
    for (size_t i = 0; i < comparison->from.request.n_settings; i++) {
        const struct sr_policy_entry *old = &comparison->from.entries[i];
        const struct sr_policy_entry *next = find(&comparison->to, old);
        if (next == NULL || strcmp(old->setting.value, next->setting.value) != 0) {
            report(comparison, old, old, next);
        }
    }
    for (size_t i = 0; i < comparison->to.request.n_settings; i++) {
        const struct sr_policy_entry *next = &comparison->to.entries[i];
        if (find(&comparison->from, next) == NULL) {
            report(comparison, next, NULL, next);
        }
    }
    sr_policy_settings_close(&comparison->from);
    sr_policy_settings_close(&comparison->to);
}

/* ---- Issuers ----
 *
 * Other lists of sections are compared by position. Removing an issuer or a rule would then look
 * like a change of all later ones, and would wait, although it is how one administrator stops an
 * attack. So issuers are matched by name, and their lists are compared as sets of statements. */

/* Adds @statement, which this releases, to the set @list of @issuer. As JSON, no value can pass for
 * another part of it. */
static void add_statement(struct sr_policy_settings *settings, const struct sr_issuer *issuer,
                          const char *list, json_t *statement)
{
    char path[SR_CONFIG_PATH_MAX];
    (void)snprintf(path, sizeof(path), "auth.issuers[0].%s", list);
    const struct sr_config_key *key = sr_schema_find(&sr_policy_schema, path);
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    sr_json_dump(statement, &text);
    sr_buf_append_u8(&text, 0);
    (void)snprintf(path, sizeof(path), "auth.issuers.%s.%s", issuer->name, list);
    add(settings, key, path, (const char *)text.data, 0);
}

static json_t *with_text(json_t *statement, const char *name, const char *text)
{
    return sr_json_set_bytes(statement, name, sr_bytes_of(text));
}

static json_t *statement_of(const struct sr_claim_test *test)
{
    return with_text(with_text(json_object(), "claim", test->claim), "value", test->value);
}

static void add_issuer(struct sr_policy_settings *settings, const struct sr_issuer *issuer)
{
    char path[SR_CONFIG_PATH_MAX];
    struct sr_issuer values = *issuer;
    values.name = NULL;
    values.required_claims_count = values.rules_count = values.people_count = 0;
    (void)snprintf(path, sizeof(path), "auth.issuers.%s", issuer->name);
    add_key(settings, sr_schema_find(&sr_policy_schema, "auth.issuers[0]"), path,
            (const char *)&values);
    for (unsigned i = 0; i < issuer->required_claims_count; i++) {
        add_statement(settings, issuer, "required_claims",
                      statement_of(&issuer->required_claims[i]));
    }
    for (unsigned i = 0; i < issuer->rules_count; i++) {
        const struct sr_issuer_rule *rule = &issuer->rules[i];
        for (unsigned k = 0; k < rule->roles_count; k++) {
            json_t *statement = with_text(statement_of(&rule->test), "role", rule->roles[k]);
            /* Changing this thus adds a statement, and waits in either direction. */
            if (rule->end_users_only) {
                sr_json_set_bool(statement, "end_users_only", true);
            }
            add_statement(settings, issuer, "rules", statement);
        }
        if (rule->administrator) {
            json_t *statement = statement_of(&rule->test);
            sr_json_set_bool(statement, "administrator", true);
            add_statement(settings, issuer, "rules", statement);
        }
    }
    for (unsigned i = 0; i < issuer->people_count; i++) {
        const struct sr_issuer_person *person = &issuer->people[i];
        json_t *statement = with_text(json_object(), "certificate", person->certificate);
        json_t *accounts = sr_json_set_array(statement, "accounts");
        for (unsigned k = 0; k < person->accounts_count; k++) {
            json_array_append_new(accounts, sr_json_string(person->accounts[k]));
        }
        add_statement(settings, issuer, "people", statement);
    }
}

/* Lists the stored settings of @policy, but of its issuers only the names. */
static void open_outline(struct sr_policy_settings *ret, const struct sr_policy *policy)
{
    struct sr_policy outline = sr_policy_without_declarations(policy);
    outline.auth.issuers_count = 0;
    sr_policy_settings_open(ret, &outline);
    for (unsigned i = 0; i < policy->auth.issuers_count; i++) {
        add(ret, sr_schema_find(&sr_policy_schema, "auth.issuers"), "auth.issuers",
            policy->auth.issuers[i].name, 0);
    }
}

enum sr_policy_order sr_policy_compare(const struct sr_policy *from, const struct sr_policy *to,
                                       sr_policy_each *each, void *arg)
{
    struct comparison comparison = {.each = each, .arg = arg};
    open_outline(&comparison.from, from);
    open_outline(&comparison.to, to);
    compare_lists(&comparison);
    for (unsigned i = 0; i < to->auth.issuers_count; i++) {
        const struct sr_issuer *old = sr_issuer_find(from, to->auth.issuers[i].name);
        open_empty(&comparison.from);
        open_empty(&comparison.to);
        if (old != NULL) {
            add_issuer(&comparison.from, old);
        }
        add_issuer(&comparison.to, &to->auth.issuers[i]);
        compare_lists(&comparison);
    }
    return comparison.order;
}
