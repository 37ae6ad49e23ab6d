/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom retention`, for the retain-until dates of subjects. See
 * docs/operations/retention.md.
 */
#include <inttypes.h>
#include <string.h>

#include "cli/erasure/hold.h"
#include "proto/message.h"

/* What the API returns for a date that a takeover could not decrypt. */
#define LOST_DATE "9999-12-31"

static ProtobufCBinaryData subject_of(struct command_context *ctx)
{
    struct strongroom_bytes name = command_arg(ctx, 0);
    return (ProtobufCBinaryData){name.size, sr_unconst(name.data)};
}

static Strongroom__V1__SetRetentionRequest request_of(struct command_context *ctx)
{
    Strongroom__V1__SetRetentionRequest request = STRONGROOM__V1__SET_RETENTION_REQUEST__INIT;
    request.subject = subject_of(ctx);
    request.reason = sr_unconst(option_text(ctx, "--reason", ""));
    return request;
}

static int set_date(struct command_context *ctx)
{
    Strongroom__V1__SetRetentionRequest request = request_of(ctx);
    request.retain_until = sr_unconst(option_text(ctx, "--until", ""));
    return hold_send_change(ctx, SR_METHOD_POLICY_SET_RETENTION, &request.base, "set");
}

static int remove_date(struct command_context *ctx)
{
    Strongroom__V1__SetRetentionRequest request = request_of(ctx);
    request.remove = true;
    return hold_send_change(ctx, SR_METHOD_POLICY_SET_RETENTION, &request.base, "removed");
}

static int show_date(struct command_context *ctx)
{
    Strongroom__V1__GetRetentionRequest request = STRONGROOM__V1__GET_RETENTION_REQUEST__INIT;
    request.subject = subject_of(ctx);
    const Strongroom__V1__GetRetentionResponse *response =
        command_call(ctx, SR_METHOD_POLICY_GET_RETENTION, REMOTE_READ, &request.base);
    const char *date = response->retain_until[0] != 0 ? response->retain_until : NULL;
    json_t *result =
        json_pack("{ss? sI}", "retain_until", date, "pending_id", (json_int_t)response->pending_id);
    if (date != NULL && strcmp(date, LOST_DATE) == 0) {
        output_result(result, "retained until %s, because a takeover lost its date: set it again\n",
                      date);
    } else if (date != NULL) {
        output_result(result, "retained until %s\n", date);
    } else {
        output_result(result, "no retain-until date\n");
    }
    if (response->pending_id != 0) {
        output_result(NULL, "pending action %" PRIu64 " would shorten the retention\n",
                      response->pending_id);
    }
    return EXIT_DONE;
}

#define REASON_OPTION                                                                              \
    OPTION("--reason TEXT", "recorded permanently in the audit log", .is_required = true)

const struct command retention_commands[] = {
    GROUP("retention", "set and show the retain-until date of a subject",
          "A subject with a retain-until date is due for erasure after that day, whatever its "
          "period in storage.retention."),
    COMMAND("retention set", "SUBJECT", set_date, "set the retain-until date of a subject",
            "A date that shortens the retention waits for a second person. Any other applies at "
            "once, and cancels a waiting one.",
            OPTIONS(OPTION("--until DATE", "the last day of the retention in UTC, as YYYY-MM-DD",
                           .is_required = true),
                    REASON_OPTION),
            REMOTE_OPTIONS),
    COMMAND("retention remove", "SUBJECT", remove_date, "remove the retain-until date of a subject",
            "The period in storage.retention applies again. If that expires earlier, the removal "
            "waits for erasure.grace_period, or for a confirmation.",
            OPTIONS(REASON_OPTION), REMOTE_OPTIONS),
    COMMAND("retention show", "SUBJECT", show_date, "print the retain-until date of a subject",
            "Also prints the ID of a pending action that would shorten the retention.",
            REMOTE_OPTIONS),
    {0}};
