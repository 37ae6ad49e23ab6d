/* SPDX-License-Identifier: Apache-2.0
 *
 * Walks a pattern and a key together, segment by segment. No wildcard spans a slash, so there is no
 * backtracking, and the cost is linear in the size of the match.
 */
#include "proto/key_pattern.h"

#include <string.h>

#include "proto/limits.h"

_Static_assert(SR_SUBJECT_PATTERN_BYTES_MAX == 127, "see sr_pattern_check");

/* Returns the size of the wildcard that begins at @at in @pattern, without its slash, or 0. The
 * name of a claim can have slashes, because it can be a URL or a JSON Pointer. */
static size_t wildcard_size(const char *pattern, const char *at, bool allows_claims)
{
    size_t size = *at == '*' ? 1 : 0;
    if (allows_claims && *at == '{') {
        size_t name_size = strcspn(at + 1, "{}*");
        size = name_size > 0 && at[1 + name_size] == '}' ? name_size + 2 : 0;
    }
    return size > 0 && at[size] == '/' && (at == pattern || at[-1] == '/') ? size : 0;
}

/* An index covers single keys, so its pattern can end with a star for their last segment. */
static bool is_final_star(const char *pattern, const char *at)
{
    return at[0] == '*' && at[1] == 0 && (at == pattern || at[-1] == '/');
}

/* ---- The text of a pattern ---- */

static const char no_claim_rule[] = "only a grant can have a claim: use a star instead";

bool sr_pattern_is_meant(const char *text)
{
    return strpbrk(text, "*{") != NULL;
}

const char *sr_pattern_check(const char *text, bool allows_claims)
{
    for (const char *at = text; *at != 0; at++) {
        if (*at < ' ' || *at > '~' || at - text >= SR_SUBJECT_PATTERN_BYTES_MAX) {
            return "a pattern has at most 127 bytes of printable ASCII";
        }
    }
    for (const char *at = text; *at != 0; at++) {
        size_t size = wildcard_size(text, at, true);
        if (size > 1 && !allows_claims) {
            return no_claim_rule;
        }
        if (size == 0 && *at == '*') {
            return "a star must be a whole segment that a slash follows, as in tenant/*/person/; "
                   "a prefix needs no star at its end";
        }
        if (size == 0 && (*at == '{' || *at == '}')) {
            return "a claim must be a whole segment that a slash follows, as in tenant/{org}/";
        }
        at += size;
    }
    return NULL;
}

const char *sr_pattern_check_no_claim(const char *text)
{
    for (const char *at = strchr(text, '{'); at != NULL; at = strchr(at + 1, '{')) {
        const char *end = at + 1 + strcspn(at + 1, "{}*");
        if ((at == text || at[-1] == '/') && end > at + 1 && end[0] == '}' &&
            (end[1] == '/' || end[1] == 0)) {
            return no_claim_rule;
        }
    }
    return NULL;
}

struct sr_bytes sr_pattern_prefix(const char *pattern, bool allows_claims)
{
    const char *at = pattern;
    while (*at != 0 && !is_final_star(pattern, at) &&
           wildcard_size(pattern, at, allows_claims) == 0) {
        at++;
    }
    return (struct sr_bytes){(const uint8_t *)pattern, (size_t)(at - pattern)};
}

bool sr_pattern_next_claim(const char **rest, struct sr_bytes *ret_name)
{
    for (const char *at = *rest; *at != 0; at++) {
        size_t size = wildcard_size(*rest, at, true);
        if (size > 1) {
            *ret_name = (struct sr_bytes){(const uint8_t *)at + 1, size - 2};
            *rest = at + size + 1;
            return true;
        }
    }
    return false;
}

/* ---- Claims ---- */

static const Strongroom__TokenClaim *find_claim(const Strongroom__TokenGrant *grant,
                                                struct sr_bytes name)
{
    for (size_t i = 0; i < grant->n_claims; i++) {
        if (sr_bytes_equal(sr_bytes_of(grant->claims[i]->name), name)) {
            return grant->claims[i];
        }
    }
    return NULL;
}

/* A caseload has hundreds of values, and a transaction thousands of keys. */
static bool has_value(const Strongroom__TokenClaim *claim, struct sr_bytes segment)
{
    size_t from = 0;
    size_t until = claim != NULL ? claim->n_values : 0;
    while (from < until) {
        size_t middle = from + (until - from) / 2;
        int order = sr_bytes_compare(sr_bytes_of(claim->values[middle]), segment);
        if (order == 0) {
            return true;
        }
        from = order < 0 ? middle + 1 : from;
        until = order < 0 ? until : middle;
    }
    return false;
}

static bool has_all_claims(const char *pattern, const Strongroom__TokenGrant *grant)
{
    struct sr_bytes name;
    while (sr_pattern_next_claim(&pattern, &name)) {
        if (find_claim(grant, name) == NULL) {
            return false;
        }
    }
    return true;
}

/* ---- Matching ---- */

enum walk_result {
    MATCHES,
    DIFFERS,
    ENDS_EARLY, /* the key does not match, but a longer one may */
};

static enum walk_result walk(const char *pattern, const Strongroom__TokenGrant *grant,
                             struct sr_bytes key, size_t *ret_size)
{
    size_t used = 0;
    for (const char *at = pattern; *at != 0; at++, used++) {
        if (is_final_star(pattern, at)) {
            while (used < key.size && key.data[used] != '/') {
                used++;
            }
            break;
        }
        if (used == key.size) {
            return ENDS_EARLY;
        }
        size_t size = *at == '*' || *at == '{' ? wildcard_size(pattern, at, grant != NULL) : 0;
        if (size == 0 && key.data[used] != (uint8_t)*at) {
            return DIFFERS;
        }
        if (size == 0) {
            continue;
        }
        const uint8_t *slash = memchr(key.data + used, '/', key.size - used);
        if (slash == NULL) {
            return ENDS_EARLY;
        }
        const struct sr_bytes segment = {key.data + used, (size_t)(slash - key.data) - used};
        const struct sr_bytes name = {(const uint8_t *)at + 1, size > 1 ? size - 2 : 0};
        if (size > 1 && !has_value(find_claim(grant, name), segment)) {
            return DIFFERS;
        }
        at += size; /* both are now at their slashes */
        used += segment.size;
    }
    *ret_size = used;
    return MATCHES;
}

bool sr_pattern_match(const char *pattern, const Strongroom__TokenGrant *grant, struct sr_bytes key,
                      size_t *ret_size)
{
    return walk(pattern, grant, key, ret_size) == MATCHES;
}

static bool is_open(struct sr_bytes range_end)
{
    return range_end.size == 1 && range_end.data[0] == 0;
}

/* A range that ends before it begins counts as its first key. As an empty range, it would need no
 * permission. */
static bool is_single_key(struct sr_bytes key, struct sr_bytes range_end)
{
    return !is_open(range_end) && sr_bytes_compare(range_end, key) <= 0;
}

/* Returns the longest prefix of all keys of a range that is not a single key. */
static struct sr_bytes common_prefix(struct sr_bytes key, struct sr_bytes range_end)
{
    size_t size = 0;
    if (is_open(range_end)) {
        return (struct sr_bytes){key.data, 0};
    }
    while (size < key.size && size < range_end.size && key.data[size] == range_end.data[size]) {
        size++;
    }
    /* The end is exclusive, so "a/" to "a0" has only keys that begin with "a/". */
    bool is_prefix_end =
        size < key.size && range_end.size == size + 1 && range_end.data[size] == key.data[size] + 1;
    return (struct sr_bytes){key.data, size + is_prefix_end};
}

bool sr_pattern_contains(const char *pattern, const Strongroom__TokenGrant *grant,
                         struct sr_bytes key, struct sr_bytes range_end)
{
    size_t size = 0;
    return sr_pattern_match(
        pattern, grant, is_single_key(key, range_end) ? key : common_prefix(key, range_end), &size);
}

/* Whether the range, which is not a single key, has a key that begins with @prefix. */
static bool reaches_prefix(struct sr_bytes prefix, struct sr_bytes key, struct sr_bytes range_end)
{
    const struct sr_bytes head = {key.data, key.size < prefix.size ? key.size : prefix.size};
    return sr_bytes_compare(head, prefix) <= 0 &&
           (is_open(range_end) || sr_bytes_compare(prefix, range_end) < 0);
}

bool sr_pattern_overlaps(const char *pattern, const Strongroom__TokenGrant *grant,
                         struct sr_bytes key, struct sr_bytes range_end)
{
    size_t size = 0;
    if (is_single_key(key, range_end)) {
        return sr_pattern_match(pattern, grant, key, &size);
    }
    return walk(pattern, grant, common_prefix(key, range_end), &size) != DIFFERS &&
           reaches_prefix(sr_pattern_prefix(pattern, grant != NULL), key, range_end) &&
           (grant == NULL || has_all_claims(pattern, grant));
}
