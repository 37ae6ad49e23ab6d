/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom drill: restores the newest backup as a test. It needs a recovery key and no node. It
 * signs the result and puts it beside the backup, where the cluster finds it.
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

#include "base/clock.h"
#include "client/cli/backup/source.h"
#include "client/cli/commands.h"
#include "client/cli/options.h"
#include "client/cli/output.h"
#include "storage/backup/restore/restore_test.h"

#define TERMINAL_MS UINT64_C(200)
#define LOG_MS      UINT64_C(30000)

enum restore_test_option {
    OPTION_RECOVERY_KEY = SOURCE_OPTION_END,
    OPTION_CONFIG,
    OPTION_WORK,
    OPTION_NO_UPLOAD
};

struct restore_test {
    struct source source;
    const char *recovery_key;
    const char *config_path;
    const char *work; /* the scratch directory is made in this one */
    bool no_upload;
    struct sr_config *config;
    struct sr_recovery_private *key;
    struct sr_target *target;
    /* Progress. */
    const char *phase;
    uint64_t printed_ms;
    struct sr_err err;
};

static atomic_bool interrupted;

static void print_help(void)
{
    printf(
        "usage: strongroom drill --from URL --recovery-key FILE [OPTION]...\n"
        "\n"
        "Fetches the newest snapshot and the changes after it, and restores them into a scratch\n"
        "directory. Reads everything back, and compares content, revision and state hash with\n"
        "what the cluster has signed. Signs the result with the recovery key, and puts it\n"
        "beside the snapshot, where the cluster finds it. Exits with 0 if the snapshot can be\n"
        "restored, and with 1 if it cannot, or could not be read. It says which.\n"
        "\n"
        "  --recovery-key FILE      the private half of a recovery key\n"
        "  --work DIR               make the scratch directory in DIR, which needs room for\n"
        "                           three times the snapshot (default: the current directory)\n"
        "  --no-proof               do not put the result beside the snapshot: then the right\n"
        "                           to read there is enough\n"
        "  --config FILE            take settings of the target from a node's configuration\n"
        "%s" OUTPUT_HELP "  -h, --help\n",
        source_help);
}

/* ---- Options ---- */

static int parse_option(struct restore_test *restore_test, int option, const char *value)
{
    switch (option) {
    case OPTION_RECOVERY_KEY:
        restore_test->recovery_key = value;
        return EXIT_DONE;
    case OPTION_CONFIG:
        restore_test->config_path = value;
        return EXIT_DONE;
    case OPTION_WORK:
        restore_test->work = value;
        return EXIT_DONE;
    case OPTION_NO_UPLOAD:
        restore_test->no_upload = true;
        return EXIT_DONE;
    default:
        return source_parse_option(&restore_test->source, option, value) == 1 ? EXIT_DONE
                                                                              : EXIT_USAGE;
    }
}

static int parse_options(int argc, char **argv, struct restore_test *restore_test)
{
    static const struct option options[] = {
        SOURCE_OPTIONS,
        {"recovery-key", required_argument, NULL, OPTION_RECOVERY_KEY},
        {"config", required_argument, NULL, OPTION_CONFIG},
        {"work", required_argument, NULL, OPTION_WORK},
        {"no-proof", no_argument, NULL, OPTION_NO_UPLOAD},
        OUTPUT_OPTIONS,
        {"help", no_argument, NULL, 'h'},
        {NULL, 0, NULL, 0}};
    int option = 0;
    while ((option = options_next(argc, argv, options, print_help)) != -1) {
        if (option == '?' || parse_option(restore_test, option, optarg) != EXIT_DONE) {
            return EXIT_USAGE;
        }
    }
    if (restore_test->recovery_key == NULL || optind < argc) {
        fprintf(stderr, "strongroom drill: needs --recovery-key FILE, and takes only options; "
                        "--help has more\n");
        return EXIT_USAGE;
    }
    return EXIT_DONE;
}

/* ---- Progress ---- */

static uint64_t wall_ms(void *arg)
{
    (void)arg;
    return sr_clock_wall_ms();
}

static void on_progress(void *arg, const char *phase, uint64_t done, uint64_t size)
{
    struct restore_test *restore_test = arg;
    bool terminal = isatty(STDERR_FILENO) == 1;
    uint64_t now_ms = sr_clock_monotonic_ns() / 1000000;
    bool is_new = restore_test->phase == NULL || strcmp(restore_test->phase, phase) != 0;
    if (!is_new && now_ms - restore_test->printed_ms < (terminal ? TERMINAL_MS : LOG_MS)) {
        return;
    }
    restore_test->phase = phase;
    restore_test->printed_ms = now_ms;
    fprintf(stderr, "%s%s", terminal ? "\r\033[K" : "", phase);
    if (size > 0) {
        fprintf(stderr, ": %.1f of %.1f MiB", (double)done / (1 << 20), (double)size / (1 << 20));
    }
    fputs(terminal ? "" : "\n", stderr);
}

static void end_progress(const struct restore_test *restore_test)
{
    if (restore_test->phase != NULL && isatty(STDERR_FILENO) == 1) {
        fputs("\r\033[K", stderr);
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
    sigaction(SIGINT, &action, NULL); /* SA_RESETHAND: a second one ends the process at once */
    sigaction(SIGTERM, &action, NULL);
}

/* ---- The drill ---- */

static void print_result(const struct sr_restore_test_result *result)
{
    const Strongroom__RestoreTestResult *body = &result->body;
    output_result(NULL, "snapshot       %" PRIu64 " of cluster %016" PRIx64 ", target %s\n",
                  body->sequence, body->cluster_id, body->target);
    if (result->fingerprint[0] != 0) {
        output_result(json_pack("{ss ss}", "type", "signer", "fingerprint", result->fingerprint),
                      "signed by      %s\n", result->fingerprint);
    }
    if (!body->success) {
        return;
    }
    output_result(json_pack("{ss so sI sI sI}", "type", "restored", "cluster",
                            text_json_id(body->cluster_id), "snapshot", (json_int_t)body->sequence,
                            "revision", (json_int_t)body->revision, "versions",
                            (json_int_t)result->versions),
                  "restored       %" PRIu64 " versions, up to revision %" PRId64 "\n",
                  result->versions, body->revision);
    output_result(NULL, "state hash     ");
    for (size_t i = 0; i < body->state_hash.len; i++) {
        output_result(NULL, "%02x", body->state_hash.data[i]);
    }
    output_result(NULL, ", as was signed\nfetched        %s; all of it took %.1f s\n",
                  text_size(body->bytes, (char[TEXT_SIZE_CHARS]){0}),
                  (double)(body->finished_ms - body->started_ms) / 1000);
}

static int upload_result(struct restore_test *restore_test,
                         const struct sr_restore_test_result *result)
{
    if (restore_test->no_upload) {
        return SR_OK;
    }
    int status = sr_restore_test_result_put(result, restore_test->target, &restore_test->err);
    if (status != SR_OK) {
        sr_err_prefix(&restore_test->err, "store the result at the target");
        return status;
    }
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
        output_failure("strongroom drill", EXIT_FAILED,
                       "ship a new snapshot with `strongroom snapshot now`, and drill again",
                       "IT CANNOT BE RESTORED: %s", result->reason);
    }
    if (status != SR_OK) {
        output_failure("strongroom drill", EXIT_FAILED,
                       "get the right to write there, or say --no-proof", "%s",
                       restore_test->err.text);
    }
    return result->body.success && status == SR_OK ? EXIT_DONE : EXIT_FAILED;
}

static int restore_backup(struct restore_test *restore_test, struct sr_restore_test_result **ret)
{
    char host[64] = "";
    (void)gethostname(host, sizeof(host) - 1);
    char tester[sizeof(host) + 32];
    (void)snprintf(tester, sizeof(tester), "strongroom drill on %s", host);
    char work[PATH_MAX];
    if (snprintf(work, sizeof(work), "%s/strongroom-drill-XXXXXX", restore_test->work) >=
            (int)sizeof(work) ||
        mkdtemp(work) == NULL) {
        return sr_err_errno(&restore_test->err, SR_IO, errno, "cannot make a directory in %s",
                            restore_test->work);
    }
    struct sr_restore_test_options options = {
        .target = restore_test->target,
        .subjects = restore_test->source.subjects,
        .cluster_id = restore_test->source.cluster_id,
        .fingerprint = restore_test->source.signed_by,
        .keys = {.recovery_private = restore_test->key},
        .work = work,
        .signing_seed = restore_test->key->signing_seed,
        .tester = tester,
        .wall_ms = wall_ms,
        .arg = restore_test,
        .stop = &interrupted,
        .progress = on_progress,
    };
    int status = sr_restore_test(&options, ret, &restore_test->err);
    end_progress(restore_test);
    return status;
}

static int open_inputs(struct restore_test *restore_test)
{
    if (restore_test->config_path != NULL) {
        int status =
            sr_config_load(restore_test->config_path, &restore_test->config, &restore_test->err);
        if (status != SR_OK) {
            return status;
        }
    }
    int status = sr_recovery_private_read(restore_test->recovery_key, &restore_test->key,
                                          &restore_test->err);
    if (status != SR_OK) {
        return status;
    }
    return source_open(&restore_test->source, restore_test->config, &restore_test->target,
                       &restore_test->err);
}

static int run_restore_test(struct restore_test *restore_test)
{
    struct sr_restore_test_result *result = NULL;
    int status = open_inputs(restore_test);
    int code = status == SR_INVALID ? EXIT_USAGE : EXIT_FAILED;
    if (status == SR_OK) {
        catch_signals();
        status = restore_backup(restore_test, &result);
    }
    if (status == SR_OK) {
        code = report_outcome(restore_test, result);
    } else {
        output_failure("strongroom drill", code, NULL, "%s%s",
                       atomic_load(&interrupted) ? "interrupted: " : "", restore_test->err.text);
    }
    sr_restore_test_result_close(result);
    sr_target_close(restore_test->target);
    source_close(&restore_test->source);
    sr_recovery_private_free(restore_test->key);
    sr_config_free(restore_test->config);
    return code;
}

int command_restore_test(int argc, char **argv)
{
    struct restore_test restore_test = {.source = {.command = "drill"}, .work = "."};
    int code = parse_options(argc, argv, &restore_test);
    if (code != EXIT_DONE) {
        return code;
    }
    return run_restore_test(&restore_test);
}
