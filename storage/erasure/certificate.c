/* SPDX-License-Identifier: Apache-2.0
 *
 * Signs and verifies the certificate of an erasure, which must convince an auditor after the
 * cluster is gone. The signed bytes are a fixed context and the packed row of the register. The
 * certificate carries its public key, so a valid signature shows only that the record is unchanged.
 * The reader must still compare that key with the cluster's.
 *
 * The signature covers the packed record as it is stored. Packing a record again could give other
 * bytes in a later version, so a certificate is never built a second time.
 *
 * In docs/erasure-path.md, which follows an erasure through all folders, this is part of step 7.
 */
#include "storage/erasure/certificate.h"

#include "proto/message.h"
#include "proto/shared.h"

/* Keeps a signature from being valid for any other purpose. */
static const char context[] = "strongroom erasure certificate 1\n";

int sr_erasure_certificate_sign(const Strongroom__ErasureRecord *record,
                                const uint8_t seed[SR_CURVE_KEY_BYTES],
                                struct sr_erasure_certificate *ret, struct sr_err *err)
{
    strongroom__erasure_certificate__init(&ret->message);
    sr_buf_append_text(&ret->signed_bytes, context);
    /* The record is packed directly after the context, so one buffer has the signed bytes, and the
     * message borrows its end. Nothing more may be appended, or the buffer could move. */
    ret->message.record = sr_binary_from(sr_message_append(&ret->signed_bytes, &record->base));
    ret->message.public_key = (ProtobufCBinaryData){sizeof(ret->public_key), ret->public_key};
    ret->message.signature = (ProtobufCBinaryData){sizeof(ret->signature), ret->signature};
    SR_TRY(sr_ed25519_public(seed, ret->public_key, err));
    return sr_ed25519_sign(seed, sr_buf_bytes(&ret->signed_bytes), ret->signature, err);
}

void sr_erasure_certificate_close(struct sr_erasure_certificate *certificate)
{
    sr_buf_close(&certificate->signed_bytes);
}

int sr_erasure_certificate_verify(const Strongroom__ErasureCertificate *certificate,
                                  struct sr_err *err)
{
    /* The certificate can come from a file, and the verification reads both at their full size. */
    if (certificate->public_key.len != SR_CURVE_KEY_BYTES ||
        certificate->signature.len != SR_SIGNATURE_BYTES) {
        return sr_err_set(err, SR_CORRUPT, "its key or its signature has an invalid size");
    }
    SR_AUTO(sr_buf_close) struct sr_buf signed_bytes = {0};
    sr_buf_append_text(&signed_bytes, context);
    sr_buf_append(&signed_bytes, certificate->record.data, certificate->record.len);
    return sr_ed25519_verify(certificate->public_key.data, sr_buf_bytes(&signed_bytes),
                             certificate->signature.data, err);
}

const Strongroom__ErasureRecord *
sr_erasure_certificate_record(const Strongroom__ErasureCertificate *certificate)
{
    const Strongroom__ErasureRecord *record = sr_shared_unpack(
        &strongroom__erasure_record__descriptor, sr_bytes_from(certificate->record));
    /* A record of a request that is still open, or was canceled, must not pass for a
     * certificate. */
    if (record != NULL && (record->state != STRONGROOM__ERASURE_RECORD__STATE__COMPLETE ||
                           record->request == NULL || record->end == NULL)) {
        sr_shared_unref(record);
        return NULL;
    }
    return record;
}
