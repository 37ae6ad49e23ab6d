/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides how long to wait for a server. Every byte counts as a sign of life, even the blanks that
 * S3 sends while it assembles a large upload. But a server that only trickles must not hold us for
 * ever. A pure function of time and bytes. Inside storage/target only.
 */
#ifndef SR_STORAGE_TARGET_STALL_DETECTOR_H
#define SR_STORAGE_TARGET_STALL_DETECTOR_H

#include <stdbool.h>
#include <stdint.h>

struct sr_stall_detector {
    uint64_t stall_ns;  /* the longest time without progress */
    uint64_t window_ns; /* in each window of this length, more than */
    uint64_t window_bytes;
    /* Own. */
    uint64_t last_progress_ns;
    uint64_t bytes;
    uint64_t window_start_ns; /* the window */
    uint64_t window_start_bytes;
};

/* Begin at @now_ns, with nothing moved yet. @bytes_per_second: the rate limit of the transfer; 0:
 * none. @is_long_running: the server assembles something large. It may take up to an hour, if it
 * sends something at least every 10 minutes. */
void sr_stall_detector_init(struct sr_stall_detector *detector, uint64_t now_ns, uint64_t stall_ms,
                            uint64_t bytes_per_second, bool is_long_running);
/* @bytes have moved so far, in both directions together. NULL: keep waiting. Otherwise the reason
 * to stop, in words. */
const char *sr_stall_detector_check(struct sr_stall_detector *detector, uint64_t bytes,
                                    uint64_t now_ns);

#endif
