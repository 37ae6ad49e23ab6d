/* SPDX-License-Identifier: Apache-2.0
 *
 * Predicts which records of an export the cluster will reject because their subjects are erased.
 * An import writes those one by one, so that it can skip them without failing the others.
 */
#ifndef SR_CLI_KV_IMPORT_ERASURES_H
#define SR_CLI_KV_IMPORT_ERASURES_H

#include "cli/core/command.h"

struct import_erasures {
    struct command_context *ctx;
    /* These three are sets of prefixes (subject_set.h). */
    json_t *listed; /* whose erasures have been requested */
    json_t *erased;
    json_t *named;        /* in a warning */
    struct sr_buf denied; /* the last prefix that the caller may not read */
    bool is_unavailable;  /* no further list is requested */
};

void import_erasures_init(struct import_erasures *erasures, struct command_context *ctx);
void import_erasures_close(struct import_erasures *erasures);
/* Whether the cluster lists an erasure of the subject of @key. False if it cannot be queried. */
bool import_erasures_cover(struct import_erasures *erasures, struct strongroom_bytes key);
/* Warns once for the subject of @key, which must be covered. @outcome ends the sentence. */
void import_erasures_warn(struct import_erasures *erasures, struct strongroom_bytes key,
                          const char *outcome);

#endif
