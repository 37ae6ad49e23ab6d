/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom dev`, which runs a disposable node until a signal arrives or a command
 * exits. Signals are blocked and read synchronously, so there is no handler.
 */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "cli/core/command.h"
#include "cli/maintenance/dev_child.h"
#include "cli/maintenance/dev_node.h"
#include "cli/maintenance/dev_proxy.h"
#include "cli/util/output.h"
#include "cli/util/text.h"

#define NAME         "strongroom dev"
#define START_MS_MAX 60000
#define CONTINUE     (-1) /* not an exit code: keep running */

struct dev {
    struct dev_settings settings;
    char **command; /* NULL: none */
    sigset_t signals;
    sigset_t saved_mask;
    uint64_t started_ns;
    struct dev_node node;
    bool is_plaintext;
    struct dev_proxy proxy;
    struct dev_proxy console; /* as root */
    struct dev_proxy officer_console;
};

struct variable {
    const char *name;  /* NULL: the end of the list */
    const char *value; /* NULL: unset it, because it refers to another cluster */
};

static int read_settings(const struct command_context *ctx, struct dev *dev)
{
    dev->command = ctx->arg_count > 0 ? ctx->args : NULL;
    dev->is_plaintext = option_is_set(ctx, "--plaintext");
    dev->settings = (struct dev_settings){
        .on_all_interfaces = option_is_set(ctx, "--all-interfaces"),
        .has_console = dev->command == NULL,
        .dir = option_text(ctx, "--dir", NULL),
        .port = (int)option_number(ctx, "--port",
                                   dev->command != NULL ? DEV_PORT_FREE : DEV_PORT_DEFAULT)};
    if (dev->is_plaintext && dev->settings.on_all_interfaces) {
        return command_usage(ctx, "--all-interfaces: with --plaintext, any host could act as root");
    }
    return default_policy_parse(ctx, option_is_set(ctx, "--audit"), &dev->settings.policy);
}

static void block_signals(struct dev *dev)
{
    sigemptyset(&dev->signals);
    sigaddset(&dev->signals, SIGINT);
    sigaddset(&dev->signals, SIGTERM);
    sigaddset(&dev->signals, SIGCHLD);
    signal(SIGCHLD, SIG_DFL); /* if it is ignored, children cannot be waited for */
    sigprocmask(SIG_BLOCK, &dev->signals, &dev->saved_mask);
}

static uint64_t elapsed_ms(const struct dev *dev)
{
    return (sr_clock_monotonic_ns() - dev->started_ns) / 1000000;
}

static int report_node(const char *what)
{
    return output_failure(NAME, EXIT_FAILED, "see its log above, and start again", "the node %s",
                          what);
}

static int report_start_failure(const struct sr_err *err)
{
    const char *hint =
        err->status == SR_NOT_FOUND ? "build or install it"
        : err->status == SR_INVALID ? "--dir takes a directory that does not exist yet"
        : err->status == SR_NETWORK ? "--port 0 picks a free port"
                                    : "check that TMPDIR is writable and has free space";
    return output_failure(NAME, EXIT_FAILED, hint, "%s", err->text);
}

static int wait_until_ready(struct dev *dev)
{
    const struct timespec pause = {.tv_nsec = 20000000};
    do {
        int number = sigtimedwait(&dev->signals, NULL, &pause);
        if (number > 0 && number != SIGCHLD) {
            return 128 + number; /* the shell's convention */
        }
        if (dev_node_has_exited(&dev->node)) {
            return report_node("has exited");
        }
        if (elapsed_ms(dev) > START_MS_MAX) {
            return report_node("is not ready after a minute");
        }
    } while (!dev_node_is_ready(&dev->node));
    return CONTINUE;
}

/* ---- Without a command ---- */

static void print_for_shell(const struct variable *variable)
{
    if (variable->value == NULL) {
        if (getenv(variable->name) != NULL) {
            printf("unset %s\n", variable->name);
        }
        return;
    }
    printf("export %s='", variable->name);
    for (const char *at = variable->value; *at != 0; at++) {
        if (*at == '\'') {
            fputs("'\\'", stdout);
        }
        putchar(*at);
    }
    puts("'");
}

static void print_text(const struct dev *dev, const struct variable *variables)
{
    for (; variables->name != NULL; variables++) {
        print_for_shell(variables);
    }
    printf("# Ready after %u ms. Paste these lines into another shell.\n"
           "# The console, as root: %s/\n"
           "# The console, as officer, who confirms what root requests: %s/\n"
           "# Ctrl-C ends the node and removes its data.\n",
           (unsigned)elapsed_ms(dev), dev->console.listener.url, dev->officer_console.listener.url);
}

static void print_json(const struct dev *dev, const struct variable *variables)
{
    char admin_url[32];
    snprintf(admin_url, sizeof(admin_url), "http://127.0.0.1:%d", dev->node.ports[DEV_ADMIN]);
    json_t *environment = json_object();
    for (; variables->name != NULL; variables++) {
        if (variables->value != NULL) {
            sr_json_set_text(environment, variables->name, variables->value);
        }
    }
    json_t *json = json_pack("{so}", "environment", environment);
    sr_json_set_text(json, "directory", dev->node.dir);
    sr_json_set_text(json, "admin_url", admin_url);
    json_object_set_new(json, "console_url", json_sprintf("%s/", dev->console.listener.url));
    json_object_set_new(json, "officer_console_url",
                        json_sprintf("%s/", dev->officer_console.listener.url));
    sr_json_set_integer(json, "node_pid", dev->node.pid);
    sr_json_set_number(json, "ready_ms", elapsed_ms(dev));
    output_object(json);
}

static int serve(struct dev *dev, const struct variable *variables)
{
    (output_is_json() ? print_json : print_text)(dev, variables);
    if (fflush(stdout) != 0) {
        return output_failure(NAME, EXIT_FAILED, "check where the output goes",
                              "failed to print the environment");
    }
    while (!dev_node_has_exited(&dev->node)) {
        int number = sigwaitinfo(&dev->signals, NULL);
        if (number > 0 && number != SIGCHLD) {
            return EXIT_DONE;
        }
    }
    return report_node("has exited");
}

/* ---- With a command ---- */

static int run_command(struct dev *dev, const struct variable *variables)
{
    for (; variables->name != NULL; variables++) {
        if (variables->value != NULL ? setenv(variables->name, variables->value, 1)
                                     : unsetenv(variables->name)) {
            return output_failure(NAME, EXIT_FAILED, "try again", "out of memory");
        }
    }
    struct child child;
    child_start(&child, NAME, dev->command, &dev->saved_mask);
    while (child.pid > 0) {
        siginfo_t info;
        int number = sigwaitinfo(&dev->signals, &info);
        /* The terminal has sent its Ctrl-C to the command, too. */
        if (number > 0 && number != SIGCHLD && info.si_code != SI_KERNEL) {
            kill(child.pid, number);
        }
        child_reap(&child);
    }
    return dev_node_has_exited(&dev->node) ? report_node("has exited") : child.exit_code;
}

static int use_node(struct dev *dev)
{
    const struct dev_node *node = &dev->node;
    bool has_tls = !dev->is_plaintext;
    const struct variable variables[] = {
        {"STRONGROOM_ENDPOINTS", node->endpoint},
        {"STRONGROOM_CACERT", node->ca},
        {"STRONGROOM_CERT", node->certificate},
        {"STRONGROOM_KEY", node->private_key},
        {"STRONGROOM_DEV_DIR", node->dir},
        {"STRONGROOM_PROFILE", ""}, /* overrides the current profile */
        {"STRONGROOM_USER", NULL},
        {"STRONGROOM_PASSWORD", NULL},
        {"STRONGROOM_PASSWORD_FILE", NULL},
        {"STRONGROOM_TOKEN_FILE", NULL},
        {"ETCDCTL_ENDPOINTS", has_tls ? node->endpoint : dev->proxy.listener.url},
        {"ETCDCTL_CACERT", has_tls ? node->ca : NULL},
        {"ETCDCTL_CERT", has_tls ? node->certificate : NULL},
        {"ETCDCTL_KEY", has_tls ? node->private_key : NULL},
        {"ETCDCTL_USER", NULL},
        {"ETCDCTL_PASSWORD", NULL},
        {NULL, NULL},
    };
    int code = wait_until_ready(dev);
    if (code != CONTINUE) {
        return code;
    }
    struct sr_err err = {0};
    for (size_t i = 0; i < dev->settings.policy.user_count; i++) {
        if (dev_node_certify(node, dev->settings.policy.users[i].name, &err) != SR_OK) {
            return output_failure(NAME, EXIT_FAILED, NULL, "failed to create the users: %s",
                                  err.text);
        }
    }
    return dev->command != NULL ? run_command(dev, variables) : serve(dev, variables);
}

static int start(struct dev *dev, struct sr_err *err)
{
    int port = dev->settings.port;
    dev->settings.port = dev->is_plaintext ? DEV_PORT_FREE : port;
    SR_TRY(dev_node_open(&dev->node, &dev->settings, err));
    SR_TRY(dev->is_plaintext ? dev_proxy_open(&dev->proxy, &dev->node, port, err) : SR_OK);
    if (!dev->settings.has_console) {
        return SR_OK;
    }
    SR_TRY(dev_proxy_open_console(&dev->console, &dev->node, "root", err));
    return dev_proxy_open_console(&dev->officer_console, &dev->node, "officer", err);
}

static int run_dev(struct command_context *ctx)
{
    struct dev dev = {.started_ns = sr_clock_monotonic_ns()};
    struct sr_err err = {0};
    int code = read_settings(ctx, &dev);
    if (code != EXIT_DONE) {
        return code;
    }
    block_signals(&dev);
    code = start(&dev, &err) == SR_OK ? use_node(&dev) : report_start_failure(&err);
    dev_proxy_close(&dev.proxy);
    dev_proxy_close(&dev.console);
    dev_proxy_close(&dev.officer_console);
    dev_node_close(&dev.node);
    return code;
}

const struct command dev_commands[] = {
    COMMAND(
        "dev", "-- [COMMAND]...", run_dev, "run a disposable node for development and tests",
        "Runs one node on 127.0.0.1. Its keys and data are in a new directory under TMPDIR, which "
        "is removed on exit. Once the node is ready, prints the environment for strongroom, "
        "libstrongroom, and etcdctl, and the addresses of the web console for root and officer, "
        "which only your Unix user can open. Runs until Ctrl-C. JSON output is one line with "
        "environment, directory, admin_url, console_url, officer_console_url, node_pid, and "
        "ready_ms.\n"
        "With a COMMAND, prints nothing, runs it in that environment, and exits with its exit "
        "code.",
        OPTIONS(
            OPTION("--port N",
                   "the client port; 0 picks a free one (default: 2379, or a free one if that is "
                   "in use or there is a COMMAND)",
                   .max = UINT16_MAX),
            OPTION("--plaintext", "run `strongroom proxy` on that port, for clients without TLS; "
                                  "every local user can then act as root"),
            OPTION("--all-interfaces", "accept clients on every IPv4 address, as a container must; "
                                       "they still need a certificate"),
            OPTION("--dir DIR",
                   "create this directory instead of one under TMPDIR; it is removed on exit too"),
            OPTION("--grace-period DURATION",
                   "how long an erasure or another pending action waits for the second "
                   "administrator, officer; 0 completes it at once (default: 7d)",
                   .is_duration = true, .max = INT64_C(365) * 24 * 3600),
            OPTION("--audit", "enable the audit log; implied by --audit-reads"),
            OPTION("--user NAME=PREFIX",
                   "enable authentication, and add a user that may read and write keys with this "
                   "prefix, with NAME.crt and NAME.key in $STRONGROOM_DEV_DIR; repeatable")),
        policy_options, retention_options),
    {0}};
