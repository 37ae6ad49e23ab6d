/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom takeover rehearsal-report`, which prints the recovery time and the
 * recovery point that a rehearsal has stored in its state.
 */
#include <inttypes.h>
#include <stdio.h>

#include "base/clock.h"
#include "base/rfc3339.h"
#include "cli/backup/backup.h"
#include "cli/core/command.h"
#include "cli/util/progress.h"
#include "cli/util/text.h"

#define DEFAULT_TIMEOUT_S 60
#define PAUSE_MS          100

static void add_time(json_t *report, const char *key, const char *label, uint64_t time_ms)
{
    char when[SR_RFC3339_CHARS];
    output_result(NULL, "%-14s%s\n", label, sr_rfc3339_text(time_ms, when));
    json_object_set_new(report, key, time_ms != 0 ? json_string(when) : json_null());
}

static void add_duration(json_t *report, const char *key, const char *label, uint64_t from_ms,
                         uint64_t until_ms)
{
    uint64_t ms = until_ms > from_ms ? until_ms - from_ms : 0;
    if (from_ms == 0) {
        output_result(NULL, "%-14snot measured\n", label);
    } else {
        output_result(NULL, "%-14s%.1f s\n", label, (double)ms / 1000);
    }
    json_object_set_new(report, key, from_ms != 0 ? json_integer((json_int_t)ms) : json_null());
}

static void print_report(const BackupStatus *status, uint64_t disaster_ms)
{
    const Strongroom__Rehearsal *rehearsal = status->rehearsal;
    const char *kind = rehearsal->is_promotion ? "promotion" : "restore";
    json_t *report = json_pack(
        "{ss so so so}", "rehearsal", kind, "cluster", sr_json_id(status->header->cluster_id),
        "source", sr_json_id(rehearsal->from_cluster_id), "revision",
        rehearsal->revision != 0 ? json_integer(rehearsal->revision) : json_null());
    /* Production continues after a simulated disaster, and so do its backups. */
    bool was_cut_off = rehearsal->is_promotion && rehearsal->revision_time_ms <= disaster_ms;
    output_result(NULL,
                  "rehearsal     %s, as cluster %016" PRIx64 "\n"
                  "source        cluster %016" PRIx64 "\n",
                  kind, status->header->cluster_id, rehearsal->from_cluster_id);
    if (rehearsal->revision != 0) {
        output_result(NULL, "revision      %" PRId64 "\n", rehearsal->revision);
    }
    add_time(report, "last_write", "last write", rehearsal->revision_time_ms);
    add_time(report, "disaster", "disaster", disaster_ms);
    add_time(report, "started", "started", rehearsal->started_ms);
    add_time(report, "serving", "serving", rehearsal->serving_ms);
    add_duration(report, "rto_ms", "RTO", disaster_ms, rehearsal->serving_ms);
    add_duration(report, "rpo_ms", "RPO", rehearsal->revision_time_ms,
                 was_cut_off ? disaster_ms : rehearsal->started_ms);
    output_result(report, "%s", "");
}

/* Waits while the node starts, or the rehearsal has no leader. NULL: ctx->err has the reason. */
static const BackupStatus *await_serving(struct command_context *ctx)
{
    uint64_t timeout_s = (uint64_t)option_number(ctx, "--wait-timeout", DEFAULT_TIMEOUT_S);
    uint64_t deadline_ns = sr_clock_monotonic_ns() + timeout_s * UINT64_C(1000000000);
    struct sr_remote *remote = command_remote(ctx);
    do {
        sr_arena_reset(&remote->arena);
        const BackupStatus *status = backup_fetch_status(remote, &ctx->err);
        if (status != NULL && (status->rehearsal == NULL || status->rehearsal->serving_ms != 0)) {
            return status;
        }
        if (status != NULL) {
            (void)sr_err_set(&ctx->err, SR_AGAIN, "the rehearsal does not serve yet");
        }
        progress_show("%s", ctx->err.text);
    } while (sr_clock_monotonic_ns() < deadline_ns && sr_clock_sleep(PAUSE_MS, NULL));
    return NULL;
}

static int report_rehearsal(struct command_context *ctx)
{
    const char *disaster = option_text(ctx, "--disaster-at", NULL);
    uint64_t disaster_ms = 0;
    if (disaster != NULL && !sr_rfc3339_parse(disaster, &disaster_ms)) {
        return command_usage(ctx, "--disaster-at: must be a time such as 2026-11-23T04:05:06Z");
    }
    const BackupStatus *status = await_serving(ctx);
    if (status == NULL) {
        return sr_remote_fail(&ctx->remote, &ctx->err);
    }
    if (status->rehearsal == NULL || status->header == NULL) {
        return output_failure(ctx->command, EXIT_FAILED, "check the endpoints",
                              "this cluster is not a rehearsal");
    }
    if (disaster_ms > status->rehearsal->started_ms) {
        return command_usage(ctx, "--disaster-at: must not be after the start of the rehearsal");
    }
    print_report(status, disaster_ms != 0 ? disaster_ms : status->rehearsal->started_ms);
    return EXIT_DONE;
}

const struct command rehearsal_commands[] = {
    COMMAND(
        "takeover rehearsal-report", "", report_rehearsal,
        "print the measured RTO and RPO of a rehearsal",
        "Waits until a cluster that was restored or promoted with --rehearsal serves. The RTO is "
        "the time from the disaster until it could commit a write. The RPO is the time from the "
        "last write that it recovered until the start of a restore, or until the disaster before a "
        "promotion.",
        OPTIONS(OPTION("--disaster-at TIME", "when the simulated disaster happened (default: "
                                             "the start of the restore or the promotion)"),
                WAIT_TIMEOUT_OPTION("exit with 1 after this time (default: 1m)")),
        REMOTE_OPTIONS),
    {0}};
