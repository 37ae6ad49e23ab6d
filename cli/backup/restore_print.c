/* SPDX-License-Identifier: Apache-2.0
 *
 * Prints the restore plan on standard output, where it can be saved, and progress on standard
 * error.
 */
#include "cli/backup/restore_print.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/duration.h"
#include "base/rfc3339.h"
#include "cli/util/output.h"
#include "cli/util/progress.h"

#define SECOND_NS        UINT64_C(1000000000)
#define LINE_INTERVAL_NS (10 * SECOND_NS)
#define MIB              (1024.0 * 1024.0)

/* ---- The plan ---- */

static void print_clusters(const struct sr_plan *plan)
{
    for (size_t i = 0; i < plan->cluster_count; i++) {
        const struct sr_plan_cluster *cluster = &plan->clusters[i];
        output_result(json_pack("{ss so sI}", "type", "cluster", "cluster", sr_json_id(cluster->id),
                                "revision", (json_int_t)cluster->newest_revision),
                      "cluster %016" PRIx64
                      ": %zu full and %s%zu incremental backups, up to revision %" PRId64 "\n",
                      cluster->id, cluster->full_backups,
                      cluster->listed_from != 0 ? "at least " : "", cluster->incrementals,
                      cluster->newest_revision);
    }
}

static void print_full_backups(const struct sr_plan *plan)
{
    char when[SR_RFC3339_CHARS];
    for (size_t i = 0; i < plan->full_count; i++) {
        const Strongroom__Manifest *manifest = plan->full[i]->body;
        output_result(NULL, "  %c full backup %" PRIu64 ": revision %" PRId64 " of %s, %.1f MiB\n",
                      plan->full[i] == sr_plan_base(plan) ? '*' : ' ', manifest->sequence,
                      manifest->until_revision, sr_rfc3339_text(sr_plan_time(plan->full[i]), when),
                      (double)manifest->size / MIB);
    }
}

static void print_steps(const struct sr_plan *plan)
{
    char when[SR_RFC3339_CHARS];
    const Strongroom__Manifest *base = sr_plan_base(plan)->body;
    for (size_t i = 0; plan->newest != NULL && i < plan->newest->body->n_members; i++) {
        output_result(NULL, "%s%s%s", i == 0 ? "members      " : ", ",
                      plan->newest->body->members[i]->name,
                      i + 1 == plan->newest->body->n_members ? "\n" : "");
    }
    output_result(NULL, "reaches      revision %" PRId64 " of %s\n", plan->newest_revision,
                  sr_rfc3339_text(plan->newest_ms, when));
    output_result(json_pack("{ss sI sI sI}", "type", "plan", "sequence", (json_int_t)base->sequence,
                            "revision", (json_int_t)plan->revision, "bytes",
                            (json_int_t)plan->bytes),
                  "restores     full backup %" PRIu64 ", then %zu incremental backups: %.1f MiB\n",
                  base->sequence, plan->step_count - 1, (double)plan->bytes / MIB);
    if (plan->until_ms != 0) {
        output_result(NULL, "up to        the state at %s, revision %" PRId64 " at most\n",
                      sr_rfc3339_text(plan->until_ms, when), plan->revision);
    } else {
        output_result(NULL, "up to        revision %" PRId64 "\n", plan->revision);
    }
}

void restore_print_plan(const struct sr_plan *plan)
{
    print_clusters(plan);
    if (sr_plan_identity(plan) != NULL) {
        output_result(NULL, "name         %s\n", sr_plan_identity(plan)->body->cluster_name);
        output_result(json_pack("{ss ss}", "type", "signer", "fingerprint", plan->fingerprint),
                      "signed by    %s\n", plan->fingerprint);
        print_full_backups(plan);
    }
    if (plan->step_count > 0) {
        print_steps(plan);
    }
    for (size_t i = 0; i < plan->warning_count; i++) {
        output_result(json_pack("{ss ss}", "type", "note", "note", plan->warnings[i]), "note: %s\n",
                      plan->warnings[i]);
    }
    if (plan->warnings_dropped > 0) {
        output_result(NULL, "note: and %zu more\n", plan->warnings_dropped);
    }
    fflush(stdout);
}

/* ---- Progress ---- */

void restore_progress_begin(struct restore_progress *progress, const struct sr_plan *plan)
{
    struct restore_work work = {.bytes = plan->bytes,
                                .has_subjects = sr_plan_last(plan)->body->subject_keys[0] != '\0',
                                .has_indexes = progress->has_indexes};
    for (size_t i = 0; i < plan->step_count; i++) {
        work.versions += plan->steps[i]->body->versions;
    }
    *progress = (struct restore_progress){.plan = plan,
                                          .has_indexes = work.has_indexes,
                                          .terminal = isatty(STDERR_FILENO) == 1,
                                          .estimate = restore_estimate_of(work)};
}

/* Rounds up to a unit that does not suggest more precision than the estimate has. */
static const char *remaining_text(double seconds, char out[SR_DURATION_CHARS])
{
    uint64_t unit_s = seconds < 60 ? 1 : seconds < 600 ? 10 : 60;
    return sr_duration_text(((uint64_t)seconds / unit_s + 1) * unit_s * 1000, out);
}

void restore_progress_phase(void *arg, enum sr_staging_phase phase, double fraction)
{
    struct restore_progress *progress = arg;
    uint64_t now_ns = sr_clock_monotonic_ns();
    bool begins = phase != progress->estimate.phase;
    double remaining_s =
        restore_estimate_update(&progress->estimate, phase, fraction, (double)now_ns / 1e9);
    char remaining[SR_DURATION_CHARS];
    char text[128];
    snprintf(text, sizeof(text), "%s: %d%%, about %s left in total", sr_staging_phase_name(phase),
             (int)(100 * fraction), remaining_text(remaining_s, remaining));
    progress_show("%s", text);
    if (!progress->terminal && (begins || now_ns - progress->printed_ns >= LINE_INTERVAL_NS)) {
        progress->printed_ns = now_ns;
        fprintf(stderr, "strongroom takeover restore: %s\n", text);
    }
}

void restore_progress_fetch(void *arg, size_t completed, uint64_t bytes)
{
    struct restore_progress *progress = arg;
    (void)completed; /* archives differ too much in size for their number to show progress */
    restore_progress_phase(progress, SR_STAGING_DOWNLOAD,
                           sr_staging_fraction(bytes, progress->plan->bytes));
}

void restore_progress_stage(void *arg, size_t number, uint64_t bytes)
{
    struct restore_progress *progress = arg;
    for (; progress->step < number; progress->step++) {
        progress->previous_bytes += progress->plan->steps[progress->step]->body->size;
    }
    restore_progress_phase(
        progress, SR_STAGING_RECORDS,
        sr_staging_fraction(progress->previous_bytes + bytes, progress->plan->bytes));
}
