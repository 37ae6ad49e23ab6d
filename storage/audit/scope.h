/* SPDX-License-Identifier: Apache-2.0
 *
 * Determines which subjects a key or a range of an audit entry concerns. A subject is a person
 * whose records share a key prefix, which a pattern of the policy defines. Any thread.
 *
 * A range that *spans subjects* shows only who may have been read (decision 0402).
 */
#ifndef SR_STORAGE_AUDIT_SCOPE_H
#define SR_STORAGE_AUDIT_SCOPE_H

#include "storage/audit/key_list.h"

/* The name of the detail that has a requested range which spans subjects. */
#define SR_AUDIT_REQUESTED "requested"
/* The name of the detail that marks a write which has also read such a range. */
#define SR_AUDIT_SPANNING_READ "spanning_read"

/* Valid subject patterns, borrowed. */
struct sr_audit_patterns {
    char *const *texts;
    size_t count;
};

/* Returns the subject of @key, which borrows from it. It is empty if there is none. */
struct sr_bytes sr_audit_subject_of(struct sr_audit_patterns patterns, struct sr_bytes key);
/* Whether all keys that @key covers begin with @prefix. */
bool sr_audit_key_is_within(const struct sr_audit_key *key, struct sr_bytes prefix);
/* Whether @key is a range that may cover keys of a subject, and is not within one. It can be true
 * of a range that merely has the same prefix as some subjects. */
bool sr_audit_key_spans_subjects(struct sr_audit_patterns patterns, const struct sr_audit_key *key);

#endif
