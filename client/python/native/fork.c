/* SPDX-License-Identifier: Apache-2.0
 *
 * Makes fork safe. A thread that was inside OpenSSL would leave its global locks held in the child,
 * and a server that preloads its application forks just while a new client makes its handshakes.
 */
#include "native.h"

unsigned native_forks;
static pthread_rwlock_t lock = PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;

void fork_block(void)
{
    pthread_rwlock_rdlock(&lock);
}

void fork_unblock(void)
{
    pthread_rwlock_unlock(&lock);
}

static void before_fork(void)
{
    pthread_rwlock_wrlock(&lock);
}

static void in_child(void)
{
    native_forks++;
    pthread_rwlock_unlock(&lock); /* for ThreadSanitizer; glibc does not recognize its owner */
    lock = (pthread_rwlock_t)PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;
}

bool fork_init(void)
{
    return pthread_atfork(before_fork, fork_unblock, in_child) == 0;
}
