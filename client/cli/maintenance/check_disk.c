/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom check disk times synced writes, in a file that has no name.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

#include "client/cli/commands.h"
#include "client/cli/output.h"

#define SAMPLES 500

static double now_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec * 1e3 + (double)now.tv_nsec / 1e6;
}

static int compare(const void *a, const void *b)
{
    double gap = *(const double *)a - *(const double *)b;
    return (gap > 0) - (gap < 0);
}

int check_disk(const char *dir)
{
    char block[4096];
    double ms[SAMPLES];
    double total = 0;
    size_t count = 0;
    int fd = open(dir, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
    bool ok = fd >= 0 && getrandom(block, sizeof(block), 0) > 0;
    while (ok && count < SAMPLES && total < 3000) {
        double start = now_ms();
        errno = ENOSPC; /* for a short write */
        ok = write(fd, block, sizeof(block)) == sizeof(block) && fdatasync(fd) == 0;
        ms[count] = now_ms() - start;
        total += ms[count++];
    }
    int error = errno;
    if (fd >= 0) {
        close(fd);
    }
    if (!ok) {
        return output_failure("strongroom check disk", EXIT_FAILED,
                              "name a writable directory on a local disk", "%s: %s", dir,
                              strerror(error));
    }
    qsort(ms, count, sizeof(*ms), compare);
    double p99 = ms[count * 99 / 100];
    double rate = 1e3 * (double)count / total;
    output_result(
        json_pack("{sfsfsf}", "p50_ms", ms[count / 2], "p99_ms", p99, "syncs_per_second", rate),
        "A synced write of 4 KiB takes %.2f ms (p99: %.2f ms).\n"
        "That bears about %.0f puts/s in sequence. Concurrent puts share a sync.\n",
        ms[count / 2], p99, rate);
    return EXIT_DONE;
}
