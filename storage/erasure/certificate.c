/* SPDX-License-Identifier: Apache-2.0
 *
 * Signs and verifies the certificate of an erasure, which must convince an auditor after the
 * cluster is gone. The register keeps the record of each erasure unsigned. A certificate is signed
 * when it is issued, with the key that signs the backups and the audit log's checkpoints at that
 * time (decision 0510). So the cluster can certify its oldest erasure with its newest key, and a
 * verifier never has to trust a retired one.
 *
 * Unlike a checkpoint, a certificate has no chain of keys. The thief of a retired key could extend
 * such a chain, and could date a forgery to the time in which that key was current.
 *
 * In docs/erasure-path.md, which follows an erasure through all folders, this is part of step 8.
 */
#include "storage/erasure/certificate.h"

#include "base/alloc.h"
#include "proto/message.h"
#include "proto/shared.h"
#include "storage/encryption/signed.h"

#define LABEL "strongroom erasure certificate 1"

int sr_erasure_certificate_sign(struct sr_bytes statement, const struct sr_backup_secret *secret,
                                struct sr_buf *out, struct sr_err *err)
{
    return sr_signed_pack(LABEL, secret->signing_seed, statement, out, err);
}

int sr_erasure_certificate_open(struct sr_bytes certificate, struct sr_buf *out,
                                uint8_t ret_signer[SR_SIGNING_BYTES], struct sr_err *err)
{
    SR_AUTO_PTR(sr_free) uint8_t *statement = NULL;
    size_t size = 0;
    SR_TRY(sr_signed_open(LABEL, certificate, &statement, &size, ret_signer, err));
    sr_buf_append(out, statement, size);
    return SR_OK;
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
