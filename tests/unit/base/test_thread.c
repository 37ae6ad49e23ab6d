/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the signal mask of new threads.
 */
#include "tests/unit/cmocka.h"

#include <signal.h>

#include "base/thread.h"

static void *read_mask(void *mask)
{
    pthread_sigmask(SIG_SETMASK, NULL, mask);
    return NULL;
}

/* Client loops read the memory-mapped database, so they must reach the node's fault handlers. */
static void a_thread_handles_only_its_own_faults(void **state)
{
    (void)state;
    pthread_t thread;
    sigset_t mask;
    assert_int_equal(sr_thread_start(&thread, "sr-test", read_mask, &mask), 0);
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_true(sigismember(&mask, SIGTERM) && sigismember(&mask, SIGPIPE));
    assert_false(sigismember(&mask, SIGBUS) || sigismember(&mask, SIGSEGV));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_thread_handles_only_its_own_faults)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
