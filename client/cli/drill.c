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
#include "client/cli/commands.h"
#include "client/cli/options.h"
#include "client/cli/output.h"
#include "client/cli/source.h"
#include "storage/backup/restore_test.h"

#define TERMINAL_MS UINT64_C(200)
#define LOG_MS      UINT64_C(30000)

enum drill_option {
    OPTION_RECOVERY_KEY = SOURCE_OPTION_END,
    OPTION_CONFIG,
    OPTION_WORK,
    OPTION_NO_PROOF
};

struct drill {
    struct source source;
    const char *recovery_key;
    const char *config_path;
    const char *work; /* the scratch directory is made in this one */
    bool no_proof;
    struct sr_config *config;
    struct sr_recovery_private *key;
    struct sr_target *target;
    /* Progress. */
    const char *doing;
    uint64_t told_ms;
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

static int take_option(struct drill *drill, int option, const char *value)
{
    switch (option) {
    case OPTION_RECOVERY_KEY:
        drill->recovery_key = value;
        return EXIT_DONE;
    case OPTION_CONFIG:
        drill->config_path = value;
        return EXIT_DONE;
    case OPTION_WORK:
        drill->work = value;
        return EXIT_DONE;
    case OPTION_NO_PROOF:
        drill->no_proof = true;
        return EXIT_DONE;
    default:
        return source_parse_option(&drill->source, option, value) == 1 ? EXIT_DONE : EXIT_USAGE;
    }
}

static int parse_options(int argc, char **argv, struct drill *drill)
{
    static const struct option options[] = {
        SOURCE_OPTIONS,
        {"recovery-key", required_argument, NULL, OPTION_RECOVERY_KEY},
        {"config", required_argument, NULL, OPTION_CONFIG},
        {"work", required_argument, NULL, OPTION_WORK},
        {"no-proof", no_argument, NULL, OPTION_NO_PROOF},
        OUTPUT_OPTIONS,
        {"help", no_argument, NULL, 'h'},
        {NULL, 0, NULL, 0}};
    int option = 0;
    while ((option = options_next(argc, argv, options, print_help)) != -1) {
        if (option == '?' || take_option(drill, option, optarg) != EXIT_DONE) {
            return EXIT_USAGE;
        }
    }
    if (drill->recovery_key == NULL || optind < argc) {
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

static void on_progress(void *arg, const char *doing, uint64_t done, uint64_t size)
{
    struct drill *drill = arg;
    bool terminal = isatty(STDERR_FILENO) == 1;
    uint64_t now_ms = sr_clock_monotonic_ns() / 1000000;
    bool is_new = drill->doing == NULL || strcmp(drill->doing, doing) != 0;
    if (!is_new && now_ms - drill->told_ms < (terminal ? TERMINAL_MS : LOG_MS)) {
        return;
    }
    drill->doing = doing;
    drill->told_ms = now_ms;
    fprintf(stderr, "%s%s", terminal ? "\r\033[K" : "", doing);
    if (size > 0) {
        fprintf(stderr, ": %.1f of %.1f MiB", (double)done / (1 << 20), (double)size / (1 << 20));
    }
    fputs(terminal ? "" : "\n", stderr);
}

static void end_progress(const struct drill *drill)
{
    if (drill->doing != NULL && isatty(STDERR_FILENO) == 1) {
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

static void print_result(const struct sr_restore_test_result *tested)
{
    const Strongroom__Proof *said = &tested->said;
    output_result(NULL, "snapshot       %" PRIu64 " of cluster %016" PRIx64 ", target %s\n",
                  said->sequence, said->cluster_id, said->target);
    if (tested->fingerprint[0] != 0) {
        output_result(json_pack("{ss ss}", "type", "signer", "fingerprint", tested->fingerprint),
                      "signed by      %s\n", tested->fingerprint);
    }
    if (!said->good) {
        return;
    }
    output_result(json_pack("{ss so sI sI sI}", "type", "restored", "cluster",
                            text_json_id(said->cluster_id), "snapshot", (json_int_t)said->sequence,
                            "revision", (json_int_t)said->revision, "versions",
                            (json_int_t)tested->versions),
                  "restored       %" PRIu64 " versions, up to revision %" PRId64 "\n",
                  tested->versions, said->revision);
    output_result(NULL, "state hash     ");
    for (size_t i = 0; i < said->state_hash.len; i++) {
        output_result(NULL, "%02x", said->state_hash.data[i]);
    }
    output_result(NULL, ", as was signed\nfetched        %s; all of it took %.1f s\n",
                  text_size(said->bytes, (char[TEXT_SIZE_CHARS]){0}),
                  (double)(said->ended_ms - said->begun_ms) / 1000);
}

static int put_result(struct drill *drill, const struct sr_restore_test_result *tested)
{
    if (drill->no_proof) {
        return SR_OK;
    }
    int status = sr_restore_test_result_put(tested, drill->target, &drill->err);
    if (status != SR_OK) {
        sr_err_prefix(&drill->err, "store the result at the target");
        return status;
    }
    char name[SR_OBJECT_NAME_BYTES_MAX];
    sr_proof_name(tested->said.cluster_id, tested->said.sequence, name);
    output_result(NULL, "result         %s\n", name);
    return SR_OK;
}

static int conclude(struct drill *drill, const struct sr_restore_test_result *tested)
{
    print_result(tested);
    int status = put_result(drill, tested);
    (void)fflush(stdout);
    if (!tested->said.good) {
        output_failure("strongroom drill", EXIT_FAILED,
                       "ship a new snapshot with `strongroom snapshot now`, and drill again",
                       "IT CANNOT BE RESTORED: %s", tested->reason);
    }
    if (status != SR_OK) {
        output_failure("strongroom drill", EXIT_FAILED,
                       "get the right to write there, or say --no-proof", "%s", drill->err.text);
    }
    return tested->said.good && status == SR_OK ? EXIT_DONE : EXIT_FAILED;
}

static int restore_backup(struct drill *drill, struct sr_restore_test_result **ret)
{
    char host[64] = "";
    (void)gethostname(host, sizeof(host) - 1);
    char prover[sizeof(host) + 32];
    (void)snprintf(prover, sizeof(prover), "strongroom drill on %s", host);
    char work[PATH_MAX];
    if (snprintf(work, sizeof(work), "%s/strongroom-drill-XXXXXX", drill->work) >=
            (int)sizeof(work) ||
        mkdtemp(work) == NULL) {
        return sr_err_errno(&drill->err, SR_IO, errno, "cannot make a directory in %s",
                            drill->work);
    }
    struct sr_restore_test_options options = {
        .target = drill->target,
        .subjects = drill->source.subjects,
        .cluster_id = drill->source.cluster_id,
        .fingerprint = drill->source.signed_by,
        .keys = {.recovery_private = drill->key},
        .work = work,
        .signing_seed = drill->key->proof_seed,
        .prover = prover,
        .wall_ms = wall_ms,
        .arg = drill,
        .stop = &interrupted,
        .progress = on_progress,
    };
    int status = sr_restore_test(&options, ret, &drill->err);
    end_progress(drill);
    return status;
}

static int open_inputs(struct drill *drill)
{
    if (drill->config_path != NULL) {
        int status = sr_config_load(drill->config_path, &drill->config, &drill->err);
        if (status != SR_OK) {
            return status;
        }
    }
    int status = sr_recovery_private_read(drill->recovery_key, &drill->key, &drill->err);
    if (status != SR_OK) {
        return status;
    }
    return source_open(&drill->source, drill->config, &drill->target, &drill->err);
}

static int run_drill(struct drill *drill)
{
    struct sr_restore_test_result *tested = NULL;
    int status = open_inputs(drill);
    int code = status == SR_INVALID ? EXIT_USAGE : EXIT_FAILED;
    if (status == SR_OK) {
        catch_signals();
        status = restore_backup(drill, &tested);
    }
    if (status == SR_OK) {
        code = conclude(drill, tested);
    } else {
        output_failure("strongroom drill", code, NULL, "%s%s",
                       atomic_load(&interrupted) ? "interrupted: " : "", drill->err.text);
    }
    sr_restore_test_result_close(tested);
    sr_target_close(drill->target);
    source_close(&drill->source);
    sr_recovery_private_free(drill->key);
    sr_config_free(drill->config);
    return code;
}

int command_drill(int argc, char **argv)
{
    struct drill drill = {.source = {.command = "drill"}, .work = "."};
    int code = parse_options(argc, argv, &drill);
    if (code != EXIT_DONE) {
        return code;
    }
    return run_drill(&drill);
}
