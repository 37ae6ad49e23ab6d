/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroomd: one node of a Strongroom cluster. It reads the configuration, joins or bootstraps
 * the cluster if its data directory is empty, and runs the node until it is stopped or fails. A
 * node that has fetched a snapshot, is being repaired, or takes part in a promotion, starts again
 * in the same process.
 */
#include <getopt.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/secret.h"
#include "node/daemon/bootstrap.h"
#include "node/daemon/clock_check.h"
#include "node/daemon/crash.h"
#include "node/daemon/joining.h"
#include "node/daemon/memory.h"
#include "node/daemon/node.h"
#include "node/daemon/preflight.h"
#include "node/daemon/reload.h"
#include "node/daemon/systemd.h"
#include "node/net/descriptors.h"
#include "node/net/tls_heap.h"
#include "node/seal/notifier.h"
#include "node/seal/seal.h"
#include "node/seal/sealed.h"

/* While startup waits for disk space, it retries every second and logs once a minute. */
#define TRIES_PER_LOG_LINE 60

static struct sr_node *_Atomic running; /* for the signal handler; NULL while no node runs */
static atomic_bool stop_requested;
/* The configuration, until the node has its identity: any later restart within the process must
 * find its data. */
static struct sr_config *unidentified;
static struct sr_repair_memory repair_memory;
static atomic_bool reload_pending; /* SIGHUP came while no node ran */

static void on_signal(int number)
{
    (void)number;
    stop_requested = true;
    struct sr_node *node = running;
    if (node != NULL) {
        sr_node_request_stop(node);
    }
}

static void on_hangup(int number)
{
    (void)number;
    struct sr_node *node = running;
    reload_pending = node == NULL;
    if (node != NULL) {
        sr_node_request_reload(node);
    }
}

static void handle_signals(void)
{
    struct sigaction stop = {.sa_handler = on_signal, .sa_flags = SA_RESTART | SA_RESETHAND};
    sr_check(sigaction(SIGTERM, &stop, NULL) == 0);
    sr_check(sigaction(SIGINT, &stop, NULL) == 0);
    sigset_t none; /* a seal leaves all signals blocked */
    sigemptyset(&none);
    sr_check(pthread_sigmask(SIG_SETMASK, &none, NULL) == 0);
}

static void install_early_handlers(void)
{
    struct sigaction ignore = {.sa_handler = SIG_IGN};
    sr_check(sigaction(SIGPIPE, &ignore, NULL) == 0);
    sr_seal_listen();
    struct sigaction hangup = {.sa_handler = on_hangup, .sa_flags = SA_RESTART};
    sr_check(sigaction(SIGHUP, &hangup, NULL) == 0);
}

static void print_help(void)
{
    puts("usage: strongroomd --config FILE [--check]\n"
         "\n"
         "Runs one node of a Strongroom cluster until SIGTERM or SIGINT.\n"
         "SIGHUP reloads its configuration. SIGUSR2 seals it.\n"
         "\n"
         "  --config FILE   the node's configuration; deploy/strongroom.yaml documents it\n"
         "  --check         check configuration, keys, certificates, data, ports and clock\n"
         "  --version       print the version\n"
         "  --help          print this help\n"
         "\n"
         "Exit codes: 0 stopped on request, 1 failed (see the last log line),\n"
         "2 invalid usage or configuration, 3 removed or superseded: do not restart it,\n"
         "4 data corruption that it could not repair: rebuild this node from its peers,\n"
         "5 disk failure: find the cause before restarting,\n"
         "6 its log conflicts with the leader's: keep its data, it may be the last copy.");
}

struct arguments {
    const char *config;
    bool check;
};

/* Returns -1 to continue, or else the exit code. */
static int parse_arguments(int argc, char **argv, struct arguments *arguments)
{
    static const struct option options[] = {{"config", required_argument, NULL, 'c'},
                                            {"check", no_argument, NULL, 'k'},
                                            {"version", no_argument, NULL, 'v'},
                                            {"help", no_argument, NULL, 'h'},
                                            {NULL, 0, NULL, 0}};
    int option = 0;
    while ((option = getopt_long(argc, argv, "c:h", options, NULL)) != -1) {
        switch (option) {
        case 'c':
            arguments->config = optarg;
            break;
        case 'k':
            arguments->check = true;
            break;
        case 'v':
            puts("strongroomd " STRONGROOM_VERSION);
            return EXIT_STOPPED;
        case 'h':
            print_help();
            return EXIT_STOPPED;
        default:
            return EXIT_CONFIG;
        }
    }
    if (optind < argc) {
        fprintf(stderr, "strongroomd: unexpected argument: %s\n", argv[optind]);
        return EXIT_CONFIG;
    }
    if (arguments->config == NULL) {
        fprintf(stderr, "strongroomd: --config FILE is required; see --help\n");
        return EXIT_CONFIG;
    }
    return -1;
}

/* Logs @err with a hint for the operator as the last line, and returns its exit code. */
static int exit_code(const char *what, const struct sr_err *err)
{
    int code = EXIT_FAILED;
    const char *hint = NULL;
    if (err->status == SR_REMOVED) {
        code = EXIT_REMOVED;
    } else if (err->status == SR_EXISTS) {
        code = EXIT_CONFIG; /* a restart would succeed as soon as the other cluster is down */
    } else if (err->status == SR_SUPERSEDED) {
        code = EXIT_REMOVED;
        hint =
            "see docs/operations/takeovers.md to review its last writes, to add it to the new "
            "cluster with strongroom node rebuild, or to undo a mistake with strongroom takeover "
            "recover";
    } else if (err->status == SR_CORRUPT) {
        code = EXIT_CORRUPT;
        hint = "this node's data is corrupt: rebuild it from its peers with strongroom node "
               "rebuild, which moves the old data aside";
    } else if (err->status == SR_DIVERGED) {
        code = EXIT_DIVERGED;
        hint = "do not rebuild this node and delete nothing, its data may be the last copy: stop "
               "the others, and see docs/operations/diverged.md";
    } else if (err->status == SR_IO) {
        code = EXIT_DISK;
        /* A directory that belongs to another user fails in the same way. */
        hint = "check the disk before restarting this node; if permission was denied, run "
               "strongroomd --check as the node's user";
    }
    if (hint == NULL) {
        sr_log(SR_LOG_FATAL, "node", what, "reason=\"%s\" exit_code=%d", err->text, code);
    } else {
        sr_log(SR_LOG_FATAL, "node", what, "reason=\"%s\" hint=\"%s\" exit_code=%d", err->text,
               hint, code);
    }
    return code;
}

/* Gives @config the identity in the data directory, or obtains one. SR_CLOSED: a stop was
 * requested. */
static int identify(struct sr_config *config, struct sr_err *err)
{
    sr_systemd_notify("STATUS=joining the cluster");
    SR_TRY(sr_join(config, &repair_memory, &stop_requested, err));
    return sr_bootstrap(config, &stop_requested, err);
}

/* Starts the node. If the disk is full, waits for space, as a running node does (decision 0015).
 * SR_OK without a node in @ret: a stop was requested in the meantime. */
static int start_node(const struct sr_config *config, struct sr_node **ret, struct sr_err *err)
{
    const struct timespec pause = {.tv_sec = 1};
    for (unsigned tries = 0; !stop_requested; tries++) {
        int status = unidentified == NULL ? SR_OK : identify(unidentified, err);
        if (status == SR_CLOSED) {
            break;
        }
        if (status == SR_OK) {
            unidentified = NULL;
            sr_systemd_notify("STATUS=opening and checking the data");
            status = sr_node_start(config, &repair_memory, ret, err);
        }
        if (status != SR_NO_SPACE && !(status == SR_IO && err->is_shortage)) {
            return status;
        }
        sr_sealed_respond(err); /* an unseal does not wait */
        if (tries % TRIES_PER_LOG_LINE == 0) {
            sr_log(SR_LOG_ERROR, "node", "startup is waiting for disk space",
                   "reason=\"%s\" hint=\"free up the resource named in the reason\"", err->text);
        }
        sr_systemd_notify("STATUS=startup is waiting for disk space");
        nanosleep(&pause, NULL); /* a signal interrupts it */
    }
    return SR_OK;
}

/* The result of one run of the node. */
struct ending {
    struct sr_err failure; /* status SR_OK: none */
    bool has_started;
    bool restarts;
    Strongroom__Repair__Cause repair_cause; /* not UNKNOWN: request a repair before the restart */
};

static void announce_running(struct sr_node *node)
{
    sr_sealed_respond(NULL);
    running = node;
    if (atomic_exchange(&reload_pending, false)) {
        sr_node_request_reload(node);
    }
    sr_systemd_notify("STATUS=running");
    sr_systemd_ready();   /* even without quorum: some node has to start first */
    if (stop_requested) { /* the signal may have come before running was set */
        sr_node_request_stop(node);
    }
}

/* Runs the node from start to stop. */
static struct ending run_once(const struct sr_config *config)
{
    struct ending ending = {0};
    struct sr_err err = {0};
    struct sr_node *node = NULL;
    if (start_node(config, &node, &err) != SR_OK) {
        sr_sealed_respond(&err);
        ending.failure = err;
    }
    if (node == NULL) {
        return ending;
    }
    ending.has_started = true;
    announce_running(node);
    if (sr_node_wait(node, &ending.restarts, &err) != SR_OK) {
        ending.failure = err;
        (void)exit_code("stopped serving",
                        &err); /* at once: a failed disk can make the stop hang */
    }
    ending.repair_cause = sr_node_repair_cause(node);
    running = NULL;
    /* systemd kills a service that has announced its stop, and then keeps running for a repair. */
    if (ending.restarts ||
        (!stop_requested && sr_repair_may_help(config, &repair_memory, &ending.failure))) {
        sr_systemd_notify("STATUS=restarting");
    } else {
        sr_systemd_stopping(config->client.drain_timeout_ms);
    }
    sr_node_stop(node);
    return ending;
}

/* Requests a repair if @ending calls for one, and prepares the start under the new identity. The
 * results are those of sr_repair_after_failure. */
static int repair(const struct ending *ending, struct sr_err *err)
{
    const struct sr_config *config = sr_reload_config();
    if (stop_requested || atomic_load(sr_seal_flag())) {
        return SR_REJECTED;
    }
    if (sr_repair_may_help(config, &repair_memory, &ending->failure)) {
        SR_TRY(sr_repair_after_failure(config, &repair_memory, &ending->failure, &stop_requested,
                                       err));
    } else if (ending->restarts && ending->repair_cause != STRONGROOM__REPAIR__CAUSE__UNKNOWN) {
        SR_TRY(sr_repair_after_stop(config, &repair_memory, ending->repair_cause, &stop_requested,
                                    err));
    } else {
        return SR_REJECTED;
    }
    return sr_reload_from_scratch(&unidentified, err);
}

/* Warns about settings that are allowed, but should be temporary. */
static void log_config_warnings(const struct sr_config *config)
{
    if (config->initial_policy_error != NULL) {
        sr_log(SR_LOG_WARN, "node", "cluster.initial_policy cannot start a new cluster",
               "reason=\"%s\" hint=\"this does not affect a cluster that has its policy\"",
               config->initial_policy_error);
    }
    for (unsigned i = 0; i < config->peer.address_overrides_count; i++) {
        sr_log(SR_LOG_WARN, "node", "member address is overridden",
               "member=%s address=%s hint=\"change it with strongroom member update, then "
               "remove it from peer.address_overrides\"",
               config->peer.address_overrides[i].name,
               config->peer.address_overrides[i].peer_address);
    }
}

static int run_node(struct sr_config *config)
{
    struct sr_err err = {0};
    sr_memory_configure(config->memory_limit_bytes);
    unidentified = config;
    log_config_warnings(config);
    handle_signals();
    sr_descriptors_raise(config->client.max_connections);
    for (;;) {
        struct ending ending = run_once(sr_reload_config());
        int status = repair(&ending, &err);
        if (status != SR_OK && status != SR_REJECTED && status != SR_CLOSED) {
            return exit_code("failed to repair this node", &err);
        }
        if (status == SR_REJECTED && ending.failure.status != SR_OK) {
            sr_repair_note_exit(sr_reload_config(), &ending.failure);
            /* Other lines have followed the failure, and operators read the last one. */
            return exit_code(ending.has_started ? "stopped serving; exiting" : "failed to start",
                             &ending.failure);
        }
        if (stop_requested || (status != SR_OK && !ending.restarts)) {
            sr_log(SR_LOG_INFO, "node", "stopped", "");
            return EXIT_STOPPED;
        }
        sr_log(SR_LOG_INFO, "node", "stopped; restarting", "");
        sr_memory_release();
    }
}

/* Returns -1 to continue with a new *@config, or else the exit code. */
static int wait_sealed(const char *path, struct sr_config **config)
{
    struct sr_err err = {0};
    handle_signals();
    sr_systemd_notify("STATUS=sealed");
    sr_systemd_ready();
    int status = sr_sealed_wait(path, config, &stop_requested, &err);
    if (status == SR_OK) {
        sr_log_set((*config)->log.level, (*config)->log.format);
        return -1;
    }
    return status == SR_CLOSED ? EXIT_STOPPED : exit_code("failed to start", &err);
}

static int run_unsealed(const char *path, struct sr_config *config)
{
    sr_check(config != NULL);
    sr_seal_arm(config->data_dir);
    sr_reload_open(path, config);
    sr_crash_set_data_dir(config->data_dir);
    int code = run_node(config);
    sr_crash_set_data_dir(NULL);
    sr_seal_finish();
    sr_reload_close();
    return code;
}

int main(int argc, char **argv)
{
    struct arguments arguments = {0};
    int code = parse_arguments(argc, argv, &arguments);
    if (code >= 0) {
        return code;
    }
    (void)prctl(PR_SET_NAME, basename(argv[0])); /* it may be "exe", or the dynamic loader's */
    umask(077);
    sr_secret_protect_process();
    sr_tls_heap_init();
    install_early_handlers();
    if (sr_is_notifier()) {
        return sr_notifier_run(arguments.config);
    }
    sr_crash_handle();
    bool is_sealed = !arguments.check && sr_sealed_resume();

    struct sr_err err = {0};
    struct sr_config *config = NULL;
    if (sr_config_load(arguments.config, &config, &err) != SR_OK && !is_sealed) {
        char text[SR_ERR_TEXT_MAX + 20];
        int size = snprintf(text, sizeof(text), "strongroomd: %s\n", err.text);
        sr_log_emergency(text, (size_t)size);
        return EXIT_CONFIG;
    }
    if (arguments.check) {
        int found = sr_preflight(config, SR_PREFLIGHT_STORAGE, &err);
        code = sr_clock_check(config) && found == 0 ? EXIT_STOPPED : EXIT_CONFIG;
        if (code == EXIT_STOPPED) {
            printf("%s: ok\n", arguments.config);
        }
    } else {
        sr_log_init(SR_LOG_INFO, SR_LOG_LOGFMT, config != NULL ? config->name : NULL);
        if (config != NULL) {
            sr_log_set(config->log.level, config->log.format);
        }
        sr_log_start();
        sr_clock_watch();
        sr_systemd_start();
        code = sr_node_is_sealed(config) ? wait_sealed(arguments.config, &config) : -1;
        code = code < 0 ? run_unsealed(arguments.config, config) : code;
        sr_log_flush();
    }
    sr_config_free(config);
    return code;
}
