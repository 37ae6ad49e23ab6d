/* SPDX-License-Identifier: Apache-2.0
 *
 * Signs and verifies the generation of a restored or recovered cluster with Ed25519 (RFC 8032).
 *
 * A generation orders a cluster among those that it replaces, and a validly signed one stops all
 * lower ones for good. So write access to a backup target, or an administrator's certificate, must
 * not be enough to make one. It takes a takeover key: an operator's key pair whose public half the
 * old cluster's policy lists. Raw keys are used because the CA may have been replaced since an old
 * machine last ran (decision 0200).
 *
 * The functions that verify require a message that has passed sr_signed_generation_is_valid, which
 * checks the sizes of its keys and signatures.
 */
#include "storage/backup/takeover/takeover_key.h"

#include <string.h>

#include "base/check.h"
#include "proto/limits.h"
#include "proto/message.h"
#include "storage/encryption/curves.h"

/* A recovery key also signs the results of restore tests. The label, with its terminating 0, keeps
 * one kind of signature from passing as the other. */
#define LABEL "strongroom generation 1"

struct sr_takeover_keys sr_takeover_keys_of(const struct sr_policy *policy)
{
    struct sr_takeover_keys keys = {0};
    char *const *texts = policy->cluster.takeover_keys;
    size_t count = policy->cluster.takeover_keys_count;
    /* By default, the recovery keys serve. A restore needs one anyway, to decrypt the backups.
     * Explicit takeover keys replace them, so that a key that decrypts backups need not be able to
     * stop the cluster. */
    if (count == 0 && policy->backup != NULL) {
        texts = policy->backup->recovery_keys;
        count = policy->backup->recovery_keys_count;
    }
    /* The policy's validation has checked the number and the syntax of the keys, so none is skipped
     * here. A skipped key could only make fewer signatures acceptable. */
    for (size_t i = 0; i < count && i < SR_RECOVERY_KEYS_MAX; i++) {
        struct sr_recovery_public key;
        struct sr_err ignored = {0};
        if (sr_recovery_public_parse(texts[i], strlen(texts[i]), &key, &ignored) == SR_OK) {
            memcpy(keys.list[keys.count++], key.signing_key, SR_SIGNING_BYTES);
        }
    }
    return keys;
}

/* Lets the command find out beforehand whether the operator's keys will stop the old cluster. */
bool sr_takeover_keys_include(const struct sr_takeover_keys *keys,
                              const uint8_t public_key[SR_SIGNING_BYTES])
{
    for (size_t i = 0; i < keys->count; i++) {
        if (memcmp(keys->list[i], public_key, SR_SIGNING_BYTES) == 0) {
            return true;
        }
    }
    return false;
}

/* Builds the signed bytes, whose layout docs/formats/manifest.md fixes. Protobuf has no canonical
 * encoding, so the packed message would not do. The store ID keeps the signature from stopping
 * another store with the same keys, and the next three fields decide which generation is higher.
 * The bytes also include the key with which the new cluster signs its first backups, because a
 * later takeover trusts those backups by it. A forger could otherwise copy a signed generation, and
 * store backups of its own for it. */
static void append_signed_text(const Strongroom__Generation *generation,
                               const uint8_t signing_key[SR_SIGNING_BYTES], struct sr_buf *out)
{
    sr_buf_append(out, LABEL, sizeof(LABEL));
    sr_buf_append_u64(out, generation->store_id);
    sr_buf_append_u64(out, generation->number);
    sr_buf_append_u64(out, generation->start_ms);
    sr_buf_append_u64(out, generation->cluster_id);
    sr_buf_append(out, signing_key, SR_SIGNING_BYTES);
}

int sr_generation_sign(const Strongroom__Generation *generation,
                       const uint8_t signing_key[SR_SIGNING_BYTES],
                       const struct sr_recovery_private *const *keys, size_t count,
                       Strongroom__SignedGeneration **ret, struct sr_err *err)
{
    uint8_t values[SR_TAKEOVER_SIGNATURES_MAX][SR_SIGNATURE_BYTES];
    Strongroom__KeySignature signatures[SR_TAKEOVER_SIGNATURES_MAX];
    Strongroom__KeySignature *pointers[SR_TAKEOVER_SIGNATURES_MAX];
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    /* The command limits its key options accordingly. Readers reject a message with more
     * signatures. */
    sr_check(count <= SR_TAKEOVER_SIGNATURES_MAX);
    append_signed_text(generation, signing_key, &text);
    /* Every key signs, because the clusters that must stop may list different ones. */
    for (size_t i = 0; i < count; i++) {
        SR_TRY(sr_ed25519_sign(keys[i]->signing_seed, sr_buf_bytes(&text), values[i], err));
        strongroom__key_signature__init(&signatures[i]);
        signatures[i].public_key =
            sr_binary_from((struct sr_bytes){keys[i]->public_half.signing_key, SR_SIGNING_BYTES});
        signatures[i].value = (ProtobufCBinaryData){SR_SIGNATURE_BYTES, values[i]};
        pointers[i] = &signatures[i];
    }
    Strongroom__SignedGeneration result = STRONGROOM__SIGNED_GENERATION__INIT;
    result.generation = sr_unconst(generation);
    result.signing_key = sr_binary_from((struct sr_bytes){signing_key, SR_SIGNING_BYTES});
    result.signatures = pointers;
    result.n_signatures = count;
    /* The message points into this stack frame and into the arguments, so the caller gets a deep
     * copy. */
    *ret = sr_message_copy(&result.base);
    return SR_OK;
}

/* This needs no policy, so a command can also check a generation against the operator's own key. An
 * invalid signature does not end the search, because a forger can add one before the genuine
 * one. */
bool sr_generation_is_signed_by(const Strongroom__SignedGeneration *restored,
                                const uint8_t public_key[SR_SIGNING_BYTES])
{
    SR_AUTO(sr_buf_close) struct sr_buf text = {0};
    append_signed_text(restored->generation, restored->signing_key.data, &text);
    for (size_t i = 0; i < restored->n_signatures; i++) {
        const Strongroom__KeySignature *signature = restored->signatures[i];
        if (memcmp(signature->public_key.data, public_key, SR_SIGNING_BYTES) == 0 &&
            sr_ed25519_verify(public_key, sr_buf_bytes(&text), signature->value.data,
                              &(struct sr_err){0}) == SR_OK) {
            return true;
        }
    }
    return false;
}

int sr_generation_verify(const struct sr_policy *policy,
                         const Strongroom__SignedGeneration *restored, struct sr_err *err)
{
    struct sr_takeover_keys keys = sr_takeover_keys_of(policy);
    /* One listed key is enough. Only the command requires a second one for a running cluster, as a
     * guard against mistakes. A policy without any key accepts no takeover. */
    for (size_t i = 0; i < keys.count; i++) {
        if (sr_generation_is_signed_by(restored, keys.list[i])) {
            return SR_OK;
        }
    }
    return sr_err_set(err, SR_REJECTED, "no takeover key of this cluster's policy has signed it");
}
