/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom snapshot: tells which backups there are, makes a full one now, and forgets old
 * targets. `now` notes how many each target has before, and then asks until there is a new one.
 */
#include "client/cli/backup/print.h"

#include <errno.h>
#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/clock.h"
#include "client/cli/commands.h"
#include "client/cli/options.h"
#include "client/cli/rpc/remote.h"
#include "proto/limits.h"

#define DEFAULT_TIMEOUT_S 3600
#define TIMEOUT_MAX_S     (7 * 24 * 3600)
#define PAUSE_MS          200

struct arguments {
    struct sr_remote remote;
    bool no_wait;
    unsigned long timeout_s;
    const char *target;
};

static void print_help(void)
{
    puts("usage: strongroom snapshot now [--no-wait] [--for SECONDS] [OPTION]...\n"
         "       strongroom snapshot list [TARGET] [OPTION]...\n"
         "       strongroom snapshot status [OPTION]...\n"
         "       strongroom snapshot forget TARGET [OPTION]...\n"
         "\n"
         "  now     makes the first node that has targets ship a snapshot to each of them now,\n"
         "          whatever its schedule says, and returns once all are there\n"
         "  list    prints the snapshots, and which of them a drill has restored\n"
         "  status  prints for each target when something was last shipped, how far it is behind,\n"
         "          and why\n"
         "  forget  removes a target from the catalogue, which has room for 8. No configuration\n"
         "          may have it any more. Its snapshots stay where they are\n"
         "\n"
         "  --no-wait            now: do not wait for the snapshots\n"
         "  --for SECONDS        now: give up after this time, and exit with 1 (default "
         "3600)\n" REMOTE_HELP);
}

static int parse_timeout(const char *text, unsigned long *ret)
{
    char *end = NULL;
    errno = 0;
    *ret = strtoul(text, &end, 10);
    if (errno != 0 || *text < '0' || *text > '9' || *end != 0 || *ret == 0 ||
        *ret > TIMEOUT_MAX_S) {
        fprintf(stderr, "strongroom snapshot: --for is a number of seconds, 1 to %d\n",
                TIMEOUT_MAX_S);
        return EXIT_USAGE;
    }
    return EXIT_DONE;
}

static int parse_options(int argc, char **argv, struct arguments *arguments)
{
    static const struct option options[] = {{"no-wait", no_argument, NULL, 'n'},
                                            {"for", required_argument, NULL, 't'},
                                            {"help", no_argument, NULL, 'h'},
                                            REMOTE_OPTIONS,
                                            {NULL, 0, NULL, 0}};
    int option = 0;
    arguments->timeout_s = DEFAULT_TIMEOUT_S;
    while ((option = options_next(argc, argv, options, print_help)) != -1) {
        int code = sr_remote_option(&arguments->remote, option, optarg);
        arguments->no_wait = arguments->no_wait || option == 'n';
        if (option == '?' || code > EXIT_DONE ||
            (option == 't' && parse_timeout(optarg, &arguments->timeout_s) != EXIT_DONE)) {
            return EXIT_USAGE;
        }
    }
    return EXIT_DONE;
}

/* Ask for the catalogue. It lives in the remote's arena. */
static const BackupStatus *fetch_status(struct sr_remote *remote, struct sr_err *err)
{
    Strongroom__V1__BackupStatusRequest request = STRONGROOM__V1__BACKUP_STATUS_REQUEST__INIT;
    const BackupStatus *status = (const BackupStatus *)sr_remote_call(
        remote, "/strongroom.v1.Backup/Status", REMOTE_READ, &request.base,
        &strongroom__v1__backup_status_response__descriptor, NULL, err);
    if (status != NULL && status->catalog == NULL) {
        (void)sr_err_set(err, SR_FORMAT, "%s: an answer without the catalogue",
                         remote->last_endpoint);
        return NULL;
    }
    return status;
}

/* ---- now ---- */

/* What `now` waits for: at each target one more full backup than before. */
struct expected {
    size_t count;
    char names[SR_BACKUP_TARGETS_MAX][SR_BACKUP_NAME_BYTES_MAX + 1];
    uint64_t completed[SR_BACKUP_TARGETS_MAX];
    int64_t revision; /* the backup must have it: one that had begun before may not */
};

static uint64_t count_completed(const Strongroom__BackupCatalog *catalog, const char *target)
{
    const Strongroom__BackupChain *chain = backup_find_chain(catalog, target, 'F');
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

/* Whether all wanted backups are there. If not, @err says why one is not. */
static bool is_done(const struct expected *expected, const Strongroom__BackupCatalog *catalog,
                    struct sr_err *err)
{
    for (size_t i = 0; i < expected->count; i++) {
        const char *target = expected->names[i];
        const Strongroom__BackupChain *chain = backup_find_chain(catalog, target, 'F');
        if (count_completed(catalog, target) <= expected->completed[i] ||
            chain->until_revision < expected->revision) {
            const char *failure = chain == NULL ? "" : chain->failure;
            (void)sr_err_set(err, SR_AGAIN, "%s: not there yet%s%s", target,
                             *failure == 0 ? "" : ": ", failure);
            return false;
        }
    }
    return true;
}

/* Tell @reason, unless it is empty or was @last_warning last. */
static void warn_once(const char *subject, const char *reason, char last_warning[SR_ERR_TEXT_MAX])
{
    if (*reason != 0 && strncmp(reason, last_warning, SR_ERR_TEXT_MAX - 1) != 0) {
        output_warning("%s: the last try failed: %s; still waiting", subject, reason);
        (void)snprintf(last_warning, SR_ERR_TEXT_MAX, "%s", reason);
    }
}

static int await_backups(struct arguments *arguments, const struct expected *expected,
                         struct sr_err *err)
{
    uint64_t deadline_ns = sr_clock_monotonic_ns() + arguments->timeout_s * UINT64_C(1000000000);
    char last_warning[SR_BACKUP_TARGETS_MAX + 1][SR_ERR_TEXT_MAX] = {
        ""}; /* the last: of the cluster */
    while (sr_clock_monotonic_ns() < deadline_ns) {
        sr_arena_reset(&arguments->remote.arena);
        const BackupStatus *status = fetch_status(&arguments->remote, err);
        if (status != NULL && is_done(expected, status->catalog, err)) {
            for (size_t i = 0; i < expected->count; i++) {
                const Strongroom__BackupChain *chain =
                    backup_find_chain(status->catalog, expected->names[i], 'F');
                output_result(json_pack("{ss sI sI}", "target", expected->names[i], "snapshot",
                                        (json_int_t)chain->last_sequence, "revision",
                                        (json_int_t)chain->until_revision),
                              "%s: snapshot %" PRIu64 ", revision %" PRId64 "\n",
                              expected->names[i], chain->last_sequence, chain->until_revision);
            }
            return EXIT_DONE;
        }
        warn_once("asking the cluster", status == NULL ? err->text : "",
                  last_warning[SR_BACKUP_TARGETS_MAX]);
        for (size_t i = 0; status != NULL && i < expected->count; i++) {
            const Strongroom__BackupChain *chain =
                backup_find_chain(status->catalog, expected->names[i], 'F');
            warn_once(expected->names[i], chain == NULL ? "" : chain->failure, last_warning[i]);
        }
        (void)sr_clock_sleep(PAUSE_MS, NULL);
    }
    return EXIT_FAILED;
}

static int create_backup(struct arguments *arguments, struct sr_err *err)
{
    Strongroom__V1__BackupCreateRequest request = STRONGROOM__V1__BACKUP_CREATE_REQUEST__INIT;
    const Strongroom__V1__BackupCreateResponse *response =
        (const Strongroom__V1__BackupCreateResponse *)sr_remote_call(
            &arguments->remote, "/strongroom.v1.Backup/Create", REMOTE_ANY_CAPABLE, &request.base,
            &strongroom__v1__backup_create_response__descriptor, NULL, err);
    if (response == NULL) {
        return EXIT_FAILED;
    }
    struct expected expected = {0};
    init_expected(response, &expected);
    for (size_t i = 0; arguments->no_wait && i < expected.count; i++) {
        output_result(json_pack("{ss ss}", "done", "asked", "target", expected.names[i]),
                      "%s: asked for a snapshot\n", expected.names[i]);
    }
    return arguments->no_wait ? EXIT_DONE : await_backups(arguments, &expected, err);
}

/* ---- list, status ---- */

static int list_backups(struct arguments *arguments, struct sr_err *err)
{
    const BackupStatus *status = fetch_status(&arguments->remote, err);
    if (status == NULL) {
        return EXIT_FAILED;
    }
    if (output_is_json()) {
        backup_print_list_json(status, arguments->target);
    } else {
        backup_print_list(status, arguments->target);
    }
    return EXIT_DONE;
}

static int show_status(struct arguments *arguments, struct sr_err *err)
{
    const BackupStatus *status = fetch_status(&arguments->remote, err);
    if (status == NULL) {
        return EXIT_FAILED;
    }
    if (output_is_json()) {
        backup_print_status_json(status);
    } else {
        backup_print_status(status);
    }
    return EXIT_DONE;
}

/* ---- forget ---- */

static int remove_target(struct arguments *arguments, struct sr_err *err)
{
    Strongroom__V1__BackupRemoveTargetRequest request =
        STRONGROOM__V1__BACKUP_REMOVE_TARGET_REQUEST__INIT;
    request.target = (char *)(uintptr_t)arguments->target;
    if (sr_remote_call(&arguments->remote, "/strongroom.v1.Backup/RemoveTarget", REMOTE_CHANGE,
                       &request.base, &strongroom__v1__backup_remove_target_response__descriptor,
                       NULL, err) == NULL) {
        return EXIT_FAILED;
    }
    output_result(json_pack("{ss ss}", "done", "forgotten", "name", arguments->target),
                  "%s: forgotten\n", arguments->target);
    return EXIT_DONE;
}

/* ---- The command ---- */

static const struct {
    const char *name;
    int (*run)(struct arguments *arguments, struct sr_err *err);
    int min_args; /* how many words may follow the name */
    int max_args;
} subcommands[] = {{"now", create_backup, 0, 0},
                   {"list", list_backups, 0, 1},
                   {"status", show_status, 0, 0},
                   {"forget", remove_target, 1, 1}};

static int run_subcommand(struct arguments *arguments, size_t index)
{
    char command[64];
    struct sr_err err = {0};
    (void)snprintf(command, sizeof(command), "strongroom snapshot %s", subcommands[index].name);
    int code = sr_remote_open(&arguments->remote, command);
    if (code == EXIT_DONE) {
        code = subcommands[index].run(arguments, &err);
        if (code != EXIT_DONE) {
            code = sr_remote_fail(&arguments->remote, &err);
        }
    }
    sr_remote_close(&arguments->remote);
    return code;
}

int command_backup(int argc, char **argv)
{
    struct arguments arguments = {0};
    int code = parse_options(argc, argv, &arguments);
    if (code != EXIT_DONE) {
        return code;
    }
    for (size_t i = 0; optind < argc && i < sizeof(subcommands) / sizeof(subcommands[0]); i++) {
        if (strcmp(argv[optind], subcommands[i].name) == 0) {
            int arg_count = argc - optind - 1;
            arguments.target = arg_count > 0 ? argv[optind + 1] : NULL;
            if (arg_count >= subcommands[i].min_args && arg_count <= subcommands[i].max_args) {
                return run_subcommand(&arguments, i);
            }
        }
    }
    fprintf(stderr,
            "strongroom snapshot: say now, list, status or forget TARGET; --help has more\n");
    return EXIT_USAGE;
}
