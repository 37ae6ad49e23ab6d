/* SPDX-License-Identifier: Apache-2.0
 *
 * Signs and verifies the certificate of an erasure (docs/formats/erasure-certificate.md). It needs
 * no store, so that a certificate can be verified without a cluster. Any thread.
 */
#ifndef SR_STORAGE_ERASURE_CERTIFICATE_H
#define SR_STORAGE_ERASURE_CERTIFICATE_H

#include "proto/subjects.pb-c.h"
#include "storage/encryption/curves.h"

/* A certificate, and the memory to which it points. Zero it at first. It must not be copied. */
struct sr_erasure_certificate {
    Strongroom__ErasureCertificate message;
    struct sr_buf signed_bytes;
    uint8_t public_key[SR_CURVE_KEY_BYTES];
    uint8_t signature[SR_SIGNATURE_BYTES];
};

/* Signs @record with the private key @seed. Ed25519 needs no random number, so all members get the
 * same bytes. Fails with SR_CRYPTO. Close @ret in any case. */
int sr_erasure_certificate_sign(const Strongroom__ErasureRecord *record,
                                const uint8_t seed[SR_CURVE_KEY_BYTES],
                                struct sr_erasure_certificate *ret, struct sr_err *err);
void sr_erasure_certificate_close(struct sr_erasure_certificate *certificate);

/* Checks that the key in @certificate has signed its record. The caller must check that this key is
 * the cluster's. SR_CORRUPT: it has not. */
int sr_erasure_certificate_verify(const Strongroom__ErasureCertificate *certificate,
                                  struct sr_err *err);
/* Returns a reference (proto/shared.h) to the record of @certificate, without verifying it. NULL:
 * it is malformed, or is not that of a complete erasure. */
const Strongroom__ErasureRecord *
sr_erasure_certificate_record(const Strongroom__ErasureCertificate *certificate);

#endif
