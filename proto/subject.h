/* SPDX-License-Identifier: Apache-2.0
 *
 * Matches subject patterns. A pattern is a sequence of segments, each terminated by a slash. A
 * segment is a literal, or a star that matches any segment, even an empty one. The matching prefix
 * of a key is its subject, such as "person/4711/". Thread-safe.
 */
#ifndef SR_PROTO_SUBJECT_H
#define SR_PROTO_SUBJECT_H

#include "base/buf.h"

/* Precedes the user's name in the requester of an erasure, if the client had no certificate. */
#define SR_REQUESTER_USER_PREFIX "user:"
/* The reason with which the leader cancels the due erasure of a held subject. */
#define SR_REASON_HELD "the subject is under a legal hold"

/* Whether @pattern has that form, in printable ASCII, and is not too long. Its last segment may be
 * the start of a literal. */
bool sr_key_pattern_is_valid(const char *pattern);
/* The same, with at least one star and a trailing slash. */
bool sr_subject_pattern_is_valid(const char *pattern);
/* Whether one key can match both of these valid patterns. It would have two subjects. */
bool sr_subject_patterns_overlap(const char *one, const char *other);
/* The same for any key patterns or prefixes. */
bool sr_key_patterns_overlap(struct sr_bytes one, struct sr_bytes other);
/* The size of the subject of @key by the valid @pattern. 0: it does not match. */
size_t sr_subject_size(const char *pattern, struct sr_bytes key);

#endif
