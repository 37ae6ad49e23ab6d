/* SPDX-License-Identifier: Apache-2.0
 *
 * Schedules a member's coroutines, and replaces the product's blocking calls.
 */
#include "tests/simulation/member/threads.h"

#include <errno.h>
#include <sys/resource.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "tests/simulation/coroutine.h"
#include "tests/simulation/world.h"
#include "tests/wrap.h"

#define POLL_NS (50 * WORLD_MS)

struct thread {
    struct coroutine *coroutine;
    uint64_t wake_ns;           /* WORLD_NEVER: it has returned */
    uint64_t skipped_ns;        /* of sleep, since its member died */
    struct sr_mailbox *mailbox; /* a message there also wakes it */
};

static struct member *current_member;
static struct thread *current;

void threads_enter(struct member *member)
{
    current_member = member;
}

struct member *threads_member(void)
{
    return current_member;
}

uint64_t threads_clock_ns(void)
{
    return member_clock_ns(current_member) + (current != NULL ? current->skipped_ns : 0);
}

/* ---- Switching ---- */

static void resume(struct thread *thread)
{
    current = thread;
    coroutine_resume(thread->coroutine);
    current = NULL;
    if (coroutine_has_returned(thread->coroutine)) {
        thread->wake_ns = WORLD_NEVER;
    }
}

void threads_sleep(uint64_t ns)
{
    if (current != NULL) {
        current->wake_ns = current_member->world->now_ns + ns + 1;
        current->skipped_ns += current_member->alive ? 0 : ns;
        coroutine_suspend();
    }
}

void threads_step(struct member *member)
{
    struct threads *threads = &member->threads;
    threads->next_ns = WORLD_NEVER;
    threads_enter(member);
    for (size_t i = 0; i < threads->count; i++) {
        struct thread *thread = threads->list[i];
        if (thread->wake_ns <= member->world->now_ns ||
            (thread->mailbox != NULL && thread->mailbox->head != NULL)) {
            resume(thread);
        }
        world_earlier(&threads->next_ns, thread->wake_ns);
    }
    threads_enter(NULL);
}

void threads_close(struct member *member)
{
    while (member->threads.count > 0) {
        struct thread *thread = member->threads.list[--member->threads.count];
        sr_check(thread->wake_ns == WORLD_NEVER);
        coroutine_free(thread->coroutine);
        sr_free(thread);
    }
}

/* ---- Replacements ---- */

/* Helper threads, as for a snapshot, fail to start. The product then does their work itself. */
WRAP(int, pthread_create,
     (pthread_t * ret, const pthread_attr_t *attributes, void *(*run)(void *), void *arg))
{
    (void)attributes;
    if (current_member == NULL || current != NULL) {
        return EAGAIN;
    }
    struct threads *threads = &current_member->threads;
    struct thread *thread = sr_zalloc(sizeof(*thread));
    sr_check(threads->count < THREADS_MAX);
    thread->coroutine = coroutine_new(run, arg);
    *ret = (pthread_t)threads->count;
    threads->list[threads->count++] = thread;
    return 0;
}

WRAP(int, pthread_setname_np, (pthread_t id, const char *name))
{
    (void)id;
    (void)name;
    return 0;
}

/* Runs each thread of a dead member once. */
static void run_all(void)
{
    const struct threads *threads = &current_member->threads;
    sr_check(!current_member->alive);
    for (size_t i = 0; i < threads->count; i++) {
        if (threads->list[i]->wake_ns != WORLD_NEVER) {
            resume(threads->list[i]);
        }
    }
}

WRAP(int, pthread_join, (pthread_t id, void **ret))
{
    sr_check(ret == NULL);
    while (current_member->threads.list[id]->wake_ns != WORLD_NEVER) {
        run_all();
    }
    return 0;
}

WRAP(int, pthread_mutex_lock, (pthread_mutex_t * mutex))
{
    if (current == NULL) {
        return __real_pthread_mutex_lock(mutex);
    }
    while (pthread_mutex_trylock(mutex) != 0) {
        threads_sleep(POLL_NS);
    }
    return 0;
}

/* Ignores signals: these threads also poll. */
WRAP(bool, sr_clock_wait, (pthread_cond_t * cond, pthread_mutex_t *mutex, uint64_t until_ns))
{
    if (current == NULL) {
        return __real_sr_clock_wait(cond, mutex, until_ns);
    }
    if (until_ns <= threads_clock_ns()) {
        return false;
    }
    pthread_mutex_unlock(mutex);
    threads_sleep(until_ns - threads_clock_ns());
    pthread_mutex_lock(mutex);
    return true;
}

WRAP(bool, sr_clock_sleep, (uint64_t ms, const atomic_bool *stop))
{
    threads_sleep(ms * WORLD_MS);
    return stop == NULL || !*stop;
}

WRAP(void, sr_mailbox_wait, (struct sr_mailbox * box, int64_t timeout_ms))
{
    sr_check(current != NULL && timeout_ms >= 0);
    current->mailbox = box;
    threads_sleep((uint64_t)timeout_ms * WORLD_MS);
    current->mailbox = NULL;
}

/* These would slow down the entire simulator. */
WRAP(int, setpriority, (int which, id_t who, int priority))
{
    return current != NULL ? 0 : __real_setpriority(which, who, priority);
}

WRAP(void, sr_background_thread, (void))
{
}
