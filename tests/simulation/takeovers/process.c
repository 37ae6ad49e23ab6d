/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the threads of all simulated processes as coroutines in virtual time, and replaces the
 * product's clocks and blocking calls. A thread runs until it sleeps, or waits for a target.
 *
 * A process can crash at each *step*: before and after a request to a target, at a proposal, and,
 * in a takeover, at each sync of a file.
 */
#include <errno.h>
#include <string.h>
#include <sys/file.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/thread.h"
#include "tests/simulation/coroutine.h"
#include "tests/simulation/takeovers/world.h"

#define THREADS_MAX 256
#define POLL_MS     5
#define MS_NS       UINT64_C(1000000)
#define EPOCH_MS    UINT64_C(1800000000000) /* of the wall clocks */

struct thread {
    struct coroutine *coroutine; /* NULL: it has exited */
    struct process *process;
    uint64_t wake_ms;
};

static struct thread *threads[THREADS_MAX]; /* those that have not ended, oldest first */
static size_t thread_count;
static struct thread *current;

/* ---- Scheduling ---- */

struct process *process_current(void)
{
    return current != NULL ? current->process : NULL;
}

static struct thread *add_thread(struct process *process, void *(*run)(void *arg), void *arg)
{
    struct thread *thread = sr_zalloc(sizeof(*thread));
    sr_check(thread_count < THREADS_MAX);
    *thread = (struct thread){coroutine_new(run, arg), process, world.now_ms};
    threads[thread_count++] = thread;
    return thread;
}

void process_spawn(struct process *process, void *(*run)(void *arg), void *arg)
{
    process->started_ms = world.now_ms;
    (void)add_thread(process, run, arg);
}

void process_sleep(uint64_t ms)
{
    sr_check(current != NULL);
    current->wake_ms = world.now_ms + ms;
    coroutine_suspend();
}

/* Removes the threads that have exited, and returns the one that is due first, or NULL. */
static struct thread *next_thread(void)
{
    struct thread *next = NULL;
    size_t kept = 0;
    for (size_t i = 0; i < thread_count; i++) {
        struct thread *thread = threads[i];
        if (thread->process->is_dead || coroutine_has_returned(thread->coroutine)) {
            coroutine_free(SR_TAKE(thread->coroutine));
        } else {
            threads[kept++] = thread;
            next = next == NULL || thread->wake_ms < next->wake_ms ? thread : next;
        }
    }
    thread_count = kept;
    return next;
}

void processes_run_until(uint64_t until_ms)
{
    while ((current = next_thread()) != NULL && current->wake_ms <= until_ms) {
        world.now_ms = current->wake_ms;
        coroutine_resume(current->coroutine);
    }
    current = NULL;
    world.now_ms = until_ms;
}

/* ---- Crashes ---- */

void process_kill(struct process *process)
{
    process->is_dead = true;
    if (process->node != NULL) {
        world_trace("machine %u stops", process->machine->number);
        process->machine->node = NULL;
    }
    if (process == process_current()) {
        coroutine_suspend();
    }
}

void process_step(void)
{
    struct process *process = process_current();
    if (process == NULL || process->steps_left == 0 || --process->steps_left > 0 ||
        !world.has_faults) {
        return;
    }
    world_trace("a process crashes on machine %u", process->machine->number);
    if (process->run != NULL) {
        world_count(COUNT_CRASHED_TAKEOVERS);
    }
    process->machine->power_on_ms = world.now_ms + world_between(100, 5000);
    process_kill(process);
}

/* The files keep what was written, so a sync only marks a step. That of a serving node is none: the
 * history must know whether an entry is in the log. */
static int sync_step(int fd)
{
    (void)fd;
    if (current != NULL && current->process->run != NULL) {
        process_step();
    }
    return 0;
}

WRAP_CHECKED(int, fsync, (int fd))
{
    return sync_step(fd);
}

WRAP_CHECKED(int, fdatasync, (int fd))
{
    return sync_step(fd);
}

/* A crashed process keeps its descriptors, and would keep its locks. See operator_has_locked. */
WRAP_CHECKED(int, flock, (int fd, int operation))
{
    (void)fd;
    (void)operation;
    return 0;
}

/* ---- Clocks ---- */

WRAP_CHECKED(uint64_t, sr_clock_monotonic_ns, (void))
{
    return world.now_ms * MS_NS;
}

WRAP_CHECKED(uint64_t, sr_clock_boot_ms, (void))
{
    return world.now_ms;
}

WRAP_CHECKED(uint64_t, sr_clock_wall_ms, (void))
{
    return EPOCH_MS + world.now_ms + (current != NULL ? current->process->machine->skew_ms : 0);
}

/* Ignores signals, because these threads also poll. */
WRAP_CHECKED(bool, sr_clock_wait,
             (pthread_cond_t * cond, pthread_mutex_t *mutex, uint64_t until_ns))
{
    (void)cond;
    if (until_ns <= world.now_ms * MS_NS) {
        return false;
    }
    pthread_mutex_unlock(mutex);
    process_sleep((until_ns + MS_NS - 1) / MS_NS - world.now_ms);
    pthread_mutex_lock(mutex);
    return true;
}

WRAP_CHECKED(bool, sr_clock_sleep, (uint64_t ms, const atomic_bool *stop))
{
    process_sleep(ms);
    return stop == NULL || !*stop;
}

/* ---- Threads ---- */

/* Two kinds of helpers wait for signals. If they fail to start, the product does their work itself.
 */
WRAP_CHECKED(int, sr_thread_start,
             (pthread_t * ret, const char *name, void *(*run)(void *), void *arg))
{
    if (strcmp(name, "sr-pipeline") == 0 || strcmp(name, "sr-snap-check") == 0) {
        return EAGAIN;
    }
    *ret = (pthread_t)add_thread(current->process, run, arg);
    return 0;
}

WRAP_CHECKED(int, pthread_join, (pthread_t id, void **ret))
{
    const struct thread *thread = (const struct thread *)id; /* NOLINT: it was a pointer */
    sr_check(ret == NULL);
    while (thread->coroutine != NULL) {
        process_sleep(POLL_MS);
    }
    return 0;
}

WRAP_CHECKED(int, pthread_mutex_lock, (pthread_mutex_t * mutex))
{
    while (pthread_mutex_trylock(mutex) != 0) {
        process_sleep(POLL_MS);
    }
    return 0;
}

/* These would slow down the entire simulator. */
WRAP(int, setpriority, (int which, id_t who, int priority))
{
    (void)which;
    (void)who;
    (void)priority;
    return 0;
}

WRAP_CHECKED(void, sr_background_thread, (void))
{
}
