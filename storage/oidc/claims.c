/* SPDX-License-Identifier: Apache-2.0
 *
 * Compares claims exactly. There are no patterns, because at many providers users can create
 * groups, and could choose a name that matches one.
 */
#include "storage/oidc/claims.h"

#include "base/check.h"

const json_t *sr_claim_find(const json_t *claims, const char *name)
{
    if (name[0] != '/') {
        return json_object_get(claims, name);
    }
    sr_check(strlen(name) <= SR_ISSUER_TEXT_BYTES_MAX);
    while (*name++ == '/') {
        char member[SR_ISSUER_TEXT_BYTES_MAX + 1];
        size_t size = 0;
        for (; *name != 0 && *name != '/'; name++) {
            if (name[0] == '~' && (name[1] == '0' || name[1] == '1')) {
                member[size++] = *++name == '0' ? '~' : '/';
            } else {
                member[size++] = *name;
            }
        }
        member[size] = 0;
        claims = json_object_get(claims, member);
    }
    return claims;
}

static bool equals(const json_t *claim, const char *value)
{
    if (json_is_boolean(claim)) {
        return strcmp(value, json_is_true(claim) ? "true" : "false") == 0;
    }
    return json_is_string(claim) && strcmp(json_string_value(claim), value) == 0;
}

bool sr_claim_has(const json_t *claim, const char *value)
{
    for (size_t i = 0; i < json_array_size(claim); i++) {
        if (equals(json_array_get(claim, i), value)) {
            return true;
        }
    }
    return equals(claim, value);
}

static bool has_word(const char *words, const char *word)
{
    while (*words != 0) {
        size_t size = strcspn(words, " ");
        if (size == strlen(word) && memcmp(words, word, size) == 0) {
            return true;
        }
        words += size + strspn(words + size, " ");
    }
    return false;
}

bool sr_claims_pass(const json_t *claims, const struct sr_claim_test *test)
{
    const json_t *claim = sr_claim_find(claims, test->claim);
    bool is_scope = strcmp(test->claim, "scope") == 0 || strcmp(test->claim, "scp") == 0;
    return is_scope && json_is_string(claim) ? has_word(json_string_value(claim), test->value)
                                             : sr_claim_has(claim, test->value);
}
