/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks that the import of an export would not bring back an erased subject (decision 0335).
 *
 * The functions block for their calls. They fail if the cluster cannot list its erasures.
 */
#ifndef SR_CLI_KV_IMPORT_ERASURES_H
#define SR_CLI_KV_IMPORT_ERASURES_H

#include "cli/core/command.h"

struct import_erasures {
    struct command_context *ctx;
    /* Sets of prefixes (subject_set.h). */
    json_t *listed;       /* whose erased subjects are known */
    json_t *erased;       /* those subjects */
    json_t *found;        /* those of them that have records in the input */
    struct sr_buf denied; /* the last prefix that the caller may not read */
    struct sr_buf probe;  /* a listed prefix; empty: the cluster cannot have erased a subject */
    bool has_failed_call; /* the last result of ctx is a failure that is not about erasures */
};

void import_erasures_init(struct import_erasures *erasures, struct command_context *ctx);
void import_erasures_close(struct import_erasures *erasures);
/* If the subject of @key was erased, adds it to `found`, and names it once in a warning. */
int import_erasures_check_key(struct import_erasures *erasures, struct strongroom_bytes key,
                              struct sr_err *err);
/* Fails if the checks so far may have missed an erasure after @revision. */
int import_erasures_check_history(struct import_erasures *erasures, int64_t revision,
                                  struct sr_err *err);

#endif
