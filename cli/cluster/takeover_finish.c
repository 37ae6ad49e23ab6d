/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom takeover finish` (decision 0394).
 *
 * After a takeover, no erasure completes until each remainder is discarded, and the wipe of each
 * former key holder is recorded. This command does all of that with one consent:
 *
 * 1. It lists the remainders, the legal holds whose records they may have, and the holders.
 * 2. It gets the operator's consent to exactly that list. Until then, it changes nothing.
 * 3. It records the wipes, and requests the discards.
 *
 * These are the calls of `takeover discard` and `erase wiped`, so the server's rules and audit
 * entries are the same. A repeated request for a discard keeps its pending action, so an
 * interrupted command can be run again.
 */
#include <inttypes.h>
#include <stdio.h>

#include "cli/access/witness.h"
#include "cli/backup/discard_losses.h"
#include "cli/cluster/takeover_status.h"
#include "node/report/statuses.h"
#include "proto/erasure_delay.h"
#include "storage/state/backup/remainder.h"

#define TEXT_BYTES 1024

struct finish {
    struct command_context *ctx;
    struct losses listed;
    struct sr_buf clusters; /* uint64_t: the IDs of those with a remainder, in ascending order */
    struct sr_buf holders;  /* uint64_t: the IDs of the former key holders */
    uint64_t hold_digest;   /* of the legal holds that were listed */
};

static void finish_close(struct finish *finish)
{
    losses_close(&finish->listed);
    sr_buf_close(&finish->clusters);
    sr_buf_close(&finish->holders);
}

static size_t count_ids(const struct sr_buf *ids)
{
    return ids->size / sizeof(uint64_t);
}

static uint64_t id_at(const struct sr_buf *ids, size_t index)
{
    return ((const uint64_t *)(const void *)ids->data)[index];
}

/* ---- Listing ---- */

/* An unread remainder can have legal holds that this cluster lacks, and so can missing backups.
 * Giving those up is no routine step, so it must not be one line among the wipes. */
static int check_all_read(const struct command_context *ctx, const BackupStatus *status)
{
    for (size_t i = 0; i < status->n_targets; i++) {
        if (takeover_awaits_survey(status, status->targets[i]->name)) {
            return output_failure(ctx->command, EXIT_FAILED,
                                  "that takes about a minute after a takeover; `strongroom backup "
                                  "status` shows whether the target is failing",
                                  "%s has not been checked for remainders yet",
                                  status->targets[i]->name);
        }
    }
    for (size_t i = 0; i < status->catalog->n_superseded; i++) {
        const Strongroom__SupersededBackups *backups = status->catalog->superseded[i];
        if (sr_backup_remainder(status->catalog, backups) == SR_REMAINDER_UNREAD) {
            return output_failure(ctx->command, EXIT_FAILED,
                                  "merge it first; `strongroom takeover status` has the command",
                                  "%s has an unread remainder of cluster %016" PRIx64,
                                  backups->target, backups->cluster_id);
        }
    }
    if (status->catalog->n_missing_backups_of > 0) {
        return output_failure(ctx->command, EXIT_FAILED,
                              "place their legal holds again, and discard them; `strongroom "
                              "takeover status` has the command",
                              "the last backups of cluster %016" PRIx64 " are missing",
                              status->catalog->missing_backups_of[0]);
    }
    return EXIT_DONE;
}

/* Returns the furthest remainder of the cluster with the lowest ID above @after, or NULL. Each
 * survey reorders the catalog, and a list in that order would invalidate the operator's digest. */
static const Strongroom__SupersededBackups *next_remainder(const Strongroom__BackupCatalog *catalog,
                                                           uint64_t after)
{
    const Strongroom__SupersededBackups *next = NULL;
    for (size_t i = 0; i < catalog->n_superseded; i++) {
        const Strongroom__SupersededBackups *backups = catalog->superseded[i];
        if (backups->cluster_id <= after ||
            sr_backup_remainder(catalog, backups) == SR_REMAINDER_NONE) {
            continue;
        }
        if (next == NULL || backups->cluster_id < next->cluster_id ||
            (backups->cluster_id == next->cluster_id && backups->revision > next->revision)) {
            next = backups;
        }
    }
    return next;
}

static void list_remainders(struct finish *finish, const Strongroom__BackupCatalog *catalog)
{
    for (const Strongroom__SupersededBackups *backups = next_remainder(catalog, 0); backups != NULL;
         backups = next_remainder(catalog, backups->cluster_id)) {
        sr_buf_append(&finish->clusters, &backups->cluster_id, sizeof(backups->cluster_id));
        losses_add(&finish->listed, "first copy the records that you need from a rehearsal",
                   "the remainder of cluster %016" PRIx64 " is discarded, up to revision %" PRId64
                   ": records that only it has are lost",
                   backups->cluster_id, backups->revision);
    }
}

static int list_held_subjects(struct finish *finish)
{
    int code = EXIT_DONE;
    for (size_t i = 0; code == EXIT_DONE && i < count_ids(&finish->clusters); i++) {
        uint64_t hold_digest = 0;
        code = discard_list_losses(finish->ctx, id_at(&finish->clusters, i), &finish->listed,
                                   &hold_digest);
        /* With the oldest digest, the server rejects the discards if any list lacks a hold. */
        finish->hold_digest = i == 0 ? hold_digest : finish->hold_digest;
    }
    return code;
}

static int list_holders(struct finish *finish)
{
    const Strongroom__V1__ErasureStatusResponse *status =
        command_call(finish->ctx, SR_METHOD_ERASURE_STATUS, REMOTE_READ, NULL);
    /* Its removal adds a former key holder, which the consent must cover. */
    for (size_t i = 0; i < status->n_holders; i++) {
        if (status->holders[i]->delay == SR_ERASURE_DELAY(DROPPED)) {
            return output_failure(
                finish->ctx->command, EXIT_FAILED, "first run `strongroom backup remove-target`",
                "the target %s is no longer in the policy, but is not removed yet",
                status->holders[i]->name);
        }
    }
    for (size_t i = 0; i < status->n_former_holders; i++) {
        const Strongroom__KeyCopy *copy = status->former_holders[i];
        char text[TEXT_BYTES];
        (void)snprintf(text, sizeof(text), "%s %s%s%016" PRIx64, erase_copy_kind(copy), copy->name,
                       copy->name[0] != 0 ? " with the ID " : "", copy->id);
        sr_buf_append(&finish->holders, &copy->id, sizeof(copy->id));
        losses_add_unprinted(&finish->listed, text);
        json_t *object = json_pack("{ss so}", "type", "wipe", "id", sr_json_id(copy->id));
        sr_json_set_text(object, "text", text);
        output_result(object, "  WIPE         you state that %s was wiped%s\n", text,
                      takeover_wipe_warning(copy));
    }
    return EXIT_DONE;
}

static int list_all(struct finish *finish)
{
    struct command_context *ctx = finish->ctx;
    const BackupStatus *status = backup_fetch_status(command_remote(ctx), &ctx->err);
    if (status == NULL) {
        return sr_remote_fail(&ctx->remote, &ctx->err);
    }
    int code = check_all_read(ctx, status);
    if (code != EXIT_DONE) {
        return code;
    }
    list_remainders(finish, status->catalog);
    code = list_held_subjects(finish);
    return code == EXIT_DONE ? list_holders(finish) : code;
}

/* ---- Changing ---- */

/* Returns the IDs of the discards that are pending, as a JSON array. */
static json_t *request_discards(const struct finish *finish)
{
    json_t *pending = json_array();
    for (size_t i = 0; i < count_ids(&finish->clusters); i++) {
        Strongroom__V1__BackupDiscardRequest request = STRONGROOM__V1__BACKUP_DISCARD_REQUEST__INIT;
        request.cluster_id = id_at(&finish->clusters, i);
        request.hold_digest = finish->hold_digest;
        const Strongroom__V1__PolicyChangeResponse *response =
            command_call(finish->ctx, SR_METHOD_BACKUP_DISCARD, REMOTE_CHANGE, &request.base);
        if (response->pending_id != 0) {
            json_array_append_new(pending, json_integer((json_int_t)response->pending_id));
        }
    }
    return pending;
}

static void record_wipes(const struct finish *finish)
{
    for (size_t i = 0; i < count_ids(&finish->holders); i++) {
        Strongroom__V1__RecordWipeRequest request = STRONGROOM__V1__RECORD_WIPE_REQUEST__INIT;
        request.id = id_at(&finish->holders, i);
        request.reason = sr_unconst(option_text(finish->ctx, "--reason", NULL));
        (void)command_call(finish->ctx, SR_METHOD_ERASURE_RECORD_WIPE, REMOTE_CHANGE,
                           &request.base);
    }
}

/* Takes ownership of @pending. */
static void print_result(const struct finish *finish, json_t *pending)
{
    size_t wipes = count_ids(&finish->holders);
    size_t discards = count_ids(&finish->clusters);
    output_result(NULL, "wipes recorded: %zu; discards requested: %zu\n", wipes, discards);
    if (json_array_size(pending) > 0) {
        output_result(NULL, "pending until a second administrator runs "
                            "`strongroom pending confirm");
        for (size_t i = 0; i < json_array_size(pending); i++) {
            output_result(NULL, " %lld", (long long)json_integer_value(json_array_get(pending, i)));
        }
        output_result(NULL, "`\n");
    }
    output_result(json_pack("{ss sI sI so}", "type", "result", "wipes", (json_int_t)wipes,
                            "discards", (json_int_t)discards, "pending_ids", pending),
                  "%s", "");
}

static int run_finish(struct command_context *ctx)
{
    static const struct consent_wording wording = {
        .action = "command",
        .noun = "effects",
        .advice = "If each listed holder is wiped, and you need no listed remainder, add"};
    SR_AUTO(finish_close) struct finish finish = {.ctx = ctx};
    int code = list_all(&finish);
    if (code != EXIT_DONE) {
        return code;
    }
    if (losses_get_consent_as(&finish.listed, &wording, option_text(ctx, "--accept", NULL),
                              &ctx->err) != SR_OK) {
        return output_failure(ctx->command, EXIT_FAILED,
                              "`strongroom takeover status` has a command for each single item",
                              "%s", ctx->err.text);
    }
    /* The wipes come first, so that a reason that the server rejects leaves all unchanged. */
    record_wipes(&finish);
    print_result(&finish, request_discards(&finish));
    return finish.clusters.size > 0 ? witness_await(&ctx->remote) : EXIT_DONE;
}

const struct command takeover_finish_commands[] = {
    COMMAND("takeover finish", "", run_finish, "resolve all that superseded clusters have left",
            "Records that all former key holders were wiped, and requests the discard of all "
            "remainders. It first lists them, and changes nothing without your consent. The "
            "discards wait for a second administrator. An unread "
            "remainder must be merged first.",
            OPTIONS(OPTION("--reason TEXT", "how the holders were wiped, for the audit log",
                           .is_required = true),
                    OPTION("--accept DIGEST",
                           "make the changes that an earlier run has printed with this digest")),
            REMOTE_OPTIONS),
    {0}};
