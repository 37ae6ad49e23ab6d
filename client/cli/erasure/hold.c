/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom hold` and `strongroom purge`. See docs/operations/retention.md.
 */
#include "client/cli/erasure/hold.h"

#include <inttypes.h>

#include "base/rfc3339.h"
#include "client/cli/access/witness.h"
#include "client/cli/policy/purge_wait.h"
#include "client/cli/util/text.h"
#include "proto/message.h"

#define SERVICE "/strongroom.v1.Policy/"

bool hold_each(struct sr_remote *remote,
               void (*visit)(void *arg, const Strongroom__V1__LegalHold *hold), void *arg,
               struct sr_err *err)
{
    Strongroom__V1__ListHoldsRequest request = STRONGROOM__V1__LIST_HOLDS_REQUEST__INIT;
    const Strongroom__V1__ListHoldsResponse *page;
    do {
        page = (const void *)sr_remote_call(remote, SERVICE "ListHolds", REMOTE_READ, &request.base,
                                            &strongroom__v1__list_holds_response__descriptor, NULL,
                                            err);
        for (size_t i = 0; page != NULL && i < page->n_holds; i++) {
            visit(arg, page->holds[i]);
            request.after = page->holds[i]->subject;
        }
    } while (page != NULL && page->more);
    return page != NULL;
}

static void print_hold(void *table, const Strongroom__V1__LegalHold *hold)
{
    static const char *const names[] = {"subject", "time", "requester", "reason"};
    char time[SR_RFC3339_CHARS];
    const struct strongroom_bytes cells[] = {{(const char *)hold->subject.data, hold->subject.len},
                                             strongroom_text(sr_rfc3339_text(hold->time_ms, time)),
                                             strongroom_text(hold->requester),
                                             strongroom_text(hold->reason)};
    if (output_is_json()) {
        json_t *object = json_object();
        for (size_t i = 0; i < 4; i++) {
            text_to_json(object, names[i], cells[i]);
        }
        output_object(object);
        return;
    }
    output_table_row(table);
    for (size_t i = 0; i < 4; i++) {
        output_table_add(table, i, cells[i]);
    }
}

static int list(struct command_context *ctx)
{
    static const char *const titles[] = {"SUBJECT", "SINCE", "REQUESTER", "REASON"};
    SR_AUTO(output_table_close) struct output_table table = {0};
    if (!output_is_json()) {
        output_table_open(&table, titles, 4);
    }
    return hold_each(command_remote(ctx), print_hold, &table, &ctx->err)
               ? EXIT_DONE
               : sr_remote_fail(&ctx->remote, &ctx->err);
}

/* A PurgeRequest has the encoding of a HoldRequest. */
static int change(struct command_context *ctx, const char *method, const char *done)
{
    Strongroom__V1__HoldRequest request = STRONGROOM__V1__HOLD_REQUEST__INIT;
    struct strongroom_bytes name = command_arg(ctx, 0);
    request.subject = (ProtobufCBinaryData){name.size, sr_unconst(name.data)};
    request.reason = sr_unconst(option_text(ctx, "--reason", ""));
    const Strongroom__V1__PolicyChangeResponse *response =
        command_call(ctx, method, REMOTE_CHANGE, &request.base,
                     &strongroom__v1__policy_change_response__descriptor);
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
                      "pending until the grace period ends, or a second administrator runs "
                      "`strongroom pending confirm %" PRIu64 "`\n",
                      pending_id);
    }
    return witness_await(&ctx->remote);
}

static int place(struct command_context *ctx)
{
    return change(ctx, SERVICE "Hold", "held");
}

static int release(struct command_context *ctx)
{
    return change(ctx, SERVICE "ReleaseHold", "released");
}

static int purge(struct command_context *ctx)
{
    return change(ctx, SERVICE "Purge", "purged");
}

#define REASON                                                                                     \
    OPTIONS(OPTION("--reason TEXT", "recorded permanently in the audit log", .is_required = true))

const struct command hold_commands[] = {
    GROUP("hold", "place, release, and list legal holds",
          "A legal hold blocks the erasure of a subject, and keeps all its versions from "
          "compaction."),
    COMMAND("hold place", "SUBJECT", place, "place a legal hold on a subject",
            "Takes effect at once, and cancels a pending erasure of the subject. If it is held "
            "already, this replaces the reason, and cancels a pending release.",
            REASON, REMOTE_OPTIONS),
    COMMAND("hold release", "SUBJECT", release, "request the end of a legal hold",
            "Waits for erasure.grace_period, or for a second administrator.", REASON,
            REMOTE_OPTIONS),
    COMMAND("hold list", "", list, "list the legal holds",
            "Prints each held subject, with the time, requester, and reason of its hold.",
            REMOTE_OPTIONS),
    COMMAND("purge", "KEY", purge, "remove the history of a misfiled record",
            "After erasure.grace_period, or when a second administrator confirms, removes the "
            "versions of the record before the one that is current now, once every witness has "
            "that decision. This also compacts all "
            "history that has no retention or hold. Backups keep the versions until they expire, "
            "but a restore repeats the purge.",
            REASON, REMOTE_OPTIONS),
    {0}};
