/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom access emergency`, which opens, closes, and lists emergency accesses
 * (docs/operations/users.md). They have no control rows, so no command waits for a witness.
 */
#include <string.h>

#include "base/rfc3339.h"
#include "cli/policy/access_changes.h"
#include "proto/message.h"

static struct strongroom_bytes subject_of(const Strongroom__V1__EmergencyAccess *emergency)
{
    return (struct strongroom_bytes){(const char *)emergency->subject.data, emergency->subject.len};
}

static json_t *emergency_json(const Strongroom__V1__EmergencyAccess *emergency)
{
    char opened[SR_RFC3339_CHARS];
    char until[SR_RFC3339_CHARS];
    json_t *object =
        json_pack("{ss ss sb}", "opened", sr_rfc3339_text(emergency->opened_ms, opened), "until",
                  sr_rfc3339_text(emergency->until_ms, until), "open", emergency->is_open);
    text_to_json(object, "subject", subject_of(emergency));
    text_to_json(object, "administrator", strongroom_text(emergency->administrator));
    return text_to_json(object, "reason", strongroom_text(emergency->reason));
}

static Strongroom__V1__EmergencyAccessRequest request_of(const struct command_context *ctx)
{
    Strongroom__V1__EmergencyAccessRequest request = STRONGROOM__V1__EMERGENCY_ACCESS_REQUEST__INIT;
    request.subject = sr_binary_from(sr_bytes_of(ctx->args[0]));
    request.reason = sr_unconst(option_text(ctx, "--reason", ""));
    return request;
}

static int open_access(struct command_context *ctx)
{
    Strongroom__V1__EmergencyAccessRequest request = request_of(ctx);
    request.duration_ms = (uint64_t)option_number(ctx, "--for", 0) * 1000;
    (void)command_call(ctx, SR_METHOD_POLICY_OPEN_EMERGENCY_ACCESS, REMOTE_CHANGE, &request.base);
    const Strongroom__V1__DescribeAccessResponse *access = access_fetch(&ctx->remote, &ctx->err);
    if (access == NULL) {
        return sr_remote_fail(&ctx->remote, &ctx->err);
    }
    for (size_t i = access->n_emergencies; i-- > 0;) {
        const Strongroom__V1__EmergencyAccess *emergency = access->emergencies[i];
        char until[SR_RFC3339_CHARS];
        if (sr_bytes_equal(sr_bytes_from(emergency->subject), sr_bytes_from(request.subject))) {
            output_result(emergency_json(emergency),
                          "%s is readable until %s. An alert fires, and the report and that "
                          "person's export show this access\n",
                          ctx->args[0], sr_rfc3339_text(emergency->until_ms, until));
            break;
        }
    }
    return EXIT_DONE;
}

static int close_access(struct command_context *ctx)
{
    Strongroom__V1__EmergencyAccessRequest request = request_of(ctx);
    (void)command_call(ctx, SR_METHOD_POLICY_CLOSE_EMERGENCY_ACCESS, REMOTE_CHANGE, &request.base);
    output_result(text_to_json(json_pack("{ss}", "done", "closed"), "subject", command_arg(ctx, 0)),
                  "closed\n");
    return EXIT_DONE;
}

static int list_accesses(struct command_context *ctx)
{
    static const char *const titles[] = {"SUBJECT", "ADMINISTRATOR", "STATE",
                                         "OPENED",  "UNTIL",         "REASON"};
    const Strongroom__V1__DescribeAccessResponse *access =
        access_fetch(command_remote(ctx), &ctx->err);
    if (access == NULL) {
        return sr_remote_fail(&ctx->remote, &ctx->err);
    }
    SR_AUTO(output_table_close) struct output_table table = {0};
    if (!output_is_json()) {
        output_table_open(&table, titles, sizeof(titles) / sizeof(titles[0]));
    }
    for (size_t i = 0; i < access->n_emergencies; i++) {
        const Strongroom__V1__EmergencyAccess *emergency = access->emergencies[i];
        char time[SR_RFC3339_CHARS];
        if (output_is_json()) {
            output_object(emergency_json(emergency));
            continue;
        }
        output_table_row(&table);
        output_table_add(&table, 0, subject_of(emergency));
        output_table_add(&table, 1, strongroom_text(emergency->administrator));
        output_table_set(&table, 2, "%s", emergency->is_open ? "open" : "closed");
        output_table_set(&table, 3, "%s", sr_rfc3339_text(emergency->opened_ms, time));
        output_table_set(&table, 4, "%s", sr_rfc3339_text(emergency->until_ms, time));
        output_table_add(&table, 5, strongroom_text(emergency->reason));
    }
    return EXIT_DONE;
}

const struct command emergency_commands[] = {
    GROUP("access emergency", "read one subject without a grant",
          "An administrator cannot read protected records. In an emergency, one administrator can "
          "open one subject for a few hours. That fires an alert, and appears in the compliance "
          "report and in that person's export."),
    COMMAND("access emergency open", "SUBJECT", open_access,
            "let your certificate read one subject",
            "The access is read-only. auth.emergency_access in the policy limits its duration, and "
            "how many you can open in 24 hours.\n"
            "    strongroom access emergency open person/4711/ --reason 'ward system down, "
            "incident 88'",
            OPTIONS(OPTION("--reason TEXT", "recorded in the audit log", .is_required = true),
                    OPTION("--for DURATION", "how long it stays open (default: the policy's limit)",
                           .is_duration = true, .min = 1, .max = COMMAND_SECONDS_MAX)),
            REMOTE_OPTIONS),
    COMMAND("access emergency close", "SUBJECT", close_access, "close an emergency access early",
            "Any administrator can close the access of any other.",
            OPTIONS(OPTION("--reason TEXT", "recorded in the audit log")), REMOTE_OPTIONS),
    COMMAND("access emergency list", "", list_accesses,
            "list the emergency accesses of the last 24 hours",
            "`strongroom audit search --operation policy.open_emergency` finds earlier ones.",
            REMOTE_OPTIONS),
    {0}};
