/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks an announced takeover against the operator's keys and a policy (trust.h).
 */
#include "storage/backup/takeover/trust.h"

#include <string.h>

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

static bool is_named(const struct sr_trust *trust, const uint8_t key[SR_SIGNING_BYTES])
{
    for (size_t i = trust->is_first_key_implied ? 1 : 0; i < trust->key_count; i++) {
        if (memcmp(trust->keys[i]->public_half.signing_key, key, SR_SIGNING_BYTES) == 0) {
            return true;
        }
    }
    return false;
}

struct sr_trust_signatures sr_trust_signatures_of(const struct sr_trust *trust,
                                                  const Strongroom__SignedGeneration *restored)
{
    struct sr_trust_signatures found = {.generation = STRONGROOM__GENERATION__INIT};
    /* The result outlives @restored, so it must not share the unknown fields of its message. */
    found.generation.store_id = restored->generation->store_id;
    found.generation.number = restored->generation->number;
    found.generation.start_ms = restored->generation->start_ms;
    found.generation.cluster_id = restored->generation->cluster_id;
    if (restored->signing_key.len == SR_SIGNING_BYTES) {
        memcpy(found.signing_key, restored->signing_key.data, SR_SIGNING_BYTES);
    }
    for (size_t i = 0; i < restored->n_signatures && i < SR_TAKEOVER_SIGNATURES_MAX; i++) {
        const uint8_t *key = restored->signatures[i]->public_key.data;
        if (sr_generation_is_signed_by(restored, key)) {
            memcpy(found.keys[found.count++], key, SR_SIGNING_BYTES);
            found.has_named_key |= is_named(trust, key);
        }
    }
    return found;
}

bool sr_trust_signatures_count(const struct sr_trust_signatures *signatures,
                               const struct sr_takeover_keys *listed)
{
    bool counts = signatures->has_named_key;
    for (size_t i = 0; i < signatures->count && !counts; i++) {
        counts = sr_takeover_keys_include(listed, signatures->keys[i]);
    }
    return counts;
}
