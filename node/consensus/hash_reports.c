/* SPDX-License-Identifier: Apache-2.0
 *
 * Delivers the hash reports of a consistency check to all members: the leader compares them, and so
 * does any member that handles a switchover. A lost report is not resent; the next check produces
 * another.
 *
 * A *consistency check* is a log entry at which each member records the hash of its state.
 * Different hashes at the same index show that a replica has diverged (decision 0017). A
 * *switchover* moves the voters to another region, and must not move them to diverged replicas.
 *
 * Other threads produce and compare the reports, but only the consensus loop may use the links.
 * info_mutex protects the data that they share.
 */
#include <string.h>

#include "node/consensus/loop.h"
#include "node/peer/frame.h"

/* Stores the latest report of each member. If the table is full, the report with the lowest index
 * is evicted. Reports of removed members are never deleted, and would otherwise keep new members
 * out. A removed member reports no further checks, so its index falls behind those of the running
 * members. */
static void store_report(struct sr_consensus *consensus, const struct sr_hash_report *report)
{
    struct sr_consensus_hashes *hashes = &consensus->hashes;
    size_t at = 0;
    pthread_mutex_lock(consensus->info_mutex);
    while (at < hashes->count && hashes->reports[at].member != report->member) {
        at++;
    }
    if (at == SR_MEMBERS_MAX) {
        at = 0;
        for (size_t i = 1; i < SR_MEMBERS_MAX; i++) {
            at = hashes->reports[i].index < hashes->reports[at].index ? i : at;
        }
    }
    hashes->count += at == hashes->count;
    hashes->reports[at] = *report;
    pthread_mutex_unlock(consensus->info_mutex);
}

void sr_consensus_hashes_received(struct sr_consensus *consensus, uint64_t member,
                                  const Strongroom__HashReport *message)
{
    /* The member is the link's authenticated peer, so one member cannot report for another. */
    struct sr_hash_report report = {
        .member = member, .index = message->index, .revision = message->revision};
    /* The length is a peer's input, and the copy must not read beyond it. A malformed report is
     * treated like a lost one. */
    if (message->hash.len == sizeof(report.hash)) {
        memcpy(report.hash, message->hash.data, sizeof(report.hash));
        store_report(consensus, &report);
    }
}

void sr_consensus_hashes_send(struct sr_consensus *consensus)
{
    struct sr_consensus_hashes *hashes = &consensus->hashes;
    Strongroom__HashReport message = STRONGROOM__HASH_REPORT__INIT;
    pthread_mutex_lock(consensus->info_mutex);
    struct sr_hash_report report = hashes->own;
    bool wanted = hashes->own_pending;
    hashes->own_pending = false;
    pthread_mutex_unlock(consensus->info_mutex);
    /* The loop calls this at every wakeup. */
    if (!wanted) {
        return;
    }
    /* The broadcast excludes this node, whose hash counts too. store_report takes the mutex
     * itself. */
    store_report(consensus, &report);
    message.index = report.index;
    message.revision = report.revision;
    message.hash = (ProtobufCBinaryData){.len = sizeof(report.hash), .data = report.hash};
    Strongroom__Envelope envelope = SR_ENVELOPE(HASH_REPORT, hash_report, &message);
    sr_core_broadcast(consensus->core, &envelope);
}

/* ---- any thread ---- */

void sr_consensus_report_hash(struct sr_consensus *consensus, uint64_t index, int64_t revision,
                              const uint8_t hash[32])
{
    struct sr_hash_report *own = &consensus->hashes.own;
    pthread_mutex_lock(consensus->info_mutex);
    /* This replaces a report that was not sent yet, since receivers keep only the latest. */
    *own = (struct sr_hash_report){
        .member = consensus->options.self, .index = index, .revision = revision};
    memcpy(own->hash, hash, sizeof(own->hash));
    consensus->hashes.own_pending = true;
    pthread_mutex_unlock(consensus->info_mutex);
    sr_consensus_wake(consensus);
}

/* Returns a copy, because the loop keeps replacing the reports. They can be from different checks,
 * and from removed members, so the caller must match both the index and the member. */
size_t sr_consensus_hash_reports(const struct sr_consensus *consensus,
                                 struct sr_hash_report out[SR_MEMBERS_MAX])
{
    pthread_mutex_lock(consensus->info_mutex);
    size_t count = consensus->hashes.count;
    memcpy(out, consensus->hashes.reports, count * sizeof(out[0]));
    pthread_mutex_unlock(consensus->info_mutex);
    return count;
}
