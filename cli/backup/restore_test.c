/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom backup test`, which restores the newest backup into a scratch directory.
 * It needs a recovery key but no node. The signed result is uploaded next to the backup, where the
 * cluster finds it.
 */
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/hex.h"
#include "cli/backup/source.h"
#include "cli/core/command.h"
#include "cli/util/output.h"
#include "cli/util/progress.h"
#include "storage/backup/restore/restore_test.h"

#define LOG_MS UINT64_C(30000)

struct restore_test {
    struct source source;
    const char *work; /* the parent of the scratch directory */
    bool no_upload;
    /* Progress. */
    const char *phase;
    uint64_t printed_ms;
    struct sr_err err;
};

static atomic_bool interrupted;

/* ---- Progress ---- */

static void on_progress(void *arg, const char *phase, uint64_t done, uint64_t size)
{
    struct restore_test *restore_test = arg;
    uint64_t now_ms = sr_clock_monotonic_ms();
    char amount[64] = "";
    if (size > 0) {
        snprintf(amount, sizeof(amount), ": %.1f of %.1f MiB", (double)done / (1 << 20),
                 (double)size / (1 << 20));
    }
    progress_show("%s%s", phase, amount);
    bool is_new = restore_test->phase == NULL || strcmp(restore_test->phase, phase) != 0;
    if (!isatty(STDERR_FILENO) && (is_new || now_ms - restore_test->printed_ms >= LOG_MS)) {
        restore_test->phase = phase;
        restore_test->printed_ms = now_ms;
        fprintf(stderr, "%s%s\n", phase, amount);
    }
}

static void on_signal(int number)
{
    (void)number;
    atomic_store(&interrupted, true);
}

static void catch_signals(void)
{
    struct sigaction action = {.sa_handler = on_signal, .sa_flags = (int)SA_RESETHAND};
    sigaction(SIGINT, &action, NULL); /* SA_RESETHAND: a second signal exits at once */
    sigaction(SIGTERM, &action, NULL);
}

/* ---- The test ---- */

static void print_result(const struct sr_restore_test_result *result)
{
    const Strongroom__RestoreTestResult *body = &result->body;
    output_result(NULL, "full backup    %" PRIu64 " of cluster %016" PRIx64 ", target %s\n",
                  body->sequence, body->cluster_id, body->target);
    if (result->fingerprint[0] != 0) {
        output_result(json_pack("{ss ss}", "type", "signer", "fingerprint", result->fingerprint),
                      "signed by      %s\n", result->fingerprint);
    }
    if (!body->success) {
        return;
    }
    output_result(json_pack("{ss so sI sI sI}", "type", "restored", "cluster",
                            sr_json_id(body->cluster_id), "sequence", (json_int_t)body->sequence,
                            "revision", (json_int_t)body->revision, "versions",
                            (json_int_t)result->versions),
                  "restored       %" PRIu64 " versions, up to revision %" PRId64 "\n",
                  result->versions, body->revision);
    SR_AUTO_PTR(sr_free) char *hash = sr_alloc(2 * body->state_hash.len + 1);
    output_result(NULL, "state hash     %s",
                  sr_hex(body->state_hash.data, body->state_hash.len, hash));
    output_result(NULL, ", matches the manifest\ndownloaded     %s; the test took %.1f s\n",
                  text_size(body->bytes, (char[TEXT_SIZE_CHARS]){0}),
                  (double)(body->finished_ms - body->started_ms) / 1000);
}

static int upload_result(struct restore_test *restore_test,
                         const struct sr_restore_test_result *result)
{
    if (restore_test->no_upload) {
        return SR_OK;
    }
    SR_TRY_PREFIX(
        sr_restore_test_result_put(result, restore_test->source.targets[0], &restore_test->err),
        &restore_test->err, "upload the result to the target");
    char name[SR_OBJECT_NAME_BYTES_MAX];
    sr_test_result_name(result->body.cluster_id, result->body.sequence, name);
    output_result(NULL, "result         %s\n", name);
    return SR_OK;
}

static int report_outcome(struct restore_test *restore_test,
                          const struct sr_restore_test_result *result)
{
    print_result(result);
    int status = upload_result(restore_test, result);
    (void)fflush(stdout);
    if (!result->body.success) {
        output_failure("strongroom backup test", EXIT_FAILED,
                       "create a new full backup with `strongroom backup create`, and test again",
                       "THE BACKUP CANNOT BE RESTORED: %s", result->reason);
    }
    if (status != SR_OK) {
        output_failure("strongroom backup test", EXIT_FAILED,
                       "get write access to the target, or use --no-upload", "%s",
                       restore_test->err.text);
    }
    return result->body.success && status == SR_OK ? EXIT_DONE : EXIT_FAILED;
}

static int restore_backup(struct restore_test *restore_test, struct sr_restore_test_result **ret)
{
    char host[64] = "";
    (void)gethostname(host, sizeof(host) - 1);
    char tester[sizeof(host) + 32];
    (void)snprintf(tester, sizeof(tester), "strongroom backup test on %s", host);
    char work[PATH_MAX];
    sr_path_join(work, restore_test->work, "strongroom-restore-test-XXXXXX");
    if (mkdtemp(work) == NULL) {
        return sr_err_errno(&restore_test->err, SR_IO, errno, "failed to create a directory in %s",
                            restore_test->work);
    }
    struct sr_restore_test_options options = {
        .target = restore_test->source.targets[0],
        .subjects = restore_test->source.subjects,
        .cluster_id = restore_test->source.cluster_id,
        .current = source_current(&restore_test->source),
        .fingerprint = restore_test->source.signed_by,
        .keys = {.recovery_private = restore_test->source.key},
        .work = work,
        .signing_seed = restore_test->source.key->signing_seed,
        .tester = tester,
        .arg = restore_test,
        .stop = &interrupted,
        .progress = on_progress,
    };
    int status = sr_restore_test(&options, ret, &restore_test->err);
    progress_clear();
    return status;
}

static int run_restore_test(struct command_context *ctx)
{
    struct restore_test test = {.work = option_text(ctx, "--work", "."),
                                .no_upload = option_is_set(ctx, "--no-upload")};
    struct sr_restore_test_result *result = NULL;
    if (source_parse(ctx, &test.source) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    int status = source_open(ctx, &test.source, 1, &test.err);
    int code = status == SR_INVALID ? EXIT_USAGE : EXIT_FAILED;
    if (status == SR_OK) {
        catch_signals();
        status = restore_backup(&test, &result);
    }
    code = status == SR_OK
               ? report_outcome(&test, result)
               : output_failure(ctx->command, code, NULL, "%s%s",
                                atomic_load(&interrupted) ? "interrupted: " : "", test.err.text);
    sr_restore_test_result_close(result);
    source_close(&test.source);
    return code;
}

const struct command restore_test_commands[] = {
    COMMAND(
        "backup test", "", run_restore_test, "test that the newest backup can be restored",
        "Restores the newest full backup and the incremental backups after it into a scratch "
        "directory, and compares the content, revision, and state hash with what the cluster "
        "signed. Signs the result with the recovery key, and uploads it to the target, where the "
        "cluster finds it. Exits with 1 if the backup cannot be restored or cannot be read, and "
        "reports which.",
        OPTIONS(OPTION("--recovery-key FILE",
                       "a private recovery key; further ones are tried for the subject keys",
                       .is_required = true, .max_count = SR_RECOVERY_KEYS_MAX),
                OPTION("--work DIR", "parent of the scratch directory, with space for three times "
                                     "the backup (default: the current directory)"),
                OPTION("--no-upload", "do not upload the result, so that read access is enough"),
                OPTION("--config FILE", "read the target's settings from a node's configuration")),
        SOURCE_OPTIONS),
    {0}};
