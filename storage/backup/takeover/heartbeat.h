/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores and reads the heartbeats at a target (docs/formats/manifest.md, decision 0135).
 *
 * A takeover is a restore, a recovery, or a promotion of standbys, and replaces a cluster by one of
 * a higher generation. A store is a first cluster and all that have replaced it. Heartbeats are not
 * signed, because a restore may not know the signer of a later cluster, so any writer of the target
 * can forge them.
 *
 * A takeover stops the old cluster, so it must first find out whether that is still running, often
 * without reaching its nodes. A cluster with a quorum therefore keeps storing a small object:
 *
 *   heartbeats/STORE-CLUSTER-COUNT
 *
 * Each heartbeat has a new name, so a listing that changes shows a running cluster, and no two
 * clocks are compared. Old heartbeats must be deletable, so they are stored with the subject keys,
 * where nothing is locked. No node stops or starts serving because of one. But while another
 * cluster stores them, a node does not delete that cluster's subject keys, without which its
 * backups of erasable records cannot be decrypted.
 *
 * Functions that take a target block.
 */
#ifndef SR_STORAGE_BACKUP_TAKEOVER_HEARTBEAT_H
#define SR_STORAGE_BACKUP_TAKEOVER_HEARTBEAT_H

#include "proto/archive.pb-c.h"
#include "proto/generation.h"
#include "storage/backup/takeover/takeover_key.h"
#include "storage/target/target.h"

#define SR_HEARTBEAT_PREFIX "heartbeats/"
/* A restore waits for one timeout, so this limits what a long backup.claim_timeout, or a forged
 * heartbeat, adds to an outage. */
#define SR_HEARTBEAT_TIMEOUT_MS_MAX 30000
/* Bounds a listing, to which any writer of the target can add names. A cluster normally has two. */
#define SR_HEARTBEATS_MAX       64
#define SR_HEARTBEAT_TEXT_BYTES 160

/* The heartbeats that a listing shows. Of more than fit, it has the most recently modified. So
 * those that former clusters have left cannot hide a running one. */
struct sr_heartbeats {
    struct sr_heartbeat_name {
        uint64_t store_id;
        uint64_t cluster_id;
        uint64_t count;
        /* Orders the heartbeats of different clusters, whose counts are unrelated. */
        uint64_t modified_ms; /* by the target's clock */
    } list[SR_HEARTBEATS_MAX];
    size_t count;
};

/* The content of one heartbeat. All zero: there is none. */
struct sr_heartbeat {
    uint64_t cluster_id;
    /* When it was written, in milliseconds since 1970, by the member's clock. */
    uint64_t time_ms;
    /* A running cluster stores the next one within this time. 0: silence shows nothing, because
     * heartbeats are paused, or this one is malformed or has the highest possible count. */
    uint32_t timeout_ms;
    /* The end of the cluster's backups at the target, which shows what a takeover would lose. */
    int64_t backed_up_revision;
    uint64_t backed_up_index; /* of the Raft log; 0: unknown */
    /* A higher generation in spite of which the cluster runs; zero: none. The cluster may then have
     * writes that the higher one lacks. */
    Strongroom__Generation ignored;
    /* The keys whose signature stops the cluster. They may have changed since the backup that a
     * restore has. */
    struct sr_takeover_keys takeover_keys;
    /* "cluster ID (NAME, heartbeat by MEMBER at TIME)", safe to log. */
    char text[SR_HEARTBEAT_TEXT_BYTES];
};

/* Lists the heartbeats of the store @store_id, or with 0 of all stores, and downloads the newest
 * into @ret_newest, unless that is NULL. Fails with the target's error, which is SR_NOT_FOUND if
 * the newest was repeatedly deleted between the listing and the download. */
int sr_heartbeats_read(struct sr_target *target, uint64_t store_id, struct sr_heartbeats *ret,
                       struct sr_heartbeat *ret_newest, struct sr_err *err);
/* Downloads the last heartbeat of the cluster of @generation. @ret is zero if there is none. Fails
 * with the target's error. A takeover examines each announced cluster this way, because the newest
 * heartbeat of the store describes only one of them. */
int sr_heartbeat_read_last(struct sr_target *target, const Strongroom__Generation *generation,
                           struct sr_heartbeat *ret, struct sr_err *err);
/* Return a value that changes with each heartbeat of @cluster_id, or of any other cluster than
 * that. It is 0 if there is none. Callers compare the values of two listings. A node uses the first
 * function to notice that a member of its own cluster has stored one, and the second to notice
 * another running cluster. */
uint64_t sr_heartbeats_of(const struct sr_heartbeats *heartbeats, uint64_t cluster_id);
uint64_t sr_heartbeats_except(const struct sr_heartbeats *heartbeats, uint64_t cluster_id);

/* Stores @body as the next heartbeat of @generation after those in @heartbeats, and deletes all but
 * the last of those. The last one is kept so that a listing during this call still finds a
 * heartbeat. The count comes from a listing, so that any member can continue it. While deletions
 * fail, heartbeats pause, or they would accumulate. One with the timeout 0 announces that, and sets
 * @is_paused. The caller passes that to the next calls, which return SR_OK and store nothing until
 * the deletions succeed. Otherwise it fails with the target's error. */
int sr_heartbeat_write(struct sr_target *target, const Strongroom__Generation *generation,
                       const struct sr_heartbeats *heartbeats, Strongroom__Heartbeat body,
                       bool *is_paused, struct sr_err *err);

/* For a promotion, which cannot wait for the next heartbeat: whether @heartbeat has not timed out
 * at @now_ms, and is clearly newer than @contact_ms, the standbys' last contact with a leader. Both
 * are wall times. The last heartbeat of a lost region stays fresh for a while, so only one from
 * after that contact shows that the cluster has outlived it. One from clearly after @now_ms does
 * not count, because the clocks then disagree. */
bool sr_heartbeat_is_recent(const struct sr_heartbeat *heartbeat, uint64_t contact_ms,
                            uint64_t now_ms);

#endif
