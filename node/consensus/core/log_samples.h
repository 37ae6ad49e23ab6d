/* SPDX-License-Identifier: Apache-2.0
 *
 * Estimates the size of the log between two indexes. libraft counts entries, but snapshot frequency
 * and log retention are decided in bytes.
 *
 * The log can hold millions of entries, most of which are not read at startup, so their sizes are
 * not kept. Instead, the running total is sampled about every 256 KiB, and interpolated in between.
 * An error only shifts a snapshot, a release of old entries, or a decision about a member's lag.
 *
 * The caller must report every append, truncation, and release, because the samples count indexes
 * themselves. Use them from one thread.
 */
#ifndef SR_NODE_CONSENSUS_CORE_LOG_SAMPLES_H
#define SR_NODE_CONSENSUS_CORE_LOG_SAMPLES_H

#include <stddef.h>
#include <stdint.h>

/* With running totals, the size of a range is one subtraction, and dropping old samples changes no
 * others. */
struct sr_log_sample {
    uint64_t index;
    uint64_t bytes; /* of all entries up to index, counted from an arbitrary start */
};

struct sr_log_samples {
    struct sr_log_sample *items; /* ascending, from the release point to the last entry */
    size_t count;
    size_t capacity;
};

/* Initializes the samples for a log whose entries (first, last] occupy @bytes. @first is the index
 * before the oldest entry. Those entries are assumed to have equal sizes. Until they are released,
 * an estimate within them can therefore be wrong by much more than 256 KiB. */
void sr_log_samples_init(struct sr_log_samples *samples, uint64_t first, uint64_t last,
                         uint64_t bytes);
void sr_log_samples_close(struct sr_log_samples *samples);
/* Records an appended entry of @size bytes. Its index is the one after the last. */
void sr_log_samples_add(struct sr_log_samples *samples, size_t size);
/* Discards the entries from @index onward, which a new leader replaces. The log then ends at @index
 * - 1, so an @index of 0 aborts. */
void sr_log_samples_truncate(struct sr_log_samples *samples, uint64_t index);
/* Discards the entries up to @index, which were deleted from disk, so that the array does not grow
 * forever. An index outside the samples is ignored, because they would then cover entries that the
 * log does not have. */
void sr_log_samples_release(struct sr_log_samples *samples, uint64_t index);
/* Returns the size of all entries after @index. Released entries do not count, so this understates
 * the lag of a member that needs them. The core uses it to decide whether a snapshot is due,
 * whether a member has caught up, and whether too much log is held for one. */
uint64_t sr_log_samples_bytes_after(const struct sr_log_samples *samples, uint64_t index);
/* Returns the highest index that has at least @bytes of entries between it and @to, or the index of
 * the first sample if there is none. This is where to cut the log to keep @bytes before @to. The
 * core passes the index of its last snapshot as @to, because the later entries must stay in any
 * case. */
uint64_t sr_log_samples_index_before(const struct sr_log_samples *samples, uint64_t to,
                                     uint64_t bytes);

#endif
