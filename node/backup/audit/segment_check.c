/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks the audit segments at a target. A listing shows those that are missing or have the wrong
 * size. Some checks also read the next few segments and verify their signatures, which needs no
 * key.
 *
 * The listing grows by about 50 requests for each 100 GB of entries. So the pause after a check is
 * proportional to its listing, and an old log causes no more requests than a young one.
 */
#include "node/backup/audit/segment_check.h"

#include <inttypes.h>

#include "base/clock.h"
#include "base/log.h"
#include "storage/backup/audit_segment.h"
#include "storage/encryption/aead.h"
#include "storage/state/audit/audit.h"

/* The check interval, as a multiple of claim_timeout. */
#define CHECK_INTERVAL_FACTOR 10
/* The pause is one interval for each this many segments, whose listing takes five requests. */
#define SEGMENTS_PER_INTERVAL 2500
/* One of this many checks reads segments, until it has read READ_BYTES. */
#define CHECKS_PER_READ 12
#define READ_BYTES      ((uint64_t)4 * 1024 * 1024)

/* Returns for how many check intervals the listing in @reader counts. */
static uint64_t count_intervals(const struct sr_audit_segment_reader *reader)
{
    return 1 + reader->queue.size / sizeof(struct sr_audit_segment) / SEGMENTS_PER_INTERVAL;
}

/* Reads the next segments, from newer to older ones. It stops at one that fails, so that every
 * check reads that one again until it is repaired. */
static int read_some(struct sr_segment_check *check, struct sr_audit_segment_reader *reader,
                     struct sr_err *err)
{
    const struct sr_audit_segment *list = (void *)reader->queue.data;
    size_t count = reader->queue.size / sizeof(*list);
    size_t at = 0;
    if (check->read_next == 0 && count > 0) { /* restarts must not favor the same segments */
        sr_random_bytes((uint8_t *)&at, sizeof(at));
        at %= count;
    }
    while (check->read_next > 0 && at < count && list[at].after >= check->read_next) {
        at++;
    }
    for (uint64_t i = 0, bytes = 0; i < count; i++) {
        const struct sr_audit_segment *segment = &list[(at + i) % count];
        check->read_next = segment->last;
        if (bytes >= READ_BYTES * (1 + count_intervals(reader) / CHECKS_PER_READ)) {
            break;
        }
        int status = sr_audit_segment_download(reader, segment, err);
        if (status == SR_CORRUPT) {
            return SR_OK;
        }
        SR_TRY(status);
        bytes += segment->size;
    }
    /* With longer pauses, more of the checks read, so that about as much is verified each day. */
    check->until_read = (unsigned)((CHECKS_PER_READ - 1) / count_intervals(reader));
    return SR_OK;
}

static void publish(struct sr_segment_check *check, const char *name,
                    const struct sr_audit_segment_reader *reader)
{
    if (reader->missing > 0) {
        sr_log(SR_LOG_ERROR, "audit", "moved audit entries are missing from the target",
               "target=%s entries=%" PRIu64 " reason=\"%s\"", name, reader->missing,
               reader->gap.text);
    }
    sr_gauge_set(&check->metrics.missing, (int64_t)reader->missing);
    sr_gauge_set(&check->metrics.checked_ms, (int64_t)sr_clock_wall_ms());
}

static int run_check(struct sr_segment_check *check, struct sr_audit_segment_reader *reader,
                     struct sr_audit_span moved, struct sr_err *err)
{
    SR_TRY(sr_audit_segments_find(reader, moved.base.number, &moved.head, err));
    if (check->until_read == 0) {
        return read_some(check, reader, err);
    }
    check->until_read--;
    return SR_OK;
}

/* Returns the pause after the check that has used @reader, as a multiple of claim_timeout. */
static uint64_t pause_factor(const struct sr_audit_segment_reader *reader, bool has_failed)
{
    return count_intervals(reader) * (has_failed ? 1 : CHECK_INTERVAL_FACTOR);
}

void sr_segment_check_step(struct sr_segment_check *check, const struct sr_backup_context *context,
                           const Strongroom__BackupCatalog *catalog, const char *name,
                           struct sr_target *target)
{
    const Strongroom__BackupChain *full = sr_backup_chain(catalog, name, SR_ARCHIVE_FULL);
    if (full != NULL && full->last_sequence != check->sequence) {
        check->sequence = full->last_sequence;
        check->due_ns = check->until_read = 0;
    }
    if (sr_clock_monotonic_ns() < check->due_ns) {
        return;
    }
    if (context->env.rank(context->env.arg) == SR_RANK_NONE) { /* its state may be stale */
        sr_gauge_set(&check->metrics.checked_ms, 0);
        sr_gauge_set(&check->metrics.missing, 0);
        sr_gauge_set(&check->metrics.failed, 0);
        return;
    }
    struct sr_audit_segment_reader reader = {
        .targets = {target},
        .target_count = 1,
        .is_strict = true,
        .prefix_id = sr_backup_prefix_id(catalog, name, context->cluster_id)};
    struct sr_err err = {0};
    int status = run_check(check, &reader, sr_store_audit_moved(context->store), &err);
    if (status == SR_OK) {
        publish(check, name, &reader);
    } else if (status != SR_CLOSED) {
        sr_log(SR_LOG_WARN, "audit", "failed to check the moved audit entries; retrying",
               "target=%s reason=\"%s\"", name, err.text);
    }
    sr_gauge_set(&check->metrics.failed, status != SR_OK);
    check->due_ns = sr_clock_monotonic_ns() + context->config->claim_timeout_ms *
                                                  UINT64_C(1000000) *
                                                  pause_factor(&reader, status != SR_OK);
    sr_audit_segments_close(&reader);
}
