/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks an announced takeover against the operator's keys and a policy (trust.h).
 */
#include "storage/backup/takeover/trust.h"

bool sr_trust_excludes(const struct sr_trust *trust, uint64_t cluster_id)
{
    for (size_t i = 0; i < trust->distrusted_count; i++) {
        if (trust->distrusted[i] == cluster_id) {
            return true;
        }
    }
    return false;
}

bool sr_trust_is_signed(const struct sr_trust *trust, const struct sr_policy *policy,
                        const Strongroom__SignedGeneration *restored)
{
    for (size_t i = 0; i < trust->key_count; i++) {
        if (sr_generation_is_signed_by(restored, trust->keys[i]->public_half.signing_key)) {
            return true;
        }
    }
    return sr_generation_verify(policy, restored, &(struct sr_err){0}) == SR_OK;
}

const uint8_t *sr_trust_announced_signer(const struct sr_trust *trust,
                                         const struct sr_policy *policy,
                                         const struct sr_announcement *announcement)
{
    const Strongroom__SignedGeneration *restored = announcement->body->lineage->restored;
    /* The same keys may have signed the takeovers of another store, whose users and holds must not
     * count here. */
    if (restored == NULL || restored->signing_key.len != SR_SIGNING_BYTES ||
        restored->generation->store_id != announcement->body->generation->store_id) {
        return NULL;
    }
    /* The holder of a distrusted cluster's key could store rows as those of a promoted successor.
     */
    if (sr_trust_excludes(trust, restored->generation->cluster_id)) {
        return NULL;
    }
    return sr_trust_is_signed(trust, policy, restored) ? restored->signing_key.data : NULL;
}
