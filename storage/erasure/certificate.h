/* SPDX-License-Identifier: Apache-2.0
 *
 * Signs and verifies the certificate of an erasure (docs/formats/erasure-certificate.md). It needs
 * no store, so that a certificate can be verified without a cluster. Any thread.
 */
#ifndef SR_STORAGE_ERASURE_CERTIFICATE_H
#define SR_STORAGE_ERASURE_CERTIFICATE_H

#include "proto/subjects.pb-c.h"
#include "storage/encryption/archive_key.h"

/* Appends a certificate to @out, in which @secret signs @statement. That is a packed
 * DescribeErasureResponse. SR_CRYPTO. */
int sr_erasure_certificate_sign(struct sr_bytes statement, const struct sr_backup_secret *secret,
                                struct sr_buf *out, struct sr_err *err);
/* Verifies the signature of @certificate, and appends its statement to @out. The caller must check
 * that it trusts @ret_signer. SR_CORRUPT, SR_CRYPTO. */
int sr_erasure_certificate_open(struct sr_bytes certificate, struct sr_buf *out,
                                uint8_t ret_signer[SR_SIGNING_BYTES], struct sr_err *err);

/* Returns a reference (proto/shared.h) to the record in the register's row @certificate. NULL: it
 * is malformed, or is not that of a complete erasure. */
const Strongroom__ErasureRecord *
sr_erasure_certificate_record(const Strongroom__ErasureCertificate *certificate);

#endif
