/* SPDX-License-Identifier: Apache-2.0
 *
 * Carries out the plans of `strongroom revert`: writes records in batches, and prints and counts
 * the outcomes. A function that returns an exit code other than EXIT_DONE has printed the error.
 */
#ifndef SR_CLI_HISTORY_REVERT_WRITER_H
#define SR_CLI_HISTORY_REVERT_WRITER_H

#include "cli/core/command.h"
#include "cli/history/revert_plan.h"

struct revert_list {
    struct sr_buf records; /* an array of struct revert_record, which it owns */
    size_t bytes;          /* the memory of those records */
};

/* Set the first three fields, zero the rest, and close it. */
struct revert_writer {
    struct command_context *ctx;
    struct strongroom_caller caller; /* of all calls */
    bool is_dry_run;
    struct revert_list batch;
    struct revert_list deferred; /* rejected by a unique index, and to be tried again */
    bool is_last_round;          /* such a rejection is final */
    int64_t rewritten, deleted, unchanged, skipped; /* records; a hidden subject counts as one */
    bool has_selected;                              /* any write */
    bool has_changed; /* a record was skipped because of a write that is not selected */
};

/* Makes a call that is safe to repeat. Returns the response, in @arena, which this initializes and
 * the caller closes. NULL: ctx->result has the error, or is OK if the response is invalid. */
const void *revert_call(struct revert_writer *writer, enum sr_method_id method,
                        const ProtobufCMessage *request, struct sr_arena *arena);
/* Prints why revert_call returned NULL. Returns the exit code. */
int revert_fail(const struct revert_writer *writer);

/* Consumes @record, which has all of its versions or none, and zeroes it. Returns an exit code. */
int revert_writer_add(struct revert_writer *writer, struct revert_record *record);
/* Lists the hidden @subject as skipped. */
void revert_writer_skip_hidden(struct revert_writer *writer, struct sr_bytes subject);
/* Writes the remaining records. Returns an exit code. */
int revert_writer_finish(struct revert_writer *writer);
void revert_writer_close(struct revert_writer *writer);

#endif
