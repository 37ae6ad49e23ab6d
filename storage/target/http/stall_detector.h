/* SPDX-License-Identifier: Apache-2.0
 *
 * Detects stalled and too-slow transfers, from time and byte counts alone. Every byte counts as
 * progress, even the whitespace that S3 sends while it assembles a large upload, but a minimum rate
 * applies so that a transfer cannot last forever. Internal to storage/target.
 */
#ifndef SR_STORAGE_TARGET_HTTP_STALL_DETECTOR_H
#define SR_STORAGE_TARGET_HTTP_STALL_DETECTOR_H

#include <stdbool.h>
#include <stdint.h>

struct sr_stall_detector {
    uint64_t stall_ns;  /* the longest time without progress */
    uint64_t window_ns; /* window_bytes must move in each window of this length */
    uint64_t window_bytes;
    /* Private. */
    uint64_t last_progress_ns;
    uint64_t bytes;
    uint64_t window_start_ns;
    uint64_t window_start_bytes;
};

/* Begin at @now_ns, with nothing moved yet. @bytes_per_second: the rate limit of the transfer; 0:
 * none. @is_long_running: the server assembles something large. It may take up to an hour, if it
 * sends something at least every 10 minutes. */
void sr_stall_detector_init(struct sr_stall_detector *detector, uint64_t now_ns, uint64_t stall_ms,
                            uint64_t bytes_per_second, bool is_long_running);
/* Updates the detector with the total @bytes transferred in both directions. Returns the reason to
 * abort, or NULL to keep waiting. */
const char *sr_stall_detector_check(struct sr_stall_detector *detector, uint64_t bytes,
                                    uint64_t now_ns);

#endif
