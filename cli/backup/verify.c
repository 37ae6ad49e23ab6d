/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom backup verify`, which compares all backups at a target with their signed
 * manifests, without storing them. With a recovery key, it also decrypts them and checks each
 * record.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/rfc3339.h"
#include "cli/backup/restore_print.h"
#include "cli/backup/source.h"
#include "cli/core/command.h"
#include "cli/util/output.h"
#include "cli/util/progress.h"
#include "storage/backup/verify/verify.h"

#define MIB      (1024.0 * 1024.0)
#define PARALLEL 4

struct arguments {
    struct source source;
    int64_t min_revision;
    bool lacks_segments;
    bool lacks_only_keys;
    bool has_other_signer; /* --signed-by has signed none of the cluster's full backups */

    /* Progress. */
    size_t archives;
    uint64_t bytes;
};

/* ---- Output ---- */

static void on_archive(void *arg, const struct sr_manifest *manifest, const char *error)
{
    struct arguments *arguments = arg;
    const Strongroom__Manifest *body = manifest->body;
    char when[SR_RFC3339_CHARS];
    if (error != NULL) {
        output_result(
            json_pack("{ss ss ss}", "type", "fault", "object", body->object, "fault", error),
            "BAD  %s: %s\n", body->object, error);
    } else if (body->kind == SR_ARCHIVE_FULL) {
        output_result(NULL, "good full backup %" PRIu64 ": revision %" PRId64 " of %s, %.1f MiB\n",
                      body->sequence, body->until_revision,
                      sr_rfc3339_text(sr_plan_time(manifest), when), (double)body->size / MIB);
    }
    fflush(stdout);
    arguments->archives++;
    arguments->bytes += body->size;
    progress_show("%zu archives, %.1f MiB", arguments->archives, (double)arguments->bytes / MIB);
}

static void print_result(const struct arguments *arguments, const struct sr_verified *verified)
{
    restore_print_plan(verified->plan);
    if (verified->plan->fingerprint[0] != 0) {
        output_result(
            json_pack("{ss ss}", "type", "signer", "fingerprint", verified->plan->fingerprint),
            "signed by    %s\n", verified->plan->fingerprint);
    }
    output_result(json_pack("{ss sI sI sI sI sI sI}", "type", "verified", "full",
                            (json_int_t)verified->full_backups, "incremental",
                            (json_int_t)verified->incrementals, "bytes",
                            (json_int_t)verified->bytes, "versions", (json_int_t)verified->versions,
                            "not_decrypted", (json_int_t)verified->undecryptable, "faults",
                            (json_int_t)verified->faults),
                  "good         %" PRIu64 " full and %" PRIu64 " incremental backups: %.1f MiB",
                  verified->full_backups, verified->incrementals, (double)verified->bytes / MIB);
    if (arguments->source.key != NULL) {
        output_result(NULL, ", %" PRIu64 " versions", verified->versions);
    }
    output_result(NULL, "\n");
    if (arguments->source.key == NULL) {
        output_result(
            NULL, "             by checksum only; without a recovery key, nothing was decrypted\n");
    } else if (verified->undecryptable > 0) {
        output_result(NULL,
                      "             %" PRIu64
                      " of them by checksum only: this key does not decrypt them\n",
                      verified->undecryptable);
    }
    if (verified->deleted > 0) {
        output_result(
            json_pack("{ss sI}", "type", "deleted", "backups", (json_int_t)verified->deleted),
            "skipped      %" PRIu64 " pruned or deleted; these backups cannot be restored\n",
            verified->deleted);
    }
    if (verified->segments + verified->audit_missing > 0) {
        output_result(json_pack("{ss sI sI}", "type", "audit", "segments",
                                (json_int_t)verified->segments, "missing_entries",
                                (json_int_t)verified->audit_missing),
                      "audit log    %" PRIu64 " good segments, by checksum; %" PRIu64
                      " entries are missing\n",
                      verified->segments, verified->audit_missing);
    }
}

/* ---- Verification ---- */

static int verify_backups(struct arguments *arguments, struct sr_err *err)
{
    struct sr_verify options = {.targets = {arguments->source.targets, arguments->source.count},
                                .options = {.revision_min = arguments->min_revision},
                                .key = arguments->source.key,
                                .subjects = arguments->source.subjects,
                                .each = on_archive,
                                .arg = arguments};
    struct sr_verified verified;
    source_set_plan_options(&arguments->source, &options.options);
    int status = sr_verify_all(&options, &verified, err);
    progress_clear();
    print_result(arguments, &verified);
    arguments->lacks_segments = verified.audit_missing > 0;
    arguments->lacks_only_keys = verified.lacks_keys && verified.faults == 1;
    arguments->has_other_signer = arguments->source.signed_by != NULL &&
                                  verified.plan->fingerprint[0] == '\0' &&
                                  verified.plan->foreign > 0;
    if (status == SR_INVALID && verified.plan->cluster_count > 1) {
        sr_err_prefix(err, "--cluster ID is required");
    } else if (status == SR_OK && verified.faults > 0) {
        status = sr_err_set(err, SR_CORRUPT, "VERIFICATION FAILED: %" PRIu64 " %s", verified.faults,
                            verified.faults == 1 ? "fault" : "faults");
    }
    sr_plan_free(verified.plan);
    return status;
}

/* Returns the remedy for a failure with @status, or NULL. */
static const char *hint_for(const struct arguments *arguments, int status)
{
    /* The backups may be intact, and a new one would not replace those of an earlier cluster. */
    if (arguments->has_other_signer) {
        return "pass the last fingerprint that you recorded for this cluster as --signed-by: one "
               "from after a takeover does not cover it. If you did, find out who wrote these "
               "backups";
    }
    if (arguments->lacks_segments) {
        return "copy audit/ from another target: see docs/operations/audit.md";
    }
    if (arguments->lacks_only_keys) {
        return "if the subject keys have a location of their own, name it with a second --from; "
               "otherwise check `strongroom backup status`";
    }
    return status == SR_CORRUPT ? "create a new full backup with `strongroom backup create`" : NULL;
}

static int run_verify(struct command_context *ctx)
{
    struct arguments arguments = {.min_revision = option_number(ctx, "--known", 0)};
    if (source_parse(ctx, &arguments.source) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    int status = source_open(ctx, &arguments.source,
                             (size_t)option_number(ctx, "--parallel", PARALLEL), &ctx->err);
    int code = EXIT_DONE;
    if (status != SR_OK || verify_backups(&arguments, &ctx->err) != SR_OK) {
        code = output_failure(ctx->command, status == SR_INVALID ? EXIT_USAGE : EXIT_FAILED,
                              hint_for(&arguments, ctx->err.status), "%s", ctx->err.text);
    }
    source_close(&arguments.source);
    return code;
}

const struct command verify_commands[] = {
    COMMAND(
        "backup verify", "", run_verify, "verify all backups at a target against their manifests",
        "Reads all full and incremental backups at a target, and compares them with the manifests "
        "that the cluster signed. Also reads the audit segments that these require. Stores nothing "
        "on disk. Exits with 1 if a backup is invalid or "
        "cannot be read, and reports which. Unlike `backup test`, it covers all backups but "
        "restores none.",
        OPTIONS(OPTION("--recovery-key FILE",
                       "also decrypt the archives with this private recovery key, and check each "
                       "record; further ones are tried for the subject keys",
                       .max_count = SR_RECOVERY_KEYS_MAX),
                OPTION("--known REVISION", "fail if the backups do not reach this revision",
                       .min = 1, .max = INT64_MAX - 1),
                OPTION("--config FILE", "read the target's settings from a node's configuration"),
                OPTION("--parallel N",
                       "read N archives at a time, with 24 MiB of memory each (default: 4)",
                       .min = 1, .max = SOURCE_PARALLEL_MAX)),
        SOURCE_OPTIONS),
    {0}};
