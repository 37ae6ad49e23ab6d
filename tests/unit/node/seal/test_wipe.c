/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that secrets are wiped from physical memory. vmsplice lets a pipe keep a page of a process,
 * so the test can read it after the process has released it.
 */
#include "tests/unit/cmocka.h"

#include <fcntl.h>
#include <pthread.h>
#include <stdbool.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/secret.h"
#include "node/seal/wipe.h"

#define SECRET "the key"

static char *arguments[] = {(char[]){"test_wipe"}, (char[]){"again"}, NULL};

static void *wipe(void *arg)
{
    (void)arg;
    sr_wipe_prepare();
    sr_wipe_and_exec(arguments, environ, 1);
}

static void run_child(int out, bool wipes)
{
    char stack[sizeof(SECRET)];
    char *places[] = {stack, sr_alloc(100), sr_secret_alloc(100)};
    for (size_t i = 0; i < 3; i++) {
        memcpy(places[i], SECRET, sizeof(SECRET));
        if (vmsplice(out, &(struct iovec){places[i], sizeof(SECRET)}, 1, 0) < 0) {
            _exit(1);
        }
    }
    pthread_t thread;
    if (wipes && pthread_create(&thread, NULL, wipe, NULL) == 0) {
        pthread_join(thread, NULL);
    }
    execv("/proc/self/exe", arguments);
    _exit(1);
}

static int secrets_left(bool wipes)
{
    int ends[2];
    assert_int_equal(pipe(ends) + prctl(PR_SET_CHILD_SUBREAPER, 1), 0);
    if (fork() == 0) {
        run_child(ends[1], wipes);
    }
    close(ends[1]);
    for (int status = 0; wait(&status) > 0;) {
        assert_true(WIFEXITED(status)); /* the wiper has survived its work */
    }
    char found[3][sizeof(SECRET)];
    if (read(ends[0], found, sizeof(found)) != sizeof(found)) {
        skip(); /* containers may forbid vmsplice */
    }
    close(ends[0]);
    return (found[0][0] != 0) + (found[1][0] != 0) + (found[2][0] != 0);
}

static void execve_alone_leaves_secrets_and_the_wiper_none(void **state)
{
    (void)state;
    assert_int_equal(secrets_left(false), 3);
    assert_int_equal(secrets_left(true), 0);
}

int main(int argc, char **argv)
{
    (void)argv;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(execve_alone_leaves_secrets_and_the_wiper_none)};
    return argc > 1 ? 0 : cmocka_run_group_tests(tests, NULL, NULL);
}
