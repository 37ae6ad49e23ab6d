/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines the position of a consumer in the audit log, and its text.
 *
 *    NUMBER:HASH:CLUSTER   an entry, the hash of its block, and the cluster that has returned it
 *    NUMBER:HASH           as release 0.9.0 prints it; a takeover that drops the entry is an error
 *    NUMBER                chosen by a person; it is valid in any log that is long enough
 */
#ifndef SR_CLI_AUDIT_POSITION_H
#define SR_CLI_AUDIT_POSITION_H

#include "storage/audit/checkpoint.h"

#define AUDIT_POSITION_CHARS (SR_AUDIT_LINK_CHARS + 17)

struct audit_position {
    struct sr_audit_link link; /* its number need not be the last of the block */
    bool has_hash;
    uint64_t cluster_id; /* 0: unknown */
};

/* Returns false if @text has none of the three forms. */
bool audit_position_parse(const char *text, struct audit_position *ret);
/* Writes the first form, and returns @out. */
const char *audit_position_text(const struct audit_position *position,
                                char out[AUDIT_POSITION_CHARS]);

#endif
