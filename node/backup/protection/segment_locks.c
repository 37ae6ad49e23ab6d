/* SPDX-License-Identifier: Apache-2.0
 *
 * The audit state has no times of single segments, but only the newest one of each group of them.
 * So the time of a segment's own group is an upper bound for its entries, and that of the group
 * before is a lower bound for the upper bound that any earlier renewal has used. A new lock is set
 * by the first, and an existing one is estimated by the second.
 */
#include "node/backup/protection/segment_locks.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "storage/backup/audit_segment.h"
#include "storage/encryption/curves.h"
#include "storage/state/audit/audit.h"
#include "storage/target/versions.h"

/* ---- The plan ---- */

/* Returns for how long the oldest moved entries have existed, but at most their retention. */
static uint64_t moved_age_ms(const Strongroom__V1__AuditState *audit, uint64_t now_ms)
{
    uint64_t oldest_ms = audit->n_moved > 0 ? audit->moved[0]->newest_ms : now_ms;
    uint64_t age_ms = oldest_ms < now_ms ? now_ms - oldest_ms : 0;
    return audit->n_moved == 0 || age_ms < audit->policy->retention_ms
               ? age_ms
               : audit->policy->retention_ms;
}

struct sr_segment_renewal sr_segment_renewal_plan(const Strongroom__V1__AuditState *audit,
                                                  const Strongroom__BackupSegmentLocks *known,
                                                  uint64_t settings, uint64_t now_ms,
                                                  uint64_t until_ms)
{
    struct sr_segment_renewal renewal = {
        .audit = audit, .until_ms = until_ms, .next = STRONGROOM__BACKUP_SEGMENT_LOCKS__INIT};
    bool is_valid = known != NULL && known->settings == settings && known->until_ms >= until_ms;
    renewal.skipped_entry = is_valid ? known->last_entry : 0;
    renewal.next.until_ms = is_valid ? known->until_ms : until_ms + moved_age_ms(audit, now_ms);
    renewal.next.last_entry = audit->n_moved > 0 ? audit->moved[audit->n_moved - 1]->number : 0;
    renewal.next.settings = settings;
    return renewal;
}

uint64_t sr_segment_renewal_lock_ms(const struct sr_segment_renewal *renewal, uint64_t last)
{
    const Strongroom__V1__AuditState *audit = renewal->audit;
    size_t group = 0;
    while (group < audit->n_moved && audit->moved[group]->number < last) {
        group++;
    }
    if (group == audit->n_moved) {
        return renewal->until_ms; /* it was moved after this state was read */
    }
    uint64_t own_ms = audit->moved[group]->newest_ms;
    uint64_t before_ms = group > 0 ? audit->moved[group - 1]->newest_ms : 0;
    uint64_t retention_ms = audit->policy->retention_ms;
    /* The time of the group before is no bound if a clock was wrong. */
    if (last <= renewal->skipped_entry && before_ms <= own_ms &&
        before_ms + retention_ms >= renewal->until_ms) {
        return 0;
    }
    uint64_t expiry_ms = own_ms + retention_ms;
    uint64_t long_ms = expiry_ms < renewal->next.until_ms ? expiry_ms : renewal->next.until_ms;
    return long_ms > renewal->until_ms ? long_ms : renewal->until_ms;
}

/* ---- The renewal ---- */

/* Hashes the settings whose change can leave a segment without the lock that the catalog states. */
static int hash_settings(const struct sr_config_target *config, const struct sr_target *target,
                         const Strongroom__V1__AuditState *audit, uint64_t *ret, struct sr_err *err)
{
    char text[SR_TARGET_TITLE_MAX + 64];
    uint8_t digest[SR_SHA256_BYTES] = {0};
    (void)snprintf(text, sizeof(text), "%s %d %" PRIu64, sr_target_title(target),
                   (int)config->settings.object_lock_mode,
                   audit->policy != NULL ? audit->policy->retention_ms : 0);
    SR_TRY(sr_sha256((struct sr_bytes){(const uint8_t *)text, strlen(text)}, digest, err));
    *ret = sr_get_u64(digest);
    return SR_OK;
}

static int lock_segments(const struct sr_segment_renewal *renewal, struct sr_target *target,
                         const struct sr_buf *queue, struct sr_err *err)
{
    const struct sr_audit_segment *segments = (const void *)queue->data;
    int result = SR_OK;
    for (size_t i = 0; i < queue->size / sizeof(*segments) && !sr_target_is_outage(result); i++) {
        char name[SR_TARGET_NAME_MAX];
        struct sr_err cause = {0};
        uint64_t until_ms = sr_segment_renewal_lock_ms(renewal, segments[i].last);
        sr_audit_segment_name(&segments[i], name); /* its index only speeds up searches */
        int status = until_ms > 0 ? sr_target_extend_lock(target, name, until_ms, &cause) : SR_OK;
        if (status != SR_OK && (result == SR_OK || sr_target_is_outage(status))) {
            result = sr_err_set(err, status, "%s", cause.text);
        }
    }
    return result;
}

int sr_segment_locks_renew(const struct sr_backup_context *context,
                           const struct sr_config_target *config, struct sr_target *target,
                           uint64_t until_ms, Strongroom__BackupSegmentLocks *ret,
                           struct sr_err *err)
{
    SR_SHARED const Strongroom__BackupCatalog *catalog = sr_store_catalog(context->store);
    /* The state is read first, so that the span has each segment that the result will cover. */
    SR_SHARED const Strongroom__V1__AuditState *audit = sr_store_audit(context->store);
    struct sr_audit_span moved = sr_store_audit_moved(context->store);
    const Strongroom__BackupChain *chain = sr_backup_chain(catalog, config->name, SR_ARCHIVE_FULL);
    uint64_t settings = 0;
    SR_TRY(hash_settings(config, target, audit, &settings, err));
    struct sr_segment_renewal renewal =
        sr_segment_renewal_plan(audit, chain != NULL ? chain->segment_locks : NULL, settings,
                                sr_checked_clock(sr_clock_wall_ms()).earliest_ms, until_ms);
    SR_AUTO(sr_audit_segments_close)
    struct sr_audit_segment_reader reader = {
        .targets = {target},
        .target_count = 1,
        .prefix_id = sr_backup_prefix_id(catalog, config->name, context->cluster_id)};
    SR_TRY(sr_audit_segments_find(&reader, moved.base.number, &moved.head, err));
    SR_TRY(lock_segments(&renewal, target, &reader.queue, err));
    *ret = renewal.next;
    /* A segment that is missing may be copied here later, and must get its lock then. */
    ret->last_entry = reader.missing == 0 ? ret->last_entry : renewal.skipped_entry;
    return SR_OK;
}
