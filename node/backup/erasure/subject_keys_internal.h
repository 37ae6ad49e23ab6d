/* SPDX-License-Identifier: Apache-2.0
 *
 * One round of the subject key uploader.
 */
#ifndef SR_NODE_BACKUP_ERASURE_SUBJECT_KEYS_INTERNAL_H
#define SR_NODE_BACKUP_ERASURE_SUBJECT_KEYS_INTERNAL_H

#include "node/backup/erasure/subject_keys.h"

struct round {
    struct sr_key_uploader *uploader;
    struct sr_target *key_target;
    bool thorough;
    bool is_superseded;
    bool is_last;
    bool is_held; /* rollback or clone detected: nothing is deleted */
    Strongroom__ErasureState *erasure_state;
    struct sr_key_holders holders; /* before the target was listed */
    struct sr_backup_secret *secret;
    Strongroom__BackupCatalog *catalog;
    char fingerprint[SR_FINGERPRINT_CHARS + 1];
    struct sr_subject_keys_name desired;
    struct sr_subject_keys_list list;
};

/* Whether @name belongs to this cluster and is encrypted for this member's recovery keys. */
static inline bool round_owns(const struct round *round, const struct sr_subject_keys_name *name)
{
    return name->cluster_id == round->desired.cluster_id &&
           name->key_tag >> 32 == round->desired.key_tag >> 32;
}

/* Fill round->list, and set round->is_held. Returns SR_AGAIN or the target's error. */
int round_list(struct round *round, struct sr_err *err);
/* Whether the list has an object that uploader->stored replaces. */
bool round_has_older(const struct round *round);
/* Remove those. What stays, or may, is a @problem. */
void round_sweep(struct round *round, struct sr_err *problem);

#endif
