/* SPDX-License-Identifier: Apache-2.0
 *
 * Starts the notifier with the node's own arguments, and a variable that selects its role. It
 * prints nothing: while the whole cluster is sealed, every attempt fails, and that is no fault.
 */
#include "node/seal/notifier.h"

#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "base/log.h"
#include "node/admin/port_tls.h"
#include "node/cluster/repair/seal_notice.h"
#include "node/seal/seal.h"

#define ROLE_VARIABLE "STRONGROOM_SEAL_NOTIFIER"
/* The pause grows by this much with each failure, up to the maximum. */
#define PAUSE_STEP_MS 250
#define PAUSE_MAX_MS  10000
/* Ends an attempt that hangs on the disk, or on members that accept a connection and then stall. */
#define ATTEMPT_MAX_S 120
#define EXIT_NO_PEERS 3

static void schedule_retry(struct sr_notifier *notifier)
{
    notifier->failures += notifier->failures < PAUSE_MAX_MS / PAUSE_STEP_MS;
    notifier->next_attempt_ms =
        sr_clock_monotonic_ms() + (uint64_t)notifier->failures * PAUSE_STEP_MS;
}

void sr_notifier_tick(struct sr_notifier *notifier)
{
    static char role[] = ROLE_VARIABLE "=1";
    if (notifier->has_ended || notifier->pid != 0 ||
        sr_clock_monotonic_ms() < notifier->next_attempt_ms) {
        return;
    }
    size_t count = 0;
    while (environ[count] != NULL) {
        count++;
    }
    char **environment = sr_calloc(count + 2, sizeof(char *));
    environment[0] = role;
    memcpy(environment + 1, environ, count * sizeof(char *));
    if (posix_spawn(&notifier->pid, "/proc/self/exe", NULL, NULL, sr_seal_arguments(),
                    environment) != 0) {
        notifier->pid = 0;
        schedule_retry(notifier);
    }
    sr_free(environment);
}

void sr_notifier_on_exit(struct sr_notifier *notifier, pid_t pid, int status)
{
    if (pid != notifier->pid) {
        return;
    }
    notifier->pid = 0;
    int code = WIFEXITED(status) ? WEXITSTATUS(status) : EXIT_FAILURE;
    notifier->has_ended = code == EXIT_SUCCESS || code == EXIT_NO_PEERS;
    if (code == EXIT_SUCCESS) {
        sr_log(SR_LOG_INFO, "node", "this node will not repair itself until it is unsealed", "");
        return;
    }
    if (notifier->failures == 0) {
        sr_log(SR_LOG_WARN, "node", "no other member has recorded this seal",
               "retrying=%s hint=\"before you replace this disk, see docs/operations/seal.md\"",
               notifier->has_ended ? "false" : "true");
    }
    schedule_retry(notifier);
}

void sr_notifier_stop(struct sr_notifier *notifier)
{
    if (notifier->pid != 0) {
        (void)kill(notifier->pid, SIGKILL);
        (void)waitpid(notifier->pid, NULL, 0);
        notifier->pid = 0;
    }
}

bool sr_is_notifier(void)
{
    return getenv(ROLE_VARIABLE) != NULL;
}

int sr_notifier_run(const char *path)
{
    struct sr_err err = {0};
    struct sr_config *config = NULL;
    /* Scripts find the node by its name, and must not take this process for it. */
    (void)prctl(PR_SET_NAME, "sr-notifier");
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    closefrom(3);
    alarm(ATTEMPT_MAX_S);
    int status = sr_config_load(path, &config, &err);
    bool has_config = status == SR_OK;
    if (has_config) {
        struct sr_tls_files tls = sr_port_tls_files(config, SR_PORT_PEER);
        status = sr_seal_notice_send(config, &tls, &err);
    }
    sr_config_free(config);
    if (status == SR_NOT_FOUND && has_config) {
        return EXIT_NO_PEERS;
    }
    return status == SR_OK ? EXIT_SUCCESS : EXIT_FAILURE;
}
