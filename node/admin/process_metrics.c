/* SPDX-License-Identifier: Apache-2.0
 *
 * Exports process metrics from /proc and getrusage, under the names that the Prometheus client
 * libraries use. Metrics that cannot be read are omitted.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "base/dir.h"
#include "base/file.h"
#include "node/admin/exposition.h"
#include "node/admin/metrics_page.h"

/* Fields of /proc/self/stat (proc(5)), counted from after the process name, which may contain
 * spaces and parentheses. */
enum { STAT_START = 19, STAT_RSS = 21, STAT_FIELDS = 22 };

static size_t read_stat(long long fields[STAT_FIELDS])
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    if (sr_file_read("/proc/self/stat", SIZE_MAX, &text, NULL) != SR_OK) {
        return 0;
    }
    char *at = strrchr((char *)text.data, ')');
    if (at == NULL || at[1] != ' ' || at[2] == 0) {
        return 0;
    }
    at += 3; /* skip field 0, the state: it is a letter */
    size_t count = 1;
    fields[0] = 0;
    while (count < STAT_FIELDS) {
        char *end = NULL;
        fields[count] = strtoll(at, &end, 10);
        if (end == at) {
            break;
        }
        at = end;
        count++;
    }
    return count;
}

static long long count_open_files(void)
{
    SR_AUTO(sr_dir_close) struct sr_dir dir = {0};
    if (!sr_dir_read(&dir, AT_FDCWD, "/proc/self/fd")) {
        return -1;
    }
    long long count = -1; /* exclude the descriptor of the listing */
    while (sr_dir_next(&dir) != NULL) {
        count++;
    }
    return count;
}

static double seconds(struct timeval time)
{
    return (double)time.tv_sec + (double)time.tv_usec / 1e6;
}

static void put_cpu(struct sr_buf *page)
{
    struct rusage usage;
    if (getrusage(RUSAGE_SELF, &usage) != 0) {
        return;
    }
    sr_exposition_header(page, "process_cpu_seconds_total", "CPU time used, user and system.",
                         SR_FAMILY_COUNTER);
    sr_exposition_real(page, "process_cpu_seconds_total", "",
                       seconds(usage.ru_utime) + seconds(usage.ru_stime));
}

/* Returns the start of the process as a Unix time. The kernel counts from boot, and the wall clock
 * may have been set since then, so both clocks are read now. */
static double start_time(long long ticks_after_boot)
{
    struct timespec wall;
    struct timespec boot;
    if (clock_gettime(CLOCK_REALTIME, &wall) != 0 || clock_gettime(CLOCK_BOOTTIME, &boot) != 0) {
        return 0;
    }
    double booted =
        (double)(wall.tv_sec - boot.tv_sec) + (double)(wall.tv_nsec - boot.tv_nsec) / 1e9;
    return booted + (double)ticks_after_boot / (double)sysconf(_SC_CLK_TCK);
}

static void put_stat(struct sr_buf *page)
{
    long long fields[STAT_FIELDS];
    if (read_stat(fields) != STAT_FIELDS) {
        return;
    }
    sr_exposition_single(page, "process_resident_memory_bytes", "Resident memory size.",
                         SR_FAMILY_GAUGE, fields[STAT_RSS] * sysconf(_SC_PAGESIZE));
    sr_exposition_header(page, "process_start_time_seconds", "Start time of the process.",
                         SR_FAMILY_GAUGE);
    sr_exposition_integer(page, "process_start_time_seconds", "",
                          (long long)start_time(fields[STAT_START]));
}

static void put_files(struct sr_buf *page)
{
    struct rlimit limit;
    sr_exposition_single(page, "process_open_fds", "Open file descriptors.", SR_FAMILY_GAUGE,
                         count_open_files());
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0) {
        sr_exposition_single(page, "process_max_fds", "Limit on open file descriptors.",
                             SR_FAMILY_GAUGE, (long long)limit.rlim_cur);
    }
}

void sr_process_metrics(struct sr_buf *page)
{
    put_cpu(page);
    put_stat(page);
    put_files(page);
}
