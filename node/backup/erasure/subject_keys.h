/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains the subject keys at a target (storage/backup/subject_keys.h). They are uploaded
 * before any backup that needs them, and replaced after an erasure.
 *
 *   list ──► if the newest intact head is stale, upload the changed pages and a head
 *        ──► delete older heads, and then their pages ──► report
 *
 * The location is recorded in the erasure state before any key is stored there.
 *
 * No claim is needed. Several members, even lagging ones, may run this concurrently, because each
 * deletes only objects older than one that it has read back. Private to node/backup. Runs on the
 * thread of one job, and blocks.
 */
#ifndef SR_NODE_BACKUP_ERASURE_SUBJECT_KEYS_H
#define SR_NODE_BACKUP_ERASURE_SUBJECT_KEYS_H

#include "node/backup/context.h"
#include "node/backup/erasure/key_check.h"
#include "node/backup/erasure/location.h"

/* Spaces out the listings of all versions while erasures wait for a lock or soft delete, which
 * takes days. */
struct sr_listing_backoff {
    struct sr_err reason; /* what the last listing has found */
    uint64_t erasures;    /* their number at that time */
    uint64_t on_members;  /* likewise, as in struct sr_key_holders */
    unsigned doublings;
    uint64_t until_ns; /* monotonic; 0: nothing waits */
};

struct sr_key_uploader {
    const struct sr_backup_context *context;
    const struct sr_config_target *config;
    struct sr_target *target;           /* of the backups */
    struct sr_target *separate_target;  /* its subject_keys_url; NULL: it has none */
    struct sr_subject_keys_name stored; /* last read back; its text is initially empty */
    struct sr_key_pages stored_pages;   /* of that head */
    struct sr_page_cache pages;
    struct sr_key_connections connections;
    struct sr_key_location location; /* of the keys, as last recorded; initially zero */
    uint64_t covered_index;          /* covers all backups up to this Raft index */
    /* Until when that head is locked, if the policy does not explain it; otherwise 0. */
    uint64_t excess_lock_ms;
    bool has_mirrors; /* the last round has required them, as it does from feature level 2 on */
    bool is_crowded;  /* the target has so many locked objects that new ones get no lock */
    uint64_t pages_due_ms; /* wall clock: old pages were locked, and are left alone until then */
    bool probed;
    bool has_lock_support; /* separate_target has shown that it supports locks */
    bool history_checked;  /* for backups that are ahead of this cluster */
    uint32_t seen_epoch;   /* of the last successful round */
    uint64_t due_ns;       /* when this member starts a pending upload; 0: none is pending */
    struct sr_listing_backoff backoff;
};

/* Releases what @uploader has allocated. */
void sr_key_uploader_close(struct sr_key_uploader *uploader);
/* Ensures that the target has the keys for everything applied so far. If there are subjects,
 * uploader->stored then names the head. @thorough: read all back, and add the rows of newer
 * subjects. Failing to delete old objects is not an error. Returns SR_AGAIN or the target's
 * error. */
int sr_key_uploader_ensure(struct sr_key_uploader *uploader, bool thorough, struct sr_err *err);
/* Checks that the location of the keys can lock them (decision 0385). Beside the backups, that
 * needs no request, because no backup is made without its lock. Errors as for
 * sr_target_probe_locks. */
int sr_key_uploader_probe_locks(struct sr_key_uploader *uploader, struct sr_err *err);
/* Whether a backup at the Raft @index may need newer keys than the last call stored. */
bool sr_key_uploader_is_stale(const struct sr_key_uploader *uploader, uint64_t index);
/* Calls sr_key_uploader_ensure if an erasure is waiting for this target: immediately on the leader,
 * and after a grace period on other members. */
void sr_key_uploader_step(struct sr_key_uploader *uploader);

/* Whether every witness has all erasures that this member has applied, so that their keys may be
 * deleted at the targets. Does not block. */
bool sr_erasures_are_witnessed(const struct sr_backup_context *context);

#endif
