/* SPDX-License-Identifier: Apache-2.0
 *
 * Signs and verifies the generation of a restore or a recovery (decision 0200). Both replace a
 * cluster by a new one, and the generation orders the new cluster above the old ones, which may
 * still return.
 *
 * A signed generation stops every lower one for good, so write access to a target or an
 * administrator's certificate must not be enough to make one. The signer is a takeover key: a key
 * pair in the format of a recovery key, whose public half the policy lists. It depends on no CA,
 * which may have been replaced since an old machine last ran.
 *
 * Any thread.
 */
#ifndef SR_STORAGE_BACKUP_TAKEOVER_TAKEOVER_KEY_H
#define SR_STORAGE_BACKUP_TAKEOVER_TAKEOVER_KEY_H

#include "proto/generation.h"
#include "storage/encryption/archive_key.h"
#include "storage/policy/policy.h"

/* The Ed25519 public halves of the takeover keys of one cluster. A policy limits its takeover keys
 * and its recovery keys to the same number, so either list fits. */
struct sr_takeover_keys {
    uint8_t list[SR_RECOVERY_KEYS_MAX][SR_SIGNING_BYTES];
    size_t count;
};

/* Returns the keys of the valid @policy. Without cluster.takeover_keys, those are its recovery
 * keys. A restore needs one of them anyway, to decrypt the backups. The result is empty if the
 * policy has neither, and no restore can then stop the cluster. With cluster.takeover_keys, the
 * right to stop a cluster is separate from the ability to decrypt its backups. */
struct sr_takeover_keys sr_takeover_keys_of(const struct sr_policy *policy);
/* Lets the command find out, before it signs, whether the operator's keys will stop the old
 * cluster. */
bool sr_takeover_keys_include(const struct sr_takeover_keys *keys,
                              const uint8_t public_key[SR_SIGNING_BYTES]);

/* Returns @generation and the first backup @signing_key of its cluster, with a signature by each of
 * the @count @keys, at most SR_TAKEOVER_SIGNATURES_MAX. Free @ret with sr_message_free. SR_CRYPTO.
 * The signing key is included so that a later takeover can distinguish that cluster's backups from
 * forged ones. Several keys sign because the old clusters may list different ones. */
int sr_generation_sign(const Strongroom__Generation *generation,
                       const uint8_t signing_key[SR_SIGNING_BYTES],
                       const struct sr_recovery_private *const *keys, size_t count,
                       Strongroom__SignedGeneration **ret, struct sr_err *err);
/* Whether @public_key has signed @restored. That must not be NULL, and must have passed
 * sr_signed_generation_is_valid, because its sizes are not checked again. A takeover or a merge
 * uses this to trust what the operator's own key has signed, whether or not a policy lists that
 * key. */
bool sr_generation_is_signed_by(const Strongroom__SignedGeneration *restored,
                                const uint8_t public_key[SR_SIGNING_BYTES]);
/* Checks that at least one takeover key of @policy has signed the valid @restored. SR_REJECTED:
 * none has. Use a policy that is trusted already: one from the new cluster's own backups could be a
 * forger's. Only the signature is checked, and it never expires. Before it stops a cluster, the
 * caller must also check that the generation is a higher one of the same store, or a copy of an old
 * message would suffice. */
int sr_generation_verify(const struct sr_policy *policy,
                         const Strongroom__SignedGeneration *restored, struct sr_err *err);

#endif
