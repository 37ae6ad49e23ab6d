/* SPDX-License-Identifier: Apache-2.0
 *
 * Parses bindings, and looks names up in the sorted rules. A name has one rule for each of its
 * keys, and one more if it is revoked.
 */
#include "proto/identity.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/hex.h"

bool sr_identity_name_is_valid(const char *name)
{
    size_t size = 0;
    while ((unsigned char)name[size] >= ' ' && name[size] != 0x7f) {
        size++;
    }
    return name[size] == 0 && size > 0 && size <= SR_ACTOR_BYTES_MAX;
}

bool sr_token_identity_parse(const char *text, struct sr_token_identity *ret)
{
    if (strncmp(text, SR_TOKEN_IDENTITY_PREFIX, strlen(SR_TOKEN_IDENTITY_PREFIX)) != 0) {
        return false;
    }
    const char *issuer = text + strlen(SR_TOKEN_IDENTITY_PREFIX);
    const char *colon = strchr(issuer, ':');
    if (colon != NULL && ret != NULL) {
        /* An account has no spaces, so the first one begins " via CERTIFICATE". */
        (void)snprintf(ret->issuer, sizeof(ret->issuer), "%.*s", (int)(colon - issuer), issuer);
        (void)snprintf(ret->account, sizeof(ret->account), "%.*s", (int)strcspn(colon + 1, " "),
                       colon + 1);
    }
    return colon != NULL;
}

/* Returns the size of "oidc:ISSUER:" in the token identity @name. */
static size_t issuer_part_size(const char *name)
{
    size_t prefix_size = strlen(SR_TOKEN_IDENTITY_PREFIX);
    return prefix_size + strcspn(name + prefix_size, ":") + 1;
}

bool sr_token_identity_covers(const char *name, const char *text)
{
    return sr_token_identity_parse(name, NULL) &&
           strcmp(name + issuer_part_size(name), SR_ALL_ACCOUNTS) == 0 &&
           strncmp(name, text, issuer_part_size(name)) == 0;
}

bool sr_binding_parse(const char *text, struct sr_identity_rule *ret)
{
    const size_t separator_size = strlen(SR_BINDING_SEPARATOR);
    const char *separator = strrchr(text, '=');
    *ret = (struct sr_identity_rule){0};
    if (separator == NULL || separator - text > SR_ACTOR_BYTES_MAX ||
        strncmp(separator, SR_BINDING_SEPARATOR, separator_size) != 0) {
        return false;
    }
    const char *digits = separator + separator_size;
    memcpy(ret->name, text, (size_t)(separator - text));
    return sr_identity_name_is_valid(ret->name) && strlen(digits) == 2 * sizeof(ret->fingerprint) &&
           sr_hex_parse(digits, sizeof(ret->fingerprint), ret->fingerprint);
}

static int compare_rules(const void *a, const void *b)
{
    const struct sr_identity_rule *first = a;
    const struct sr_identity_rule *second = b;
    return strcmp(first->name, second->name);
}

void sr_identity_rules_sort(struct sr_identity_rules *rules)
{
    if (rules->count > 0) {
        qsort(rules->list, rules->count, sizeof(*rules->list), compare_rules);
    }
}

void sr_identity_rules_close(struct sr_identity_rules *rules)
{
    sr_free(rules->list);
    *rules = (struct sr_identity_rules){0};
}

/* Returns the position of the first rule whose name does not sort before @name. */
static size_t lower_bound(const struct sr_identity_rules *rules, const char *name)
{
    size_t from = 0;
    size_t until = rules->count;
    while (from < until) {
        size_t middle = from + (until - from) / 2;
        if (strcmp(rules->list[middle].name, name) < 0) {
            from = middle + 1;
        } else {
            until = middle;
        }
    }
    return from;
}

static enum sr_api_error check_name(const struct sr_identity_rules *rules, const char *name,
                                    const uint8_t *fingerprint)
{
    enum sr_api_error revocation = SR_API_NONE;
    bool is_bound = false;
    bool has_key = false;
    for (size_t i = lower_bound(rules, name);
         i < rules->count && strcmp(rules->list[i].name, name) == 0; i++) {
        const struct sr_identity_rule *rule = &rules->list[i];
        if (rule->revocation != SR_API_NONE) {
            revocation = rule->revocation;
        } else if (fingerprint != NULL) {
            is_bound = true;
            has_key |= memcmp(rule->fingerprint, fingerprint, sizeof(rule->fingerprint)) == 0;
        }
    }
    return is_bound && !has_key ? SR_API_KEY_NOT_BOUND : revocation;
}

enum sr_api_error sr_identity_check(const struct sr_identity_rules *rules, const char *name,
                                    const uint8_t *fingerprint)
{
    enum sr_api_error error = check_name(rules, name, fingerprint);
    if (error != SR_API_NONE || !rules->has_token_identities ||
        !sr_token_identity_parse(name, NULL) || issuer_part_size(name) > SR_ACTOR_BYTES_MAX) {
        return error;
    }
    char all[SR_ACTOR_BYTES_MAX + sizeof(SR_ALL_ACCOUNTS)];
    size_t size = issuer_part_size(name);
    memcpy(all, name, size);
    memcpy(all + size, SR_ALL_ACCOUNTS, sizeof(SR_ALL_ACCOUNTS));
    return check_name(rules, all, NULL);
}
