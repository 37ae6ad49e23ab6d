/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the subjects' keys at a target (storage/backup/restore/subject_keys.h): there before any
 * backup that needs them, and replaced after an erasure.
 *
 *   list ──► the newest whole one will not do? put one ──► remove older ones ──► tell the cluster
 *
 * It needs no claim. Several members may do this at once, and one that is behind or late, since
 * each removes only what is older than an object that it has read back. Inside node/backup only; on
 * the thread of one job; blocks.
 */
#ifndef SR_NODE_BACKUP_ERASURE_SUBJECT_KEYS_H
#define SR_NODE_BACKUP_ERASURE_SUBJECT_KEYS_H

#include "node/backup/context.h"
#include "storage/backup/restore/subject_keys.h"

struct sr_key_uploader {
    const struct sr_backup_context *context;
    const struct sr_config_target *config;
    struct sr_target *target;           /* of the backups */
    struct sr_target *separate_target;  /* its subject_keys_url; NULL: it has none */
    struct sr_subject_keys_name stored; /* was read back last; its text is empty before */
    uint64_t covered_index;             /* it has the keys of all backups up to this index */
    bool is_locked;                     /* by the bucket */
    bool probed;
    bool history_checked; /* for backups that this cluster does not remember */
    uint32_t seen_epoch;  /* of the last good round */
    uint64_t
        due_ns; /* when this member takes on what the cluster waits for; 0: it waits for nothing */
};

/* See that the target has the keys of all that is applied now. If there are subjects, keeper->there
 * names them then. @thorough: read them back in any case, and give newer subjects their rows. Old
 * objects that cannot be removed are no failure. SR_AGAIN, or what the target says. */
int sr_key_uploader_ensure(struct sr_key_uploader *uploader, bool thorough, struct sr_err *err);
/* Whether a backup at the log's @index may need newer keys than the last call has seen to. */
bool sr_key_uploader_is_stale(const struct sr_key_uploader *uploader, uint64_t index);
/* Do the same if an erasure waits for this target: the leader at once, others if it does not. */
void sr_key_uploader_step(struct sr_key_uploader *uploader);

#endif
