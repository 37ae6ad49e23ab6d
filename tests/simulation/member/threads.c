/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements coroutines with ucontext, and replaces the product's blocking calls.
 */
#include "tests/simulation/member/threads.h"

#include <errno.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <ucontext.h>

#include "base/alloc.h"
#include "base/clock.h"
#include "tests/simulation/world.h"
#include "tests/wrap.h"

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/asan_interface.h>
#define BEGIN_SWITCH __sanitizer_start_switch_fiber
#define END_SWITCH   __sanitizer_finish_switch_fiber
#else
#define ASAN_UNPOISON_MEMORY_REGION(address, size) ((void)(address))
#define BEGIN_SWITCH(saved, stack, size)           ((void)(saved))
#define END_SWITCH(saved, stack, size)             ((void)(saved))
#endif

#define STACK_BYTES ((size_t)1024 * 1024)
#define POLL_NS     (50 * WORLD_MS)

struct thread {
    ucontext_t context;
    ucontext_t caller;
    void *stack;
    const void *caller_stack;
    size_t caller_stack_bytes;
    void *(*run)(void *arg);
    void *arg;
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

static void suspend(struct thread *thread)
{
    void *saved = NULL;
    BEGIN_SWITCH(thread->wake_ns == WORLD_NEVER ? NULL : &saved, thread->caller_stack,
                 thread->caller_stack_bytes);
    sr_check(swapcontext(&thread->context, &thread->caller) == 0);
    END_SWITCH(saved, &thread->caller_stack, &thread->caller_stack_bytes);
}

static void resume(struct thread *thread)
{
    void *saved = NULL;
    current = thread;
    BEGIN_SWITCH(&saved, thread->stack, STACK_BYTES);
    sr_check(swapcontext(&thread->caller, &thread->context) == 0);
    END_SWITCH(saved, NULL, NULL);
    current = NULL;
}

static void run_current(void)
{
    END_SWITCH(NULL, &current->caller_stack, &current->caller_stack_bytes);
    (void)current->run(current->arg);
    current->wake_ns = WORLD_NEVER;
    suspend(current);
}

void threads_sleep(uint64_t ns)
{
    if (current != NULL) {
        current->wake_ns = current_member->world->now_ns + ns + 1;
        current->skipped_ns += current_member->alive ? 0 : ns;
        suspend(current);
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
        ASAN_UNPOISON_MEMORY_REGION(thread->stack, STACK_BYTES); /* its last frames never return */
        sr_check(thread->wake_ns == WORLD_NEVER && munmap(thread->stack, STACK_BYTES) == 0);
        sr_free(thread);
    }
}

/* ---- Replacements ---- */

static void init_context(struct thread *thread)
{
    thread->stack = mmap(NULL, STACK_BYTES, PROT_READ | PROT_WRITE,
                         MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
    sr_check(thread->stack != MAP_FAILED && getcontext(&thread->context) == 0);
    thread->context.uc_stack = (stack_t){.ss_sp = thread->stack, .ss_size = STACK_BYTES};
    makecontext(&thread->context, run_current, 0);
}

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
    thread->run = run;
    thread->arg = arg;
    init_context(thread);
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
