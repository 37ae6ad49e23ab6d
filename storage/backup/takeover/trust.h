/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides which takeovers are genuine. Any writer of a target can announce a cluster, and store
 * backups for it whose control rows make that writer an administrator. So these backups count:
 *
 *   a known cluster, and those promoted from it   their signer descends from its signing key
 *   a restored or recovered cluster, and those    their signer descends from the key in a
 *   promoted from that                            generation that a takeover key has signed
 *
 * A key can be stolen after it was retired, and an old backup still needs it. So one rule applies
 * to every signature (decision 0498): it counts if the operator has named its key as a takeover
 * key, or if the other clusters show that the key was in use. That a key decrypts a backup shows
 * nothing. What shows that depends on what the command can read:
 *
 *   the changes that a takeover merges,   the policies of the other clusters (reader_retired.c)
 *   and the subject keys that it uses
 *   `takeover merge`                      the policy of the running cluster
 *   the cluster that a restore selects    the recipients of the other clusters' full backups
 *
 * A compromised member has a valid signer, so only the operator can exclude its cluster (decision
 * 0213). Nothing here does I/O, and any thread may call it.
 */
#ifndef SR_STORAGE_BACKUP_TAKEOVER_TRUST_H
#define SR_STORAGE_BACKUP_TAKEOVER_TRUST_H

#include "storage/backup/takeover/announcement.h"
#include "storage/backup/takeover/takeover_key.h"

/* The value only sizes an array, and is part of no format. */
#define SR_DISTRUSTED_MAX 8

/* What the operator has supplied. Zero: nothing. */
struct sr_trust {
    const struct sr_recovery_private *keys[SR_TAKEOVER_SIGNATURES_MAX]; /* borrowed */
    size_t key_count;
    /* keys[0] was supplied to decrypt a backup, and was not named as a takeover key. */
    bool is_first_key_implied;
    uint64_t distrusted[SR_DISTRUSTED_MAX]; /* cluster IDs */
    size_t distrusted_count;
};

bool sr_trust_excludes(const struct sr_trust *trust, uint64_t cluster_id);
/* Whether a key of the operator, or a takeover key of @policy, has signed @restored. The operator's
 * keys are tried because a later cluster may have listed other keys than @policy does. The key may
 * be retired, so this only selects the takeovers whose signatures are worth checking. */
bool sr_trust_is_signed(const struct sr_trust *trust, const struct sr_policy *policy,
                        const Strongroom__SignedGeneration *restored);
/* Returns the first signing key of the restore or recovery that led to the cluster of
 * @announcement, or NULL if there is none that counts. It has SR_SIGNING_BYTES, and points into
 * @announcement. */
const uint8_t *sr_trust_announced_signer(const struct sr_trust *trust,
                                         const struct sr_policy *policy,
                                         const struct sr_announcement *announcement);

/* Who has signed the generation of a restore or a recovery. */
struct sr_trust_signatures {
    Strongroom__Generation generation;
    uint8_t signing_key[SR_SIGNING_BYTES]; /* the first of that cluster, which is signed too */
    uint8_t keys[SR_TAKEOVER_SIGNATURES_MAX][SR_SIGNING_BYTES]; /* of the valid signatures */
    size_t count;
    bool has_named_key; /* the operator has named one of them as a takeover key */
};

/* @restored must have passed sr_signed_generation_is_valid. */
struct sr_trust_signatures sr_trust_signatures_of(const struct sr_trust *trust,
                                                  const Strongroom__SignedGeneration *restored);
/* Whether @signatures count if the keys @listed are in use. */
bool sr_trust_signatures_count(const struct sr_trust_signatures *signatures,
                               const struct sr_takeover_keys *listed);

#endif
