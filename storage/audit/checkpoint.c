/* SPDX-License-Identifier: Apache-2.0
 *
 * Signs and verifies prune records and checkpoints. A prune record's payload is its link: number
 * u64, hash 32.
 *
 * A hash chain shows that no entry was changed, but not that its first or its last entries are
 * still there. The checkpoint states the head, and the prune record states the start. Each has its
 * own label in the signed bytes, so that one cannot pass for the other.
 *
 * A document carries the key that has signed it. Opening one therefore shows only that it is
 * intact. The caller decides whether to trust that key.
 */
#include "storage/audit/checkpoint.h"

#include <inttypes.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "proto/message.h"
#include "storage/encryption/rotation_chain.h"
#include "storage/encryption/signed.h"

#define PRUNE_RECORD_LABEL "strongroom audit mark"
#define CHECKPOINT_LABEL   "strongroom audit proof"
#define PRUNE_RECORD_BYTES (8 + SR_AUDIT_HASH_BYTES)

const char *sr_audit_link_text(const struct sr_audit_link *link, char out[SR_AUDIT_LINK_CHARS])
{
    (void)snprintf(out, SR_AUDIT_LINK_CHARS,
                   "%" PRIu64 ":%016" PRIx64 "%016" PRIx64 "%016" PRIx64 "%016" PRIx64,
                   link->number, sr_get_u64(link->hash), sr_get_u64(link->hash + 8),
                   sr_get_u64(link->hash + 16), sr_get_u64(link->hash + 24));
    return out;
}

bool sr_audit_link_parse(const char *text, struct sr_audit_link *ret)
{
    char *end = NULL;
    size_t size = 0;
    ret->number = strtoull(text, &end, 10);
    return ret->number > 0 && ret->number <= INT64_MAX && *end == ':' &&
           OPENSSL_hexstr2buf_ex(ret->hash, sizeof(ret->hash), &size, end + 1, 0) == 1 &&
           size == sizeof(ret->hash);
}

int sr_audit_prune_record_sign(const struct sr_audit_link *base,
                               const uint8_t seed[SR_SIGNING_BYTES], struct sr_buf *out,
                               struct sr_err *err)
{
    uint8_t payload[PRUNE_RECORD_BYTES];
    sr_put_u64(payload, base->number);
    memcpy(payload + 8, base->hash, SR_AUDIT_HASH_BYTES);
    return sr_signed_pack(PRUNE_RECORD_LABEL, seed, (struct sr_bytes){payload, sizeof(payload)},
                          out, err);
}

int sr_audit_prune_record_open(ProtobufCBinaryData document, struct sr_audit_prune_record *ret,
                               struct sr_err *err)
{
    char link[SR_AUDIT_LINK_CHARS];
    char fingerprint[SR_FINGERPRINT_CHARS + 1];
    SR_AUTO_PTR(sr_free) uint8_t *payload = NULL;
    size_t size = 0;
    SR_TRY(sr_signed_open(PRUNE_RECORD_LABEL, sr_bytes_from(document), &payload, &size, ret->signer,
                          err));
    if (size != PRUNE_RECORD_BYTES) {
        return sr_err_set(err, SR_CORRUPT, "edited: invalid prune record size %zu", size);
    }
    ret->base.number = sr_get_u64(payload);
    memcpy(ret->base.hash, payload + 8, SR_AUDIT_HASH_BYTES);
    sr_fingerprint(ret->signer, fingerprint);
    /* verify.c compares this text with the details in the chain, so it must never change. */
    (void)snprintf(ret->detail, sizeof(ret->detail), "until=%s signed_by=%s",
                   sr_audit_link_text(&ret->base, link), fingerprint);
    return SR_OK;
}

int sr_audit_checkpoint_sign(const Strongroom__V1__AuditCheckpoint *message,
                             const uint8_t seed[SR_SIGNING_BYTES], struct sr_buf *out,
                             struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf payload = {0};
    return sr_signed_pack(CHECKPOINT_LABEL, seed, sr_message_append(&payload, &message->base), out,
                          err);
}

static bool parse_links(struct sr_audit_checkpoint *checkpoint)
{
    checkpoint->head = checkpoint->prune_record.base;
    /* The links must ascend from the prune record, because verify.c passes them in this order, and
     * ends at the last one. */
    for (size_t i = 0; i < checkpoint->message->n_links; i++) {
        const Strongroom__V1__AuditLink *link = checkpoint->message->links[i];
        if (i == SR_AUDIT_LINKS_MAX || link->number <= checkpoint->head.number ||
            link->hash.len != SR_AUDIT_HASH_BYTES) {
            return false;
        }
        checkpoint->head.number = link->number;
        memcpy(checkpoint->head.hash, link->hash.data, SR_AUDIT_HASH_BYTES);
        checkpoint->links[i] = checkpoint->head;
    }
    return checkpoint->message->n_links > 0;
}

static int unpack_checkpoint(struct sr_bytes document, struct sr_audit_checkpoint *ret,
                             struct sr_err *err)
{
    SR_AUTO_PTR(sr_free) uint8_t *payload = NULL;
    size_t size = 0;
    SR_TRY(sr_signed_open(CHECKPOINT_LABEL, document, &payload, &size, ret->signer, err));
    ret->message = strongroom__v1__audit_checkpoint__unpack(NULL, size, payload);
    if (ret->message != NULL && ret->message->prune_record.len > 0) {
        SR_TRY(sr_audit_prune_record_open(ret->message->prune_record, &ret->prune_record, err));
    }
    if (ret->message != NULL && ret->message->expiry_record.len > 0) {
        SR_TRY(sr_audit_prune_record_open(ret->message->expiry_record, &ret->expiry, err));
    }
    if (ret->message == NULL || !parse_links(ret)) {
        return sr_err_set(err, SR_CORRUPT, "edited: malformed payload");
    }
    return SR_OK;
}

int sr_audit_checkpoint_open(struct sr_bytes document, struct sr_audit_checkpoint *ret,
                             struct sr_err *err)
{
    *ret = (struct sr_audit_checkpoint){0};
    SR_TRY_PREFIX(unpack_checkpoint(document, ret, err), err, "in the checkpoint");
    return SR_OK;
}

void sr_audit_checkpoint_close(struct sr_audit_checkpoint *checkpoint)
{
    sr_message_free(checkpoint->message);
    checkpoint->message = NULL;
}

bool sr_audit_checkpoint_is_signed_by(const struct sr_audit_checkpoint *checkpoint,
                                      const char *fingerprint)
{
    const uint8_t *key = checkpoint->signer;
    /* This goes back from the current key. Each retired key has signed its successor, so an auditor
     * who knows only an old fingerprint can still trust the checkpoint. */
    for (size_t i = checkpoint->message->n_retired_keys; !sr_fingerprint_matches(fingerprint, key);
         i--) {
        const Strongroom__RetiredKey *retired =
            i > 0 ? checkpoint->message->retired_keys[i - 1] : NULL;
        if (retired == NULL || retired->public_key.len != SR_SIGNING_BYTES ||
            retired->signature.len != SR_SIGNATURE_BYTES ||
            !sr_rotation_chain_verify(retired->public_key.data, retired->signature.data, key)) {
            return false;
        }
        key = retired->public_key.data;
    }
    return true;
}
