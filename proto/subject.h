/* SPDX-License-Identifier: Apache-2.0
 *
 * Patterns that name subjects. A pattern is a row of segments, each ended by a slash. A segment is
 * literal, or a star, which stands for any segment that is not empty. The beginning of a key that
 * matches is its subject, such as "person/4711/". Any thread.
 */
#ifndef SR_PROTO_SUBJECT_H
#define SR_PROTO_SUBJECT_H

#include "base/buf.h"

/* Whether @pattern has that form, with at least one star, in printable ASCII, and is not too long.
 */
bool sr_subject_pattern_is_valid(const char *pattern);
/* Whether one key can match both of these valid patterns. It would have two subjects. */
bool sr_subject_patterns_overlap(const char *one, const char *other);
/* The size of the subject of @key by the valid @pattern. 0: it does not match. */
size_t sr_subject_size(const char *pattern, struct sr_bytes key);

#endif
