/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom backup create`, `list`, `status`, `discard`, and `remove-target`. `create`
 * records how many full backups each target has, and then polls until each has one more.
 */
#include "cli/backup/backup.h"

#include <errno.h>
#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/clock.h"
#include "cli/access/witness.h"
#include "cli/backup/discard_losses.h"
#include "cli/core/command.h"
#include "cli/rpc/remote.h"
#include "cli/util/consent.h"
#include "cli/util/progress.h"
#include "cli/util/text.h"
#include "storage/state/backup/backups.h"
#include "storage/state/backup/summary.h"

#define DEFAULT_TIMEOUT_S 3600
#define PAUSE_MS          200

const BackupStatus *backup_fetch_status(struct sr_remote *remote, struct sr_err *err)
{
    Strongroom__V1__BackupStatusRequest request = STRONGROOM__V1__BACKUP_STATUS_REQUEST__INIT;
    const BackupStatus *status = (const BackupStatus *)sr_remote_call(
        remote, SR_METHOD_BACKUP_STATUS, REMOTE_READ, &request.base, NULL, err);
    if (status != NULL && status->catalog == NULL) {
        (void)sr_err_set(err, SR_FORMAT, "%s: the response has no catalog", remote->last_endpoint);
        return NULL;
    }
    return status;
}

/* ---- create ---- */

/* The number of completed full backups at each target when the request was accepted. */
struct expected {
    size_t count;
    char names[SR_BACKUP_TARGETS_MAX][SR_BACKUP_NAME_BYTES_MAX + 1];
    uint64_t completed[SR_BACKUP_TARGETS_MAX];
    int64_t revision; /* the backup must include it; one that started earlier may not */
};

static uint64_t count_completed(const Strongroom__BackupCatalog *catalog, const char *target)
{
    const Strongroom__BackupChain *chain =
        catalog == NULL ? NULL : sr_backup_chain(catalog, target, SR_ARCHIVE_FULL);
    return chain == NULL ? 0 : chain->completed;
}

static void init_expected(const Strongroom__V1__BackupCreateResponse *response,
                          struct expected *expected)
{
    for (size_t i = 0; i < response->n_targets && i < SR_BACKUP_TARGETS_MAX; i++) {
        (void)snprintf(expected->names[i], sizeof(expected->names[i]), "%s", response->targets[i]);
        expected->completed[i] = count_completed(response->catalog, response->targets[i]);
        expected->count++;
    }
    expected->revision = response->header == NULL ? 0 : response->header->revision;
}

/* Returns whether all expected backups are complete. If not, @err describes one that is not. */
static bool is_done(const struct expected *expected, const Strongroom__BackupCatalog *catalog,
                    struct sr_err *err)
{
    for (size_t i = 0; i < expected->count; i++) {
        const char *target = expected->names[i];
        const Strongroom__BackupChain *chain = sr_backup_chain(catalog, target, SR_ARCHIVE_FULL);
        if (count_completed(catalog, target) <= expected->completed[i] ||
            chain->until_revision < expected->revision) {
            const char *failure = chain == NULL ? "" : chain->failure;
            (void)sr_err_set(err, SR_AGAIN, "%s: backup not complete yet%s%s", target,
                             *failure == 0 ? "" : ": ", failure);
            return false;
        }
    }
    return true;
}

/* Prints @reason as a warning, unless it is empty or equals @last_warning. */
static void warn_once(const char *subject, const char *reason, char last_warning[SR_ERR_TEXT_MAX])
{
    if (*reason != 0 && strncmp(reason, last_warning, SR_ERR_TEXT_MAX - 1) != 0) {
        output_warning("%s: the last attempt failed: %s; still waiting", subject, reason);
        (void)snprintf(last_warning, SR_ERR_TEXT_MAX, "%s", reason);
    }
}

static uint64_t wait_deadline_ns(const struct command_context *ctx)
{
    return sr_clock_monotonic_ns() +
           (uint64_t)option_number(ctx, "--wait-timeout", DEFAULT_TIMEOUT_S) * UINT64_C(1000000000);
}

static void print_completed(const struct expected *expected, const BackupStatus *status)
{
    for (size_t i = 0; i < expected->count; i++) {
        const Strongroom__BackupChain *chain =
            sr_backup_chain(status->catalog, expected->names[i], SR_ARCHIVE_FULL);
        output_result(json_pack("{ss sI sI}", "target", expected->names[i], "sequence",
                                (json_int_t)chain->last_sequence, "revision",
                                (json_int_t)chain->until_revision),
                      "%s: full backup %" PRIu64 ", revision %" PRId64 "\n", expected->names[i],
                      chain->last_sequence, chain->until_revision);
        if (*chain->deletion_warning != 0) {
            output_warning("%s: %s", expected->names[i], chain->deletion_warning);
        }
    }
}

/* Sums up the renewals of the claims on the expected backups. A member renews its claim only while
 * it transfers data. Attempts after a failure do not count, because they may all fail. */
static uint64_t count_renewals(const struct expected *expected,
                               const Strongroom__BackupCatalog *catalog)
{
    uint64_t renewals = 0;
    for (size_t i = 0; catalog != NULL && i < expected->count; i++) {
        const char *target = expected->names[i];
        const Strongroom__BackupClaim *claim = sr_backup_claim(catalog, target, SR_ARCHIVE_FULL);
        const Strongroom__BackupChain *chain = sr_backup_chain(catalog, target, SR_ARCHIVE_FULL);
        if (claim != NULL && (chain == NULL || *chain->failure == 0)) {
            renewals += claim->renewals;
        }
    }
    return renewals;
}

static int await_backups(struct command_context *ctx, const struct expected *expected)
{
    struct sr_err *err = &ctx->err;
    uint64_t deadline_ns = wait_deadline_ns(ctx);
    uint64_t last_renewals = 0;
    char last_warning[SR_BACKUP_TARGETS_MAX + 1][SR_ERR_TEXT_MAX] = {
        ""}; /* the last is for the cluster */
    while (sr_clock_monotonic_ns() < deadline_ns) {
        sr_arena_reset(&ctx->remote.arena);
        const BackupStatus *status = backup_fetch_status(&ctx->remote, err);
        if (status != NULL && is_done(expected, status->catalog, err)) {
            print_completed(expected, status);
            return EXIT_DONE;
        }
        /* The default timeout must not limit the size of a store. */
        uint64_t renewals = status != NULL ? count_renewals(expected, status->catalog) : 0;
        if (renewals > last_renewals && !option_is_set(ctx, "--wait-timeout")) {
            deadline_ns = wait_deadline_ns(ctx);
        }
        last_renewals = status != NULL ? renewals : last_renewals;
        warn_once("status request", status == NULL ? err->text : "",
                  last_warning[SR_BACKUP_TARGETS_MAX]);
        for (size_t i = 0; status != NULL && i < expected->count; i++) {
            const Strongroom__BackupChain *chain =
                sr_backup_chain(status->catalog, expected->names[i], SR_ARCHIVE_FULL);
            warn_once(expected->names[i], chain == NULL ? "" : chain->failure, last_warning[i]);
        }
        progress_show("%s", err->text);
        (void)sr_clock_sleep(PAUSE_MS, NULL);
    }
    return sr_remote_fail(&ctx->remote, err);
}

static int create_backup(struct command_context *ctx)
{
    Strongroom__V1__BackupCreateRequest request = STRONGROOM__V1__BACKUP_CREATE_REQUEST__INIT;
    const Strongroom__V1__BackupCreateResponse *response =
        command_call(ctx, SR_METHOD_BACKUP_CREATE, REMOTE_ANY_CAPABLE, &request.base);
    bool no_wait = option_is_set(ctx, "--no-wait");
    struct expected expected = {0};
    init_expected(response, &expected);
    for (size_t i = 0; no_wait && i < expected.count; i++) {
        output_result(json_pack("{ss ss}", "done", "requested", "target", expected.names[i]),
                      "%s: full backup requested\n", expected.names[i]);
    }
    return no_wait ? EXIT_DONE : await_backups(ctx, &expected);
}

/* ---- discard ---- */

static int discard_remainder(struct command_context *ctx)
{
    int64_t id = 0;
    if (!text_to_id(ctx->args[0], &id) || id == 0) {
        return command_usage(ctx, "%s: must be up to 16 hexadecimal digits", ctx->args[0]);
    }
    Strongroom__V1__BackupDiscardRequest request = STRONGROOM__V1__BACKUP_DISCARD_REQUEST__INIT;
    request.cluster_id = (uint64_t)id;
    int code = discard_get_consent(ctx, request.cluster_id, &request.hold_digest);
    if (code != EXIT_DONE) {
        return code;
    }
    const Strongroom__V1__PolicyChangeResponse *response =
        command_call(ctx, SR_METHOD_BACKUP_DISCARD, REMOTE_CHANGE, &request.base);
    json_t *result = json_pack("{sI}", "pending_id", (json_int_t)response->pending_id);
    if (response->pending_id == 0) {
        output_result(result,
                      "discarded; `strongroom backup status` shows when its keys are gone\n");
    } else {
        output_result(result,
                      "pending until a second administrator runs "
                      "`strongroom pending confirm %" PRIu64 "`\n",
                      response->pending_id);
    }
    return witness_await(&ctx->remote);
}

/* ---- list, status, remove-target ---- */

static int list_backups(struct command_context *ctx)
{
    const BackupStatus *status = backup_fetch_status(command_remote(ctx), &ctx->err);
    if (status == NULL) {
        return sr_remote_fail(&ctx->remote, &ctx->err);
    }
    (output_is_json() ? backup_print_list_json : backup_print_list)(status, ctx->args[0]);
    return EXIT_DONE;
}

static int show_status(struct command_context *ctx)
{
    const BackupStatus *status = backup_fetch_status(command_remote(ctx), &ctx->err);
    if (status == NULL) {
        return sr_remote_fail(&ctx->remote, &ctx->err);
    }
    if (output_is_json()) {
        output_object(sr_backup_status_json(status, SR_AUDIENCE_CLIENT));
    } else {
        backup_print_status(status);
    }
    return EXIT_DONE;
}

static int remove_target(struct command_context *ctx)
{
    Strongroom__V1__BackupRemoveTargetRequest request =
        STRONGROOM__V1__BACKUP_REMOVE_TARGET_REQUEST__INIT;
    request.target = ctx->args[0];
    command_call(ctx, SR_METHOD_BACKUP_REMOVE_TARGET, REMOTE_CHANGE, &request.base);
    output_result(json_pack("{ss ss}", "done", "removed", "name", request.target), "%s: removed\n",
                  request.target);
    return EXIT_DONE;
}

const struct command backup_commands[] = {
    GROUP("backup", "create, list, verify, and test backups",
          "To restore one, use `strongroom takeover restore`."),
    COMMAND(
        "backup create", "", create_backup, "create a full backup now",
        "Makes the first node that has backup targets upload a full backup to each of them, "
        "regardless of the schedule, and waits until all are complete.",
        OPTIONS(OPTION("--no-wait", "do not wait for the backups"),
                WAIT_TIMEOUT_OPTION("exit with 1 after this time (default: 1h without progress)")),
        REMOTE_OPTIONS),
    COMMAND("backup list", "[TARGET]", list_backups,
            "list the full backups and their restore test results", "", REMOTE_OPTIONS),
    COMMAND("backup status", "", show_status,
            "print the last backup, lag, and errors of each target", "", REMOTE_OPTIONS),
    COMMAND("takeover discard", "CLUSTER", discard_remainder,
            "give up the remainder of a superseded cluster",
            "Gives up the records and the changes of access that only the backups of CLUSTER have, "
            "as `strongroom backup status` lists them now. After erasure.grace_period, or when a "
            "second administrator confirms, its subject keys are deleted, so that erasures can "
            "complete. Subjects that this cluster lacks then become unreadable. Its backups expire "
            "like this cluster's own.\n"
            "First run `strongroom takeover merge`, and copy the records that you need from a "
            "rehearsal. If there are legal holds, or the remainder is unread, the command needs "
            "your consent. A new hold cancels the pending action.",
            OPTIONS(ACCEPT_OPTION), REMOTE_OPTIONS),
    COMMAND("backup remove-target", "TARGET", remove_target, "remove a target from the catalog",
            "Removes a target from the catalog, which holds at most 8. Remove it from all "
            "configurations first. Its backups are not deleted.",
            REMOTE_OPTIONS),
    {0}};
