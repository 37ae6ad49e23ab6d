/* SPDX-License-Identifier: Apache-2.0
 *
 * Counts a writer's steps, and shuts down its file system.
 */
#include "tests/power-cut/steps.h"

#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/check.h"

#define SHUTDOWN _IOR('X', 125, uint32_t)

static const char *cut_dir;
static uint32_t cut_flag;
static long steps_left = -1;

void cut_after(const char *dir, const char *steps, const char *flag)
{
    cut_dir = dir;
    cut_flag = (uint32_t)strtoul(flag, NULL, 10);
    steps_left = strtol(steps, NULL, 10);
}

void cut(const char *name)
{
    sr_check(ioctl(open(cut_dir, O_RDONLY | O_CLOEXEC), SHUTDOWN, &cut_flag) == 0);
    puts(name);
    fflush(stdout);
    _exit(0);
}

static void step(const char *name)
{
    if (steps_left-- == 0) {
        cut(name);
    }
}

ssize_t pwrite(int fd, const void *buf, size_t n, off_t offset)
{
    step("pwrite");
    return syscall(SYS_pwrite64, fd, buf, n, offset);
}

int fsync(int fd)
{
    step("fsync");
    return (int)syscall(SYS_fsync, fd);
}

int fdatasync(int fildes)
{
    step("fdatasync");
    return (int)syscall(SYS_fdatasync, fildes);
}

int unlinkat(int fd, const char *name, int flags)
{
    step("unlinkat");
    return (int)syscall(SYS_unlinkat, fd, name, flags);
}
