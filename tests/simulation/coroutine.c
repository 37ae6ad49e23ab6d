/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements coroutines with ucontext, and reports each switch to AddressSanitizer.
 */
#include "tests/simulation/coroutine.h"

#include <sys/mman.h>
#include <ucontext.h>

#include "base/alloc.h"
#include "base/check.h"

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

struct coroutine {
    ucontext_t context;
    ucontext_t caller;
    void *stack;
    const void *caller_stack;
    size_t caller_stack_bytes;
    void *(*run)(void *arg);
    void *arg;
    bool has_returned;
};

static struct coroutine *running;

static void start(void)
{
    END_SWITCH(NULL, &running->caller_stack, &running->caller_stack_bytes);
    (void)running->run(running->arg);
    running->has_returned = true;
    coroutine_suspend();
}

static void init_context(struct coroutine *coroutine)
{
    coroutine->stack = mmap(NULL, STACK_BYTES, PROT_READ | PROT_WRITE,
                            MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
    sr_check(coroutine->stack != MAP_FAILED && getcontext(&coroutine->context) == 0);
    coroutine->context.uc_stack = (stack_t){.ss_sp = coroutine->stack, .ss_size = STACK_BYTES};
    makecontext(&coroutine->context, start, 0);
}

struct coroutine *coroutine_new(void *(*run)(void *arg), void *arg)
{
    struct coroutine *coroutine = sr_zalloc(sizeof(*coroutine));
    coroutine->run = run;
    coroutine->arg = arg;
    init_context(coroutine);
    return coroutine;
}

void coroutine_free(struct coroutine *coroutine)
{
    ASAN_UNPOISON_MEMORY_REGION(coroutine->stack, STACK_BYTES); /* its last frames never return */
    sr_check(coroutine != running && munmap(coroutine->stack, STACK_BYTES) == 0);
    sr_free(coroutine);
}

void coroutine_resume(struct coroutine *coroutine)
{
    void *saved = NULL;
    sr_check(running == NULL && !coroutine->has_returned);
    running = coroutine;
    BEGIN_SWITCH(&saved, coroutine->stack, STACK_BYTES);
    sr_check(swapcontext(&coroutine->caller, &coroutine->context) == 0);
    END_SWITCH(saved, NULL, NULL);
    running = NULL;
}

void coroutine_suspend(void)
{
    struct coroutine *coroutine = running;
    void *saved = NULL;
    BEGIN_SWITCH(coroutine->has_returned ? NULL : &saved, coroutine->caller_stack,
                 coroutine->caller_stack_bytes);
    sr_check(swapcontext(&coroutine->context, &coroutine->caller) == 0);
    END_SWITCH(saved, &coroutine->caller_stack, &coroutine->caller_stack_bytes);
}

bool coroutine_has_returned(const struct coroutine *coroutine)
{
    return coroutine->has_returned;
}
