/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom lock`, which runs a command while holding a lock.
 *
 *   acquire ──► run the job ──► terminate its remaining processes ──► release
 *
 * The job must be gone before another client can acquire the lock, so it is terminated when a
 * quarter of the lease's TTL remains. A watch detects if the key is deleted earlier, and a
 * supervisor process kills the job if this process is killed or stopped (decision 0072).
 */
#include <inttypes.h>
#include <limits.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "client/cli/core/command.h"
#include "client/cli/lock/supervisor.h"

#define DEFAULT_TTL_SECONDS 15
#define TICK_MS             50
#define GRACE_MAX_MS        10000
#define GRACE_LOST_MS       1000 /* the next holder may be running */
#define REWATCH_MS          500

struct holder {
    struct command_context *ctx;
    int64_t ttl_seconds;
    int signal_fd;
    sigset_t saved_mask;
    struct strongroom_lock lock;
    struct supervisor supervisor;
    bool is_waiting;
    int exit_code; /* of the wait, or WAIT_AGAIN */
    bool is_lost;
    int64_t unwatched_ms; /* since when the key has not been watched; 0: it is watched */
    int64_t rewatch_ms;   /* when to start the watch again; 0: it is running or starting */
};

#define WAIT_AGAIN (-1) /* the lease expired before the job was started */

/* Runs the client for one tick. Returns a termination signal that arrived, or 0. */
static int poll_once(struct holder *holder)
{
    struct signalfd_siginfo info;
    if (!command_poll(holder->ctx, holder->signal_fd, TICK_MS) ||
        read(holder->signal_fd, &info, sizeof(info)) != sizeof(info) || info.ssi_signo == SIGCHLD) {
        return 0;
    }
    /* The terminal sends Ctrl-C to the job directly. */
    pid_t pid = holder->supervisor.process.pid;
    if (pid > 0 && (info.ssi_code != SI_KERNEL || info.ssi_signo == SIGHUP)) {
        kill(pid, (int)info.ssi_signo);
    }
    return (int)info.ssi_signo;
}

static void on_acquired(void *arg, const struct strongroom_result *result)
{
    struct holder *holder = arg;
    const struct command_context *ctx = holder->ctx;
    if (!holder->is_waiting) {
        return;
    }
    holder->is_waiting = false;
    if (result->code == STRONGROOM_OK) {
        holder->lock = *result->lock;
    } else if (result->code == STRONGROOM_EXPIRED) {
        holder->exit_code = WAIT_AGAIN;
    } else if (result->count > 0 && (ctx->options.flags & STRONGROOM_TRY)) {
        holder->exit_code = output_failure(ctx->command, EXIT_CONFLICT, "omit --try to wait for it",
                                           "another client holds the lock");
    } else if (result->count > 0) {
        holder->exit_code = output_failure(ctx->command, EXIT_CONFLICT, "increase --wait-timeout",
                                           "timed out waiting for the lock");
    } else {
        holder->exit_code = output_failed_call(ctx->command, result, sr_remote_hint(result));
    }
}

/* @timeout_ms: as in struct strongroom_options. */
static int wait_for_lock(struct holder *holder, uint32_t timeout_ms)
{
    struct command_context *ctx = holder->ctx;
    struct strongroom_options options = {
        .timeout_ms = timeout_ms, .flags = ctx->options.flags, .done = on_acquired, .arg = holder};
    holder->exit_code = EXIT_DONE;
    if (strongroom_acquire(ctx->client, command_arg(ctx, 0), holder->ttl_seconds, &options,
                           command_result(ctx)) != STRONGROOM_OK) {
        return command_fail(ctx);
    }
    holder->is_waiting = true;
    for (uint64_t iteration = 0; holder->is_waiting; iteration++) {
        int number = poll_once(holder);
        if (number != 0) {
            holder->is_waiting = false;
            return 128 + number;
        }
        if (iteration == 1000 / TICK_MS && holder->is_waiting && isatty(STDERR_FILENO)) {
            fputs("waiting for the lock\n", stderr);
        }
    }
    return holder->exit_code;
}

/* ---- Watching the key: read it with the fence, then watch from that revision ---- */

static struct strongroom_bytes key_of(const struct holder *holder)
{
    return (struct strongroom_bytes){holder->lock.key, holder->lock.key_size};
}

static void schedule_rewatch(struct holder *holder)
{
    int64_t now_ms = supervisor_now_ms();
    holder->unwatched_ms = holder->unwatched_ms != 0 ? holder->unwatched_ms : now_ms;
    holder->rewatch_ms = now_ms + REWATCH_MS;
}

static void on_change(void *arg, const struct strongroom_result *result)
{
    struct holder *holder = arg;
    struct strongroom_options options = {
        .timeout_ms = STRONGROOM_FOREVER, .done = on_change, .arg = holder};
    for (size_t i = 0; i < result->event_count; i++) {
        holder->is_lost |= result->events[i].is_delete;
    }
    if (result->code == STRONGROOM_OK && holder->ctx->stream != NULL &&
        strongroom_next(holder->ctx->stream, &options, NULL) == STRONGROOM_OK) {
        holder->unwatched_ms = 0;
    } else {
        schedule_rewatch(holder);
    }
}

static void on_read(void *arg, const struct strongroom_result *result)
{
    struct holder *holder = arg;
    struct command_context *ctx = holder->ctx;
    struct strongroom_options options = {
        .revision = result->revision + 1, .done = on_change, .arg = holder};
    holder->is_lost |= result->code == STRONGROOM_EXPIRED;
    if (result->code != STRONGROOM_OK || strongroom_watch(ctx->client, key_of(holder), &ctx->stream,
                                                          &options, NULL) != STRONGROOM_OK) {
        schedule_rewatch(holder);
    }
}

static void watch_if_due(struct holder *holder)
{
    struct command_context *ctx = holder->ctx;
    struct strongroom_options options = {.fence = &holder->lock, .done = on_read, .arg = holder};
    if (holder->rewatch_ms == 0 || supervisor_now_ms() < holder->rewatch_ms) {
        return;
    }
    holder->rewatch_ms = 0;
    strongroom_stream_close(ctx->stream);
    ctx->stream = NULL;
    if (strongroom_get(ctx->client, key_of(holder), &options, NULL) != STRONGROOM_OK) {
        schedule_rewatch(holder);
    }
}

/* ---- Running the job ---- */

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
    return strongroom_lease_left_ms(holder->ctx->client, holder->lock.lease);
}

static int64_t ttl_ms(const struct holder *holder)
{
    return holder->ttl_seconds * 1000;
}

/* Returns when the supervisor kills the job. The clock is read first, so a pause only makes that
 * earlier. */
static int64_t kill_deadline_ms(const struct holder *holder)
{
    int64_t now_ms = supervisor_now_ms();
    return now_ms + left_ms(holder) - ttl_ms(holder) / 25;
}

/* Returns why the job must stop, or NULL. */
static const char *stop_reason(const struct holder *holder)
{
    if (holder->is_lost) {
        return "the lock is lost";
    }
    if (left_ms(holder) <= ttl_ms(holder) / 4 + TICK_MS) {
        return "the lock could not be renewed in time";
    }
    bool is_unwatched = holder->unwatched_ms != 0 &&
                        supervisor_now_ms() - holder->unwatched_ms > ttl_ms(holder) * 3 / 4;
    return is_unwatched ? "the lock could not be watched" : NULL;
}

static void stop_child(struct holder *holder)
{
    struct child *process = &holder->supervisor.process;
    int64_t started_ms = supervisor_now_ms();
    if (child_reap(process)) {
        child_signal(process, SIGTERM, process->pid);
    }
    while (child_reap(process)) {
        int64_t waited_ms = supervisor_now_ms() - started_ms;
        if (waited_ms >= ttl_ms(holder) / 5 ||
            waited_ms >= (holder->is_lost ? GRACE_LOST_MS : GRACE_MAX_MS)) {
            child_signal(process, SIGKILL, 0);
        }
        poll_once(holder);
        supervisor_extend(&holder->supervisor, kill_deadline_ms(holder));
    }
}

/* Limits the timeout of a call to the remaining TTL of the lease. */
static struct strongroom_options lease_bounded_options(const struct holder *holder)
{
    int64_t left = left_ms(holder);
    return (struct strongroom_options){
        .timeout_ms = left < holder->ctx->remote.timeout_ms ? (uint32_t)left + 1 : 0};
}

/* Returns whether the key was deleted before the watch could report it. */
static bool is_key_deleted(struct holder *holder)
{
    struct strongroom_options options = lease_bounded_options(holder);
    options.fence = &holder->lock;
    return strongroom_get(holder->ctx->client, key_of(holder), &options, NULL) ==
           STRONGROOM_EXPIRED;
}

static int run_child(struct holder *holder)
{
    struct command_context *ctx = holder->ctx;
    struct supervisor *supervisor = &holder->supervisor;
    export_lock(&holder->lock);
    if (!supervisor_start(supervisor, "strongroom lock", ctx->args + 1, &holder->saved_mask,
                          kill_deadline_ms(holder))) {
        return output_failure(ctx->command, EXIT_FAILED, "free memory or processes, and try again",
                              "failed to start the command: %m");
    }
    holder->unwatched_ms = holder->rewatch_ms = supervisor_now_ms();
    const char *reason = NULL;
    int code = -1;
    while (code < 0 && reason == NULL) {
        watch_if_due(holder);
        poll_once(holder);
        supervisor_extend(supervisor, kill_deadline_ms(holder));
        child_reap(&supervisor->process);
        code = supervisor_exit_code(supervisor);
        reason = stop_reason(holder);
    }
    stop_child(holder);
    const char *hint = "check how far the command got, and run it again";
    if (code < 0 || supervisor_has_expired(supervisor)) {
        return output_failure(ctx->command, EXIT_LOST, hint, "%s, so the command was terminated",
                              reason != NULL ? reason : "the lock could not be renewed in time");
    }
    if (holder->is_lost || is_key_deleted(holder)) {
        return output_failure(ctx->command, EXIT_LOST, hint,
                              "the lock is lost, and the command has exited with %d", code);
    }
    return code;
}

static void release(struct holder *holder)
{
    struct strongroom_options options = lease_bounded_options(holder);
    if (left_ms(holder) > 0) {
        (void)strongroom_release(holder->ctx->client, &holder->lock, &options, NULL);
    }
}

/* Waits for the lock. After an outage that outlasts the lease, joins the queue again. */
static int acquire(struct holder *holder)
{
    const struct command_context *ctx = holder->ctx;
    bool is_bounded = ctx->wait_seconds > 0 || (ctx->options.flags & STRONGROOM_TRY) != 0;
    int64_t limit_ms = ctx->wait_seconds > 0 ? ctx->wait_seconds * 1000 : ctx->remote.timeout_ms;
    int64_t deadline_ms = supervisor_now_ms() + limit_ms;
    for (; !is_bounded || limit_ms > 0; limit_ms = deadline_ms - supervisor_now_ms()) {
        int code = wait_for_lock(holder, is_bounded ? (uint32_t)limit_ms : STRONGROOM_FOREVER);
        if (code != WAIT_AGAIN && (code != EXIT_DONE || stop_reason(holder) == NULL)) {
            return code;
        }
        release(holder);
    }
    return output_failure(ctx->command, EXIT_FAILED, "check `strongroom status`, and try again",
                          "the lease could not be renewed while waiting for the lock");
}

static int hold_lock(struct command_context *ctx)
{
    static const int numbers[] = {SIGCHLD, SIGHUP, SIGINT, SIGQUIT, SIGTERM};
    static struct holder holder; /* callbacks may run until the client is closed */
    holder.ctx = ctx;
    holder.ttl_seconds = option_number(ctx, "--ttl", DEFAULT_TTL_SECONDS);
    command_client(ctx);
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
        return output_failure(ctx->command, EXIT_FAILED, "raise `ulimit -n`", "signalfd: %m");
    }
    sigprocmask(SIG_BLOCK, &signals, &holder.saved_mask);
    int code = acquire(&holder);
    code = code == EXIT_DONE ? run_child(&holder) : code;
    release(&holder);
    close(holder.signal_fd);
    return code;
}

const struct command lock_commands[] = {
    COMMAND(
        "lock", "NAME -- COMMAND [ARGUMENT]...", hold_lock, "run a command while holding a lock",
        "Acquires the lock NAME, runs COMMAND, releases the lock, and exits with the code of "
        "COMMAND. Processes that COMMAND leaves behind are terminated first. If the lock is lost "
        "or about to expire, all of its processes receive SIGTERM, and the exit code is 6. SIGKILL "
        "follows after a fifth of the TTL, but after at most 10 seconds, or 1 second if the lock "
        "is lost.\n"
        "A machine can be paused for longer than the TTL, so write records with --fence, and pass "
        "the fencing token to other systems. COMMAND receives these variables:\n"
        "STRONGROOM_LOCK_TOKEN\tthe fencing token, which increases with each holder\n"
        "STRONGROOM_LOCK_KEY\tthe key that exists while the lock is held\n"
        "STRONGROOM_LOCK_LEASE\tthe lease of the lock",
        OPTIONS(OPTION("--ttl DURATION", "how long the lock outlives this process (default: 15s)",
                       .is_duration = true, .min = 1, .max = COMMAND_SECONDS_MAX),
                OPTION("--try", "exit with 4 if another client holds the lock"),
                WAIT_TIMEOUT_OPTION("after this time, exit with 4 if the lock is still held, or "
                                    "with 1 if the cluster is unavailable")),
        REMOTE_OPTIONS),
    {0}};
