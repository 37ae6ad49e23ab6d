/* SPDX-License-Identifier: Apache-2.0
 *
 * Forks a process for each run. A run then starts with the same static state as a real command, and
 * can abandon the memory and the descriptors of the processes that it crashes.
 */
#include <fcntl.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/log.h"
#include "base/tree.h"
#include "storage/encryption/curves.h"
#include "tests/simulation/takeovers/world.h"

const char *const counter_names[COUNTERS] = {
    [COUNT_RESTORES] = "restores",
    [COUNT_RECOVERIES] = "recoveries",
    [COUNT_PROMOTIONS] = "promotions",
    [COUNT_FAILED_TAKEOVERS] = "failed takeovers",
    [COUNT_CRASHED_TAKEOVERS] = "crashed takeovers",
    [COUNT_LOSSES] = "takeovers with losses",
    [COUNT_RETURNS] = "returns of superseded machines",
    [COUNT_FENCES] = "fenced nodes",
    [COUNT_LATE_UPLOADS] = "uploads after the sender's crash",
    [COUNT_HOLDS] = "holds",
    [COUNT_ERASURES] = "erasures",
    [COUNT_APPROVALS] = "approvals of erasures",
    [COUNT_CERTIFICATES] = "certificates",
    [COUNT_PURGES] = "purges",
    [COUNT_REVOCATIONS] = "revocations",
    [COUNT_MERGES] = "merges",
    [COUNT_DISCARDS] = "discards",
    [COUNT_DESTROYED_KEYS] = "keys destroyed at a target",
    [COUNT_HELD_IN_TAKEOVERS] = "held people in takeovers",
    [COUNT_RETURNED_PEOPLE] = "people who have returned",
    [COUNT_SECOND_ERASURES] = "erasures of people who had returned",
    [COUNT_SWEPT_ERASURES] = "erasures removed by a sweep",
    [COUNT_DATES] = "retain-until dates",
    [COUNT_OLD_DISKS] = "recoveries from a rolled-back disk",
    [COUNT_MARKERS] = "delete markers",
    [COUNT_LOST_PAGES] = "lost pages of subject keys",
};

const char *const scenario_names[SCENARIOS] = {
    [SCENARIO_RETURNS] = "returns",
    [SCENARIO_LEVEL_2] = "level-2",
    [SCENARIO_DATES] = "dates",
    [SCENARIO_SWEEPS] = "sweeps",
    [SCENARIO_OLD_DISKS] = "old-disks",
    [SCENARIO_MARKERS] = "markers",
    [SCENARIO_EARLY_RETURNS] = "early-returns",
    [SCENARIO_LOST_PAGES] = "lost-pages",
    [SCENARIO_LOST_BACKUPS] = "lost-backups",
};

/* The factor mixes the bits, so that a few consecutive seeds already have every scenario. */
unsigned run_default_scenarios(uint64_t seed)
{
    return (unsigned)(seed * UINT64_C(0x9e3779b97f4a7c15) >> (64 - FIRST_OPTIONAL_SCENARIO));
}

static void redirect_streams(const struct run_options *options)
{
    int null_fd = open("/dev/null", O_RDWR | O_CLOEXEC);
    sr_check(null_fd >= 0 && dup2(null_fd, STDIN_FILENO) >= 0);
    if (options->prints_trace) {
        (void)setvbuf(stdout, NULL, _IOLBF, 0);
    } else {
        sr_check(dup2(null_fd, STDOUT_FILENO) >= 0 && dup2(null_fd, STDERR_FILENO) >= 0);
    }
}

static _Noreturn void run_child(const struct run_options *options, const char *dir,
                                struct run_result *result)
{
    /* Each store has large tables that stay almost empty. From the heap, they would be zeroed. */
    (void)mallopt(M_MMAP_THRESHOLD, 256 * 1024);
    (void)mallopt(M_TRIM_THRESHOLD, 64 * 1024 * 1024);
    /* cmocka's handlers would continue its tests in this process. */
    static const int signals[] = {SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGSYS};
    for (size_t i = 0; i < sizeof(signals) / sizeof(signals[0]); i++) {
        (void)signal(signals[i], SIG_DFL);
    }
    (void)umask(077);
    redirect_streams(options);
    sr_log_init(options->prints_logs ? SR_LOG_INFO : SR_LOG_FATAL, SR_LOG_LOGFMT, NULL);
    world = (struct world){.options = *options, .result = result, .dir = dir};
    world_run();
    _exit(0);
}

void run_seed(const struct run_options *options, struct run_result *ret)
{
    char dir[PATH_BYTES / 2];
    uint8_t digest[SR_SHA256_BYTES];
    int status = 0;
    (void)snprintf(dir, sizeof(dir), "%s/takeovers-XXXXXX",
                   access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp");
    struct run_result *shared =
        mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    sr_check(shared != MAP_FAILED && mkdtemp(dir) != NULL);
    /* Otherwise each child would initialize OpenSSL. */
    sr_check(sr_sha256(sr_bytes_of(dir), digest, NULL) == SR_OK);
    (void)fflush(NULL);
    pid_t child = fork();
    if (child == 0) {
        run_child(options, dir, shared);
    }
    sr_check(child > 0 && waitpid(child, &status, 0) == child);
    *ret = *shared;
    if (status != 0) {
        (void)snprintf(ret->violation, sizeof(ret->violation),
                       "crash: the run has exited with the wait status %d", status);
    }
    sr_check(munmap(shared, sizeof(*shared)) == 0 && sr_tree_remove(dir, NULL) == SR_OK);
}
