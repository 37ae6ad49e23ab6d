/* SPDX-License-Identifier: Apache-2.0
 *
 * Fails a test with the label single-threaded if it starts a thread. ThreadSanitizer does not run
 * such tests, so a wrong label would hide races.
 */
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

int pthread_create(pthread_t *restrict thread, const pthread_attr_t *restrict attributes,
                   void *(*start)(void *), void *restrict arg)
{
    (void)thread;
    (void)attributes;
    (void)start;
    (void)arg;
    (void)fputs("this test starts a thread: remove its label single-threaded\n", stderr);
    abort();
}
