/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom lock: runs a command while it holds a lock.
 *
 *   wait for the lock ──► run the job ──► end what is left of it ──► release
 *
 * The job must be gone before anybody else can get the lock. So it is not ended when the lease has
 * expired, but when a quarter of it is left. A watch tells if somebody takes the lock away sooner.
 */
#include <inttypes.h>
#include <limits.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "base/clock.h"
#include "client/cli/invocation.h"
#include "client/cli/job.h"

#define DEFAULT_TTL_SECONDS 15
#define TICK_MS             50
#define GRACE_MAX_MS        10000

static void print_help(void)
{
    fputs("usage: strongroom lock NAME [OPTION]... -- COMMAND [ARGUMENT]...\n"
          "\n"
          "Waits for the lock NAME, runs COMMAND, gives the lock up, and exits as COMMAND did.\n"
          "Processes that COMMAND leaves behind are ended first. If the lock is lost, or is about\n"
          "to expire, they all get SIGTERM, and SIGKILL a fifth of the time to live later, after\n"
          "10 seconds at most. Then the exit code is 6.\n"
          "\n"
          "A machine can be paused for longer than a lock lives. So write records with --fence,\n"
          "and give other systems the fencing token. The environment of COMMAND has:\n"
          "\n"
          "  STRONGROOM_LOCK_TOKEN  the fencing token: each later holder has a greater one\n"
          "  STRONGROOM_LOCK_KEY    the key that exists while the lock is held\n"
          "  STRONGROOM_LOCK_LEASE  the lease that ends with the lock\n"
          "\n"
          "  --ttl SECONDS        the time to live: how long the lock outlasts us (default 15)\n"
          "  --try                exit with 4 if somebody holds the lock\n"
          "  --for SECONDS        exit with 4 if we do not get the lock in this time\n" REMOTE_HELP,
          stdout);
}

struct holder {
    struct invocation *call;
    int signal_fd;
    sigset_t blocked_before;
    struct strongroom_lock lock;
    struct job job;
    bool is_waiting;
    int exit_code; /* of the wait */
    bool is_taken_away;
};

/* Let the client work for a moment. Returns a signal that asks us to end, or 0. */
static int take_turn(struct holder *holder)
{
    struct signalfd_siginfo info;
    if (!invocation_poll(holder->call, holder->signal_fd, TICK_MS) ||
        read(holder->signal_fd, &info, sizeof(info)) != sizeof(info) || info.ssi_signo == SIGCHLD) {
        return 0;
    }
    /* The job gets Ctrl-C from the terminal itself. */
    if (holder->job.pid > 0 && (info.ssi_code != SI_KERNEL || info.ssi_signo == SIGHUP)) {
        kill(holder->job.pid, (int)info.ssi_signo);
    }
    return (int)info.ssi_signo;
}

static void on_acquired(void *arg, const struct strongroom_result *result)
{
    struct holder *holder = arg;
    const struct invocation *call = holder->call;
    if (!holder->is_waiting) {
        return;
    }
    holder->is_waiting = false;
    if (result->code == STRONGROOM_OK) {
        holder->lock = *result->lock;
    } else if (result->code == STRONGROOM_UNAVAILABLE && (call->options.flags & STRONGROOM_TRY)) {
        holder->exit_code =
            output_failure(call->command, EXIT_CONFLICT, "leave out --try to wait for it",
                           "somebody holds the lock");
    } else if (result->code == STRONGROOM_TIMEOUT && call->wait_seconds > 0) {
        holder->exit_code =
            output_failure(call->command, EXIT_CONFLICT, "wait for longer, with --for",
                           "we did not get the lock in time");
    } else {
        holder->exit_code = output_failed_call(call->command, result, sr_remote_advice(result));
    }
}

static int wait_for_lock(struct holder *holder)
{
    struct invocation *call = holder->call;
    struct strongroom_options options = {.timeout_ms = (uint32_t)call->wait_seconds * 1000,
                                         .flags = call->options.flags,
                                         .done = on_acquired,
                                         .arg = holder};
    if (options.timeout_ms == 0 && !(options.flags & STRONGROOM_TRY)) {
        options.timeout_ms = STRONGROOM_FOREVER;
    }
    if (strongroom_acquire(call->client, invocation_word(call, 0), call->ttl_seconds, &options,
                           invocation_result(call)) != STRONGROOM_OK) {
        return invocation_fail(call);
    }
    holder->is_waiting = true;
    for (uint64_t turn = 0; holder->is_waiting; turn++) {
        int number = take_turn(holder);
        if (number != 0) {
            holder->is_waiting = false;
            return 128 + number;
        }
        if (turn == 1000 / TICK_MS && holder->is_waiting && isatty(STDERR_FILENO)) {
            fputs("waiting for the lock\n", stderr);
        }
    }
    return holder->exit_code;
}

/* If the watch fails, the lease is left to tell of a loss. */
static void on_change(void *arg, const struct strongroom_result *result)
{
    struct holder *holder = arg;
    struct strongroom_options options = {
        .timeout_ms = STRONGROOM_FOREVER, .done = on_change, .arg = holder};
    for (size_t i = 0; i < result->event_count; i++) {
        holder->is_taken_away |= result->events[i].is_delete;
    }
    if (result->code == STRONGROOM_OK && holder->call->stream != NULL) {
        (void)strongroom_next(holder->call->stream, &options, NULL);
    }
}

/* The read shows that the key has not gone before the watch began. */
static int watch_lock(struct holder *holder)
{
    struct invocation *call = holder->call;
    struct strongroom_bytes key = {holder->lock.key, holder->lock.key_size};
    struct strongroom_options fenced = {.fence = &holder->lock};
    if (strongroom_watch(call->client, key, &call->stream, NULL, invocation_result(call)) !=
            STRONGROOM_OK ||
        strongroom_get(call->client, key, &fenced, invocation_result(call)) != STRONGROOM_OK) {
        return invocation_fail(call);
    }
    on_change(holder, call->result);
    return EXIT_DONE;
}

static void export_lock(const struct strongroom_lock *lock)
{
    char text[STRONGROOM_KEY_MAX + 1];
    snprintf(text, sizeof(text), "%" PRId64, lock->token);
    setenv("STRONGROOM_LOCK_TOKEN", text, 1);
    snprintf(text, sizeof(text), "%.*s", (int)lock->key_size, lock->key);
    setenv("STRONGROOM_LOCK_KEY", text, 1);
    snprintf(text, sizeof(text), "%" PRIx64, (uint64_t)lock->lease);
    setenv("STRONGROOM_LOCK_LEASE", text, 1);
}

static int64_t left_ms(const struct holder *holder)
{
    return strongroom_lease_left_ms(holder->call->client, holder->lock.lease);
}

static void end_job(struct holder *holder)
{
    uint64_t grace_ms = (uint64_t)holder->call->ttl_seconds * 1000 / 5;
    uint64_t kill_ns =
        sr_clock_monotonic_ns() + (grace_ms < GRACE_MAX_MS ? grace_ms : GRACE_MAX_MS) * 1000000;
    if (job_reap(&holder->job)) {
        job_signal(&holder->job, SIGTERM);
    }
    while (job_reap(&holder->job)) {
        if (sr_clock_monotonic_ns() >= kill_ns) {
            job_signal(&holder->job, SIGKILL);
        }
        take_turn(holder);
    }
}

static bool is_safe(const struct holder *holder)
{
    return !holder->is_taken_away &&
           left_ms(holder) > holder->call->ttl_seconds * 1000 / 4 + TICK_MS;
}

static int run_job(struct holder *holder)
{
    bool is_held = is_safe(holder);
    if (is_held) {
        export_lock(&holder->lock);
        job_start(&holder->job, "strongroom lock", holder->call->words + 1,
                  &holder->blocked_before);
    }
    while (is_held && holder->job.pid > 0) {
        take_turn(holder);
        job_reap(&holder->job);
        is_held = is_safe(holder);
    }
    const char *reason =
        holder->is_taken_away ? "the lock is lost" : "the lock could not be renewed in time";
    end_job(holder);
    return is_held ? holder->job.exit_code
                   : output_failure(holder->call->command, EXIT_LOST,
                                    "look at how far the command came, and run it again",
                                    "%s, so the command was ended", reason);
}

static int hold_lock(struct invocation *call)
{
    static const int numbers[] = {SIGCHLD, SIGHUP, SIGINT, SIGQUIT, SIGTERM};
    static struct holder holder; /* completions run until the client is closed */
    holder.call = call;
    call->ttl_seconds = call->ttl_seconds > 0 ? call->ttl_seconds : DEFAULT_TTL_SECONDS;
    invocation_client(call);
    sigset_t signals;
    sigemptyset(&signals);
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
        struct sigaction action;
        if (sigaction(numbers[i], NULL, &action) == 0 && action.sa_handler != SIG_IGN) { /* nohup */
            sigaddset(&signals, numbers[i]);
        }
    }
    holder.signal_fd = signalfd(-1, &signals, SFD_CLOEXEC);
    if (holder.signal_fd < 0) {
        return output_failure(call->command, EXIT_FAILED, "raise `ulimit -n`", "signalfd: %m");
    }
    sigprocmask(SIG_BLOCK, &signals, &holder.blocked_before);
    int code = wait_for_lock(&holder);
    code = code == EXIT_DONE ? watch_lock(&holder) : code;
    code = code == EXIT_DONE ? run_job(&holder) : code;
    /* To try for longer than the lock lives has no use. */
    int64_t left = left_ms(&holder);
    if (left > 0) {
        struct strongroom_options options = {
            .timeout_ms = left < call->remote.timeout_ms ? (uint32_t)left : 0};
        (void)strongroom_release(call->client, &holder.lock, &options, NULL);
    }
    close(holder.signal_fd);
    return code;
}

int command_lock(int argc, char **argv)
{
    static const struct action actions[] = {{NULL, 2, INT_MAX, "ttl try for", hold_lock}, {0}};
    return invocation_run(argc, argv, print_help, actions);
}
