/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom hold` and `strongroom purge`. See docs/operations/retention.md.
 */
#include "cli/erasure/hold.h"

#include <inttypes.h>
#include <string.h>

#include "base/rfc3339.h"
#include "cli/access/witness.h"
#include "cli/policy/purge_wait.h"
#include "cli/rpc/report_source.h"
#include "cli/util/text.h"
#include "proto/message.h"

bool hold_each(struct sr_remote *remote,
               void (*visit)(void *arg, const Strongroom__V1__LegalHold *hold), void *arg,
               struct sr_err *err)
{
    struct remote_source source = remote_source_of(remote);
    return report_each_hold(&source.base, visit, arg, err);
}

/* Returns the subject, prefix, or key in the command's argument. */
static ProtobufCBinaryData name_of(struct command_context *ctx)
{
    struct strongroom_bytes name = command_arg(ctx, 0);
    return (ProtobufCBinaryData){name.size, sr_unconst(name.data)};
}

/* ---- hold list ---- */

enum { COLUMNS = 6 };

struct listing {
    struct output_table table;
    const char *case_name;   /* NULL: all cases */
    struct sr_bytes subject; /* empty: all subjects */
};

/* A hold is selected by a subject that it covers, and by a prefix that covers it. */
static bool is_selected(const struct listing *listing, const Strongroom__V1__LegalHold *hold)
{
    size_t common =
        hold->subject.len < listing->subject.size ? hold->subject.len : listing->subject.size;
    return (common == 0 || memcmp(hold->subject.data, listing->subject.data, common) == 0) &&
           (listing->case_name == NULL || strcmp(listing->case_name, hold->case_name) == 0);
}

static void print_hold(void *arg, const Strongroom__V1__LegalHold *hold)
{
    static const char *const names[COLUMNS] = {"subject", "covers",    "case",
                                               "time",    "requester", "reason"};
    struct listing *listing = arg;
    if (!is_selected(listing, hold)) {
        return;
    }
    char time[SR_RFC3339_CHARS];
    const struct strongroom_bytes cells[COLUMNS] = {
        {(const char *)hold->subject.data, hold->subject.len},
        strongroom_text(hold->is_prefix ? "prefix" : "subject"),
        strongroom_text(hold->case_name),
        strongroom_text(sr_rfc3339_text(hold->time_ms, time)),
        strongroom_text(hold->requester),
        strongroom_text(hold->reason)};
    if (output_is_json()) {
        json_t *object = json_object();
        for (size_t i = 0; i < COLUMNS; i++) {
            text_to_json(object, names[i], cells[i]);
        }
        output_object(object);
        return;
    }
    output_table_row(&listing->table);
    for (size_t i = 0; i < COLUMNS; i++) {
        output_table_add(&listing->table, i, cells[i]);
    }
}

static int list(struct command_context *ctx)
{
    static const char *const titles[COLUMNS] = {"SUBJECT", "COVERS",    "CASE",
                                                "SINCE",   "REQUESTER", "REASON"};
    struct listing listing = {.case_name = option_text(ctx, "--case", NULL)};
    if (ctx->args[0] != NULL) {
        listing.subject = sr_bytes_from(name_of(ctx));
    }
    if (!output_is_json()) {
        output_table_open(&listing.table, titles, COLUMNS);
    }
    bool is_listed = hold_each(command_remote(ctx), print_hold, &listing, &ctx->err);
    output_table_close(&listing.table);
    return is_listed ? EXIT_DONE : sr_remote_fail(&ctx->remote, &ctx->err);
}

/* ---- Changes ---- */

int hold_send_change(struct command_context *ctx, enum sr_method_id method,
                     const ProtobufCMessage *request, const char *done)
{
    const Strongroom__V1__PolicyChangeResponse *response =
        command_call(ctx, method, REMOTE_CHANGE, request);
    uint64_t pending_id = response->pending_id;
    if (response->awaits_witnesses) {
        int code = purge_await(&ctx->remote, pending_id);
        if (code != EXIT_DONE) {
            return code;
        }
        pending_id = 0;
    }
    json_t *result = json_pack("{sI}", "pending_id", (json_int_t)pending_id);
    if (pending_id == 0) {
        output_result(result, "%s\n", done);
    } else {
        output_result(result,
                      "pending until a second administrator runs "
                      "`strongroom pending confirm %" PRIu64 "`\n",
                      pending_id);
    }
    return witness_await(&ctx->remote);
}

static Strongroom__V1__HoldRequest hold_request_of(struct command_context *ctx)
{
    Strongroom__V1__HoldRequest request = STRONGROOM__V1__HOLD_REQUEST__INIT;
    request.subject = name_of(ctx);
    request.case_name = sr_unconst(option_text(ctx, "--case", ""));
    request.reason = sr_unconst(option_text(ctx, "--reason", ""));
    return request;
}

static int place(struct command_context *ctx)
{
    Strongroom__V1__HoldRequest request = hold_request_of(ctx);
    request.is_prefix = option_is_set(ctx, "--prefix");
    request.allow_empty = option_is_set(ctx, "--allow-empty");
    return hold_send_change(ctx, SR_METHOD_POLICY_HOLD, &request.base, "held");
}

static int release(struct command_context *ctx)
{
    Strongroom__V1__HoldRequest request = hold_request_of(ctx);
    return hold_send_change(ctx, SR_METHOD_POLICY_RELEASE_HOLD, &request.base, "released");
}

static int purge(struct command_context *ctx)
{
    Strongroom__V1__PurgeRequest request = STRONGROOM__V1__PURGE_REQUEST__INIT;
    request.key = name_of(ctx);
    request.reason = sr_unconst(option_text(ctx, "--reason", ""));
    return hold_send_change(ctx, SR_METHOD_POLICY_PURGE, &request.base, "purged");
}

#define REASON_OPTION                                                                              \
    OPTION("--reason TEXT", "recorded permanently in the audit log", .is_required = true)
#define CASE_OPTION                                                                                \
    OPTION("--case NAME", "the case to which the hold belongs, such as inquest-17",                \
           .is_required = true)

const struct command hold_commands[] = {
    GROUP("hold", "place, release, and list legal holds",
          "A legal hold blocks the erasure of a subject, and keeps all its versions from "
          "compaction. Each hold belongs to a case, and a subject is held until all of its cases "
          "have released it."),
    COMMAND(
        "hold place", "SUBJECT", place, "place a legal hold on a subject or a prefix",
        "Takes effect at once, and suspends the requested erasures of the subjects that it covers. "
        "If the case has this hold "
        "already, this cancels a pending release, and keeps the first reason.",
        OPTIONS(CASE_OPTION, REASON_OPTION,
                OPTION("--prefix", "hold all present and future subjects that begin with SUBJECT"),
                OPTION("--allow-empty", "place the hold although it covers no record yet")),
        REMOTE_OPTIONS),
    COMMAND("hold release", "SUBJECT", release, "request the end of a legal hold",
            "Waits for erasure.grace_period, or for a second administrator. The holds of other "
            "cases stay. SUBJECT can also be a held prefix.",
            OPTIONS(CASE_OPTION, REASON_OPTION), REMOTE_OPTIONS),
    COMMAND("hold list", "[SUBJECT]", list, "list the legal holds",
            "Prints each hold, with its case, time, requester, and reason. With a SUBJECT or a "
            "prefix, prints only the holds that cover any of its records.",
            OPTIONS(OPTION("--case NAME", "print only the holds of this case")), REMOTE_OPTIONS),
    COMMAND("purge", "KEY", purge, "remove the history of a misfiled record",
            "After erasure.grace_period, or when a second administrator confirms, removes the "
            "versions of the record before the one that is current now, once every witness has "
            "that decision. Backups keep the versions until they expire, "
            "but a restore repeats the purge.",
            OPTIONS(REASON_OPTION), REMOTE_OPTIONS),
    {0}};
