/* SPDX-License-Identifier: Apache-2.0
 *
 * Copies and removes directories.
 */
#include "tests/simulation/member/files.h"

#include <dirent.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"

void files_make_dir(const char *path)
{
    sr_check(mkdir(path, 0700) == 0);
}

void files_remove_dir(const char *path)
{
    DIR *dir = opendir(path);
    sr_check(dir != NULL);
    const struct dirent *entry = NULL;
    while ((entry = readdir(dir)) != NULL) {
        if (entry->d_name[0] != '.') {
            sr_check(unlinkat(dirfd(dir), entry->d_name, 0) == 0);
        }
    }
    closedir(dir);
    sr_check(rmdir(path) == 0);
}

static int remove_entry(const char *path, const struct stat *stat, int type, struct FTW *walk)
{
    (void)stat;
    (void)type;
    (void)walk;
    return remove(path);
}

void files_remove_tree(const char *path)
{
    sr_check(nftw(path, remove_entry, 8, FTW_DEPTH | FTW_PHYS) == 0);
}

static void copy_file(int from_dir, int to_dir, const char *name)
{
    struct stat stat;
    int from = openat(from_dir, name, O_RDONLY | O_CLOEXEC);
    int to = openat(to_dir, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    sr_check(from >= 0 && to >= 0 && fstat(from, &stat) == 0);
    off_t left = stat.st_size;
    while (left > 0) {
        ssize_t sent = sendfile(to, from, NULL, (size_t)left);
        sr_check(sent > 0);
        left -= sent;
    }
    close(from);
    close(to);
}

void files_copy(const char *from, const char *to)
{
    DIR *from_dir = opendir(from);
    DIR *to_dir = opendir(to);
    sr_check(from_dir != NULL && to_dir != NULL);
    const struct dirent *entry = NULL;
    while ((entry = readdir(from_dir)) != NULL) {
        if (entry->d_name[0] != '.') {
            copy_file(dirfd(from_dir), dirfd(to_dir), entry->d_name);
        }
    }
    closedir(from_dir);
    closedir(to_dir);
}
