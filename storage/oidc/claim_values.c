/* SPDX-License-Identifier: Apache-2.0
 *
 * Turns a claim into a sorted list of texts.
 */
#include "storage/oidc/claim_values.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "storage/oidc/claims.h"

#define EXACT_INTEGERS 0x1p53

/* Returns a copy of @value as text, or NULL. A slash could match no segment anyway. A star would
 * match the text of an index's pattern, which is checked like a key. */
static char *segment_of(const json_t *value)
{
    char digits[24];
    const char *text = json_string_value(value);
    double number = json_number_value(value);
    /* Tokens are decoded with numbers as doubles. A larger one may have been rounded to the ID of
     * another tenant. */
    if (json_is_number(value) && number >= 0 && number < EXACT_INTEGERS &&
        number == (double)(int64_t)number) {
        (void)snprintf(digits, sizeof(digits), "%" PRId64, (int64_t)number);
        return sr_strdup(digits);
    }
    /* The lengths differ if the string has a NUL, at which it would be cut. */
    return text != NULL && text[0] != 0 && strcspn(text, "/*") == json_string_length(value)
               ? sr_strdup(text)
               : NULL;
}

static int compare_texts(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static void free_claim(Strongroom__TokenClaim *claim)
{
    for (size_t i = 0; i < claim->n_values; i++) {
        sr_free(claim->values[i]);
    }
    sr_free(claim->values);
    sr_free(claim->name);
    sr_free(claim);
}

size_t sr_grant_add_claim(Strongroom__TokenGrant *grant, const json_t *claims, struct sr_bytes name)
{
    for (size_t i = 0; i < grant->n_claims; i++) {
        if (sr_bytes_equal(sr_bytes_of(grant->claims[i]->name), name)) {
            return 0;
        }
    }
    Strongroom__TokenClaim *claim = sr_alloc(sizeof(*claim));
    strongroom__token_claim__init(claim);
    claim->name = memcpy(sr_zalloc(name.size + 1), name.data, name.size);
    const json_t *found = sr_claim_find(claims, claim->name);
    size_t count = json_is_array(found) ? json_array_size(found) : 1;
    size_t bytes = sizeof(*claim) + name.size;
    claim->values = sr_calloc(count + 1, sizeof(char *));
    for (size_t i = 0; i < count; i++) {
        char *segment = segment_of(json_is_array(found) ? json_array_get(found, i) : found);
        if (segment != NULL) {
            claim->values[claim->n_values++] = segment;
            bytes += strlen(segment) + 4 * sizeof(char *);
        }
    }
    if (claim->n_values == 0) {
        free_claim(claim);
        return 0;
    }
    qsort(claim->values, claim->n_values, sizeof(char *), compare_texts);
    grant->claims =
        sr_realloc(grant->claims, (grant->n_claims + 1) * sizeof(Strongroom__TokenClaim *));
    grant->claims[grant->n_claims++] = claim;
    return bytes;
}

void sr_grant_clear_claims(Strongroom__TokenGrant *grant)
{
    for (size_t i = 0; i < grant->n_claims; i++) {
        free_claim(grant->claims[i]);
    }
    sr_free(grant->claims);
    grant->claims = NULL;
    grant->n_claims = 0;
}
