/* SPDX-License-Identifier: Apache-2.0
 *
 * Matches key patterns, the one notation for sets of keys in the policy (decision 0410). A pattern
 * is a prefix, some of whose segments may be wildcards. A wildcard is a whole segment, and a slash
 * follows it:
 *
 * - A star matches any segment, even an empty one. In the pattern of an index, it can also be last.
 * - A claim, written as "{NAME}", matches each value that the caller's identity token has for it.
 *   Only grants can have claims.
 *
 * A claim's values are compared with one segment of the key, and are never put into the pattern. So
 * no value can act as a wildcard, or span segments.
 *
 * A range is a key and a range end, as in etcd. These functions use only their arguments.
 */
#ifndef SR_PROTO_KEY_PATTERN_H
#define SR_PROTO_KEY_PATTERN_H

#include "base/buf.h"
#include "proto/users.pb-c.h"

/* Whether @text is meant as a pattern, and not as a plain prefix. It need not be a valid one. */
bool sr_pattern_is_meant(const char *text);
/* Returns the rule that the pattern @text violates, or NULL. */
const char *sr_pattern_check(const char *text, bool allows_claims);
/* Returns the rule that @text violates if one of its segments is a claim, even the last one, or
 * NULL. It serves the patterns that have no caller, where a claim would match only its own braces.
 */
const char *sr_pattern_check_no_claim(const char *text);

/* Returns the part of @pattern before its first wildcard, which borrows from it. */
struct sr_bytes sr_pattern_prefix(const char *pattern, bool allows_claims);
/* Finds the first claim in *@rest, which is a pattern at first, and advances that past it. Sets
 * @ret_name to its name, which borrows from the pattern. False: there is none. */
bool sr_pattern_next_claim(const char **rest, struct sr_bytes *ret_name);

/* In the functions below, @grant has the caller's claims. If it is NULL, braces are ordinary
 * characters. So is any star that is not a whole segment, which release 0.9.0 has accepted. */

/* Whether @key begins with a match of @pattern. If so, sets @ret_size to the size of that match. */
bool sr_pattern_match(const char *pattern, const Strongroom__TokenGrant *grant, struct sr_bytes key,
                      size_t *ret_size);
/* Whether all keys of the range begin with the same match. A grant needs that. */
bool sr_pattern_contains(const char *pattern, const Strongroom__TokenGrant *grant,
                         struct sr_bytes key, struct sr_bytes range_end);
/* Whether a key of the range may match. A restriction applies then. This is exact for a single key
 * and for a prefix without claims. For other ranges, it can err toward true. */
bool sr_pattern_overlaps(const char *pattern, const Strongroom__TokenGrant *grant,
                         struct sr_bytes key, struct sr_bytes range_end);

#endif
