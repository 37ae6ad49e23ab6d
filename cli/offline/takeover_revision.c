/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the highest revision that the sources of a takeover show (decision 0382).
 *
 * Clients use revisions as fencing tokens, so a new cluster must continue above all earlier ones.
 * It normally derives its first revision from the time. That is too low if this machine's clock is
 * behind, or if that of an earlier takeover was ahead.
 *
 * The revisions of disks and of signed backups are verified. Names, heartbeats, and announcements
 * only *claim* one, because any writer of a target can forge them. They count too, because they may
 * be all that is readable of a later cluster, and skipping too many revisions loses nothing.
 */
#include "cli/offline/takeover.h"

/* A cluster that is created at a time starts at no lower revision than that time in microseconds
 * (storage/mvcc/timeline.h). */
#define REVISIONS_PER_MS 1000
/* No clock leads to a higher first revision, so a higher claim is ignored. A forger can thus not
 * use up the 10^15 revisions that remain below 2^53, up to which a JSON number is exact. */
#define CLAIMED_REVISION_MAX INT64_C(8000000000000000)
/* A compromised member can sign any revision, so verified ones have a limit too. It is higher, so
 * that the revisions which follow a forged claim still count. */
#define VERIFIED_REVISION_MAX INT64_C(8900000000000000)

static void raise_to(int64_t *highest, int64_t revision, int64_t limit)
{
    if (revision > *highest && revision <= limit) {
        *highest = revision;
    }
}

void takeover_note_claimed_revision(int64_t *highest, int64_t revision)
{
    raise_to(highest, revision, CLAIMED_REVISION_MAX);
}

void takeover_note_verified_revision(int64_t *highest, int64_t revision)
{
    raise_to(highest, revision, VERIFIED_REVISION_MAX);
}

int64_t takeover_shown_revision(const struct takeover *takeover,
                                const struct takeover_parent *parent)
{
    int64_t highest = takeover->shown_revision;
    takeover_note_verified_revision(&highest, parent->revision);
    for (const struct sr_reader_item *item = takeover->reader.items; item != NULL;
         item = item->next) {
        takeover_note_verified_revision(&highest, item->read.fetched.revision);
    }
    for (size_t i = 0; i < takeover->reader.target_count; i++) {
        takeover_note_claimed_revision(&highest, takeover->targets[i].read->newest_revision);
        takeover_note_claimed_revision(&highest, takeover->targets[i].heartbeat.backed_up_revision);
    }
    for (size_t i = 0; i < takeover->clusters.count; i++) {
        const struct takeover_cluster *cluster = &takeover->clusters.list[i];
        takeover_note_claimed_revision(&highest, cluster->heartbeat.backed_up_revision);
        /* This is all that a cluster shows if it was lost before its first backup. */
        if (cluster->generation.start_ms <= CLAIMED_REVISION_MAX / REVISIONS_PER_MS) {
            takeover_note_claimed_revision(&highest, (int64_t)cluster->generation.start_ms *
                                                         REVISIONS_PER_MS);
        }
    }
    return highest;
}
