/* SPDX-License-Identifier: Apache-2.0
 *
 * Detects stalled and too-slow transfers. A fixed timeout cannot do that, because a large object on
 * a slow link legitimately takes hours. So a transfer fails if it moves no byte for the stall
 * timeout, or too few bytes in a longer window. Without the second rule, a server that sends one
 * byte now and then could hold a backup forever.
 */
#include "storage/target/http/stall_detector.h"

#include <stddef.h>

#define MS_NS ((uint64_t)1000000)
/* Slower than any link that carries backups. */
#define MIN_BYTES_PER_SECOND ((uint64_t)1024)
#define WINDOW_STALLS        10 /* a window lasts as long as this many stalls */
#define ASSEMBLY_STALL_MS    ((uint64_t)10 * 60 * 1000)
#define ASSEMBLY_MS          ((uint64_t)60 * 60 * 1000)

void sr_stall_detector_init(struct sr_stall_detector *detector, uint64_t now_ns, uint64_t stall_ms,
                            uint64_t bytes_per_second, bool is_long_running)
{
    uint64_t min_rate = MIN_BYTES_PER_SECOND;
    uint64_t window_ms = is_long_running ? ASSEMBLY_MS : WINDOW_STALLS * stall_ms;
    /* Our own rate limit must not make a transfer count as too slow. */
    if (bytes_per_second > 0 && bytes_per_second / 2 < min_rate) {
        min_rate = bytes_per_second / 2;
    }
    /* S3 can take minutes to assemble the parts of an upload. */
    if (is_long_running && stall_ms < ASSEMBLY_STALL_MS) {
        stall_ms = ASSEMBLY_STALL_MS;
    }
    *detector = (struct sr_stall_detector){.stall_ns = stall_ms * MS_NS,
                                           .window_ns = window_ms * MS_NS,
                                           .window_bytes = min_rate * window_ms / 1000,
                                           .last_progress_ns = now_ns,
                                           .window_start_ns = now_ns};
}

const char *sr_stall_detector_check(struct sr_stall_detector *detector, uint64_t bytes,
                                    uint64_t now_ns)
{
    if (bytes != detector->bytes) {
        detector->bytes = bytes;
        detector->last_progress_ns = now_ns;
    }
    /* The start can be in the future, because it allows for the time to connect. */
    if (now_ns > detector->last_progress_ns &&
        now_ns - detector->last_progress_ns >= detector->stall_ns) {
        return "the transfer stalled";
    }
    if (now_ns <= detector->window_start_ns ||
        now_ns - detector->window_start_ns < detector->window_ns) {
        return NULL;
    }
    if (bytes < detector->window_start_bytes + detector->window_bytes) {
        return "the transfer is too slow";
    }
    detector->window_start_ns = now_ns;
    detector->window_start_bytes = bytes;
    return NULL;
}
