/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom verify: reads all backups at a target, and compares them with what the cluster has
 * signed. It stores nothing. With a recovery key it also opens the archives and checks each record.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/rfc3339.h"
#include "client/cli/backup/restore_print.h"
#include "client/cli/backup/source.h"
#include "client/cli/commands.h"
#include "client/cli/options.h"
#include "client/cli/output.h"
#include "storage/backup/verify/verify.h"

#define MIB          (1024.0 * 1024.0)
#define PARALLEL     4
#define PARALLEL_MAX 32

enum { OPTION_RECOVERY_KEY = SOURCE_OPTION_END, OPTION_CONFIG, OPTION_KNOWN, OPTION_PARALLEL };

struct arguments {
    struct source source;
    const char *key_path;
    const char *config_path;
    int64_t min_revision;
    int64_t parallel;
    struct sr_config *config;
    struct sr_recovery_private *key;
    struct sr_target *targets[PARALLEL_MAX]; /* the same one, opened several times */
    /* Progress. */
    bool terminal;
    size_t archives;
    uint64_t bytes;
};

static void print_help(void)
{
    puts("usage: strongroom verify --from URL [--recovery-key FILE] [OPTION]...\n"
         "\n"
         "Reads all snapshots and changes that a cluster has shipped to one place, and compares\n"
         "them with what the cluster has signed. With a recovery key it also decrypts them, and\n"
         "checks each record. Stores nothing, and needs no disk space. Exits with 0 if\n"
         "everything is good, and with 1 if something is not, or could not be read. It says\n"
         "which.\n"
         "\n"
         "`strongroom drill` restores only the newest snapshot; this command reads all of them.\n"
         "\n"
         "  --recovery-key FILE      the private half of a recovery key. Without it, only the\n"
         "                           bytes of the archives are compared with the manifests\n"
         "  --known REVISION         it is an error if the backups end before this revision,\n"
         "                           which is known to have been shipped\n"
         "  --config FILE            take settings of the target from a node's configuration\n"
         "  --parallel N             read N archives at a time, 1 to 32 (default 4). Each takes\n"
         "                           24 MiB of memory");
    fputs(source_help, stdout);
    puts(OUTPUT_HELP "  -h, --help");
}

/* ---- The command line ---- */

static bool parse_number(const char *name, const char *value, int64_t max, int64_t *ret)
{
    char *end = NULL;
    long long number = strtoll(value, &end, 10); /* LLONG_MAX if it is too large */
    if (*value < '0' || *value > '9' || *end != '\0' || number < 1 || number > max) {
        fprintf(stderr, "strongroom verify: --%s %s: this must be a number from 1 to %" PRId64 "\n",
                name, value, max);
        return false;
    }
    *ret = number;
    return true;
}

static int parse_option(struct arguments *arguments, int option, const char *value)
{
    switch (option) {
    case OPTION_RECOVERY_KEY:
        arguments->key_path = value;
        return EXIT_DONE;
    case OPTION_CONFIG:
        arguments->config_path = value;
        return EXIT_DONE;
    case OPTION_KNOWN:
        return parse_number("known", value, INT64_MAX - 1, &arguments->min_revision) ? EXIT_DONE
                                                                                     : EXIT_USAGE;
    case OPTION_PARALLEL:
        return parse_number("parallel", value, PARALLEL_MAX, &arguments->parallel) ? EXIT_DONE
                                                                                   : EXIT_USAGE;
    default:
        return source_parse_option(&arguments->source, option, value) == 1 ? EXIT_DONE : EXIT_USAGE;
    }
}

static int parse_options(int argc, char **argv, struct arguments *arguments)
{
    static const struct option options[] = {
        SOURCE_OPTIONS,
        {"recovery-key", required_argument, NULL, OPTION_RECOVERY_KEY},
        {"config", required_argument, NULL, OPTION_CONFIG},
        {"known", required_argument, NULL, OPTION_KNOWN},
        {"parallel", required_argument, NULL, OPTION_PARALLEL},
        OUTPUT_OPTIONS,
        {"help", no_argument, NULL, 'h'},
        {NULL, 0, NULL, 0}};
    int option = 0;
    while ((option = options_next(argc, argv, options, print_help)) != -1) {
        if (option == '?' || parse_option(arguments, option, optarg) != EXIT_DONE) {
            return EXIT_USAGE;
        }
    }
    if (optind < argc) {
        fprintf(stderr, "strongroom verify: takes only options; --help lists them\n");
        return EXIT_USAGE;
    }
    return EXIT_DONE;
}

/* ---- Output ---- */

static void clear_line(const struct arguments *arguments)
{
    fputs(arguments->terminal ? "\r\033[K" : "", stderr);
}

static void on_archive(void *arg, const struct sr_manifest *manifest, const char *error)
{
    struct arguments *arguments = arg;
    const Strongroom__Manifest *body = manifest->body;
    char when[SR_RFC3339_CHARS];
    clear_line(arguments);
    if (error != NULL) {
        output_result(
            json_pack("{ss ss ss}", "type", "fault", "object", body->object, "fault", error),
            "BAD  %s: %s\n", body->object, error);
    } else if (body->kind == SR_ARCHIVE_FULL) {
        output_result(NULL, "good snapshot %" PRIu64 ": revision %" PRId64 " of %s, %.1f MiB\n",
                      body->sequence, body->until_revision,
                      sr_rfc3339_text(sr_plan_time(manifest), when), (double)body->size / MIB);
    }
    fflush(stdout);
    arguments->archives++;
    arguments->bytes += body->size;
    if (arguments->terminal) {
        fprintf(stderr, "%zu archives, %.1f MiB", arguments->archives,
                (double)arguments->bytes / MIB);
    }
}

static void print_result(const struct arguments *arguments, const struct sr_verified *verified)
{
    restore_print_plan(verified->plan);
    if (verified->plan->fingerprint[0] != 0) {
        output_result(
            json_pack("{ss ss}", "type", "signer", "fingerprint", verified->plan->fingerprint),
            "signed by    %s\n", verified->plan->fingerprint);
    }
    output_result(json_pack("{ss sI sI sI sI sI sI}", "type", "verified", "snapshots",
                            (json_int_t)verified->full_backups, "changes",
                            (json_int_t)verified->incrementals, "bytes",
                            (json_int_t)verified->bytes, "versions", (json_int_t)verified->versions,
                            "not_opened", (json_int_t)verified->undecryptable, "faults",
                            (json_int_t)verified->faults),
                  "good         %" PRIu64 " snapshots, changes in %" PRIu64 " pieces: %.1f MiB",
                  verified->full_backups, verified->incrementals, (double)verified->bytes / MIB);
    if (arguments->key != NULL) {
        output_result(NULL, ", %" PRIu64 " versions", verified->versions);
    }
    output_result(NULL, "\n");
    if (arguments->key == NULL) {
        output_result(
            NULL, "             by their bytes; without a recovery key nothing was looked into\n");
    } else if (verified->undecryptable > 0) {
        output_result(NULL,
                      "             %" PRIu64
                      " of them by their bytes alone: this key does not open "
                      "them\n",
                      verified->undecryptable);
    }
}

/* ---- The work ---- */

static int open_inputs(struct arguments *arguments, struct sr_err *err)
{
    int status = arguments->config_path == NULL
                     ? SR_OK
                     : sr_config_load(arguments->config_path, &arguments->config, err);
    if (status == SR_OK && arguments->key_path != NULL) {
        status = sr_recovery_private_read(arguments->key_path, &arguments->key, err);
    }
    if (status != SR_OK) {
        return status;
    }
    return source_open_all(&arguments->source, arguments->config, arguments->targets,
                           (size_t)arguments->parallel, err);
}

static int verify_backups(struct arguments *arguments, struct sr_err *err)
{
    struct sr_verify options = {.targets = {arguments->targets, (size_t)arguments->parallel},
                                .options = {.revision_min = arguments->min_revision},
                                .key = arguments->key,
                                .subjects = arguments->source.subjects,
                                .each = on_archive,
                                .arg = arguments};
    struct sr_verified verified;
    source_set_plan_options(&arguments->source, &options.options);
    int status = sr_verify_all(&options, &verified, err);
    clear_line(arguments);
    print_result(arguments, &verified);
    if (status == SR_INVALID && verified.plan->cluster_count > 1) {
        sr_err_prefix(err, "--cluster ID is needed");
    } else if (status == SR_OK && verified.faults > 0) {
        status = sr_err_set(err, SR_CORRUPT, "NOT ALL IS AS IT SHOULD BE: %" PRIu64 " %s",
                            verified.faults, verified.faults == 1 ? "fault" : "faults");
    }
    sr_plan_free(verified.plan);
    return status;
}

int command_verify(int argc, char **argv)
{
    struct arguments arguments = {.source = {.command = "verify"},
                                  .parallel = PARALLEL,
                                  .terminal = isatty(STDERR_FILENO) == 1};
    int code = parse_options(argc, argv, &arguments);
    if (code != EXIT_DONE) {
        return code;
    }
    struct sr_err err = {0};
    int status = open_inputs(&arguments, &err);
    code = status == SR_INVALID ? EXIT_USAGE : EXIT_FAILED;
    if (status == SR_OK && verify_backups(&arguments, &err) == SR_OK) {
        code = EXIT_DONE;
    } else {
        (void)fflush(stdout);
        output_failure(
            "strongroom verify", code,
            err.status == SR_CORRUPT ? "ship a new snapshot with `strongroom snapshot now`" : NULL,
            "%s", err.text);
    }
    for (int64_t i = 0; i < arguments.parallel; i++) {
        sr_target_close(arguments.targets[i]);
    }
    source_close(&arguments.source);
    sr_recovery_private_free(arguments.key);
    sr_config_free(arguments.config);
    return code;
}
