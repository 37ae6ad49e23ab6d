/* SPDX-License-Identifier: Apache-2.0
 *
 * Isolates a test program from the shell that starts it. Before main runs, the program has only the
 * variables that environment.c lists, a fixed umask and time zone, and a new working directory,
 * which is also HOME and TMPDIR and is removed at exit. SIGPIPE is ignored, as in the daemon.
 *
 * The functions may be called on any thread, and abort on failure.
 */
#ifndef SR_TESTS_UNIT_ENVIRONMENT_H
#define SR_TESTS_UNIT_ENVIRONMENT_H

#define TEST_PATH_BYTES 32

/* Creates an empty directory in the working directory. Its path is absolute, and short however long
 * TMPDIR is. It is valid in a child process only until that changes its working directory, as
 * mkdir -p does; a shell should enter it with cd -P. */
void test_directory_create(char ret_path[TEST_PATH_BYTES]);
/* Likewise, but in /dev/shm if possible, for tests that sync thousands of small files. The caller
 * must remove the directory. */
void test_directory_create_in_memory(char ret_path[TEST_PATH_BYTES]);
/* Removes @path recursively. */
void test_directory_remove(const char *path);

#endif
