/* SPDX-License-Identifier: Apache-2.0
 *
 * Sets up the process of a test program, and creates its temporary directories.
 */
#include "tests/unit/environment.h"

#include <fnmatch.h>
#include <ftw.h>
#include <limits.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/check.h"

#define MEMORY           "/dev/shm"
#define MEMORY_BYTES_MIN (4ULL << 30) /* enough for several tests at once */

static char root[PATH_MAX];
static pid_t root_owner;

/* ---- Directories ---- */

static void create_from(const char *template, char ret_path[TEST_PATH_BYTES])
{
    (void)snprintf(ret_path, TEST_PATH_BYTES, "%s", template);
    sr_check(mkdtemp(ret_path) != NULL);
}

void test_directory_create(char ret_path[TEST_PATH_BYTES])
{
    create_from("/proc/self/cwd/XXXXXX", ret_path);
}

void test_directory_create_in_memory(char ret_path[TEST_PATH_BYTES])
{
    if (access(MEMORY, W_OK) == 0) {
        create_from(MEMORY "/strongroom-XXXXXX", ret_path);
    } else {
        test_directory_create(ret_path);
    }
}

static int remove_entry(const char *path, const struct stat *status, int type, struct FTW *walk)
{
    (void)status;
    (void)type;
    (void)walk;
    return remove(path);
}

void test_directory_remove(const char *path)
{
    sr_check(nftw(path, remove_entry, 16, FTW_DEPTH | FTW_PHYS) == 0);
}

/* ---- The process ---- */

static const char *parent_of_root(void)
{
    const char *chosen = getenv("TMPDIR");
    struct statvfs memory;
    if (chosen != NULL && chosen[0] != 0) {
        return chosen;
    }
    bool has_space = access(MEMORY, W_OK) == 0 && statvfs(MEMORY, &memory) == 0 &&
                     (unsigned long long)memory.f_bavail * memory.f_frsize >= MEMORY_BYTES_MIN;
    return has_space ? MEMORY : "/tmp";
}

static void remove_root(void)
{
    if (getpid() == root_owner) { /* not in a forked child */
        test_directory_remove(root);
    }
}

static void enter_root(void)
{
    (void)snprintf(root, sizeof(root), "%s/strongroom-XXXXXX", parent_of_root());
    if (mkdtemp(root) == NULL || chdir(root) != 0 || getcwd(root, sizeof(root)) == NULL) {
        perror(root);
        exit(1);
    }
    root_owner = getpid();
    sr_check(atexit(remove_root) == 0);
}

static bool is_allowed(const char *variable)
{
    static const char *const patterns[] = {"PATH=*",   "LD_LIBRARY_PATH=*", "*SAN_OPTIONS=*",
                                           "CMOCKA_*", "STRONGROOM_SOAK=*", "STRONGROOM_TEST_*"};
    for (size_t i = 0; i < sizeof(patterns) / sizeof(patterns[0]); i++) {
        if (fnmatch(patterns[i], variable, 0) == 0) {
            return true;
        }
    }
    return false;
}

static void filter_variables(void)
{
    char **kept = environ;
    for (char **variable = environ; *variable != NULL; variable++) {
        if (is_allowed(*variable)) {
            *kept++ = *variable;
        }
    }
    *kept = NULL;
}

__attribute__((constructor)) static void isolate(void)
{
    (void)umask(022); /* so that a file that must be private is not private by accident */
    (void)signal(SIGPIPE, SIG_IGN);
    enter_root();
    filter_variables();
    sr_check(setenv("HOME", root, 1) == 0 && setenv("TMPDIR", root, 1) == 0);
    /* Not UTC, so that any use of local time shows. */
    sr_check(setenv("TZ", "<+0545>-5:45", 1) == 0);
}
