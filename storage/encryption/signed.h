/* SPDX-License-Identifier: Apache-2.0
 *
 * Defines signed documents, such as manifests and restore test results (storage/backup/manifest.h):
 * a protobuf message with a signature over its exact bytes, in a length-prefixed frame.
 *
 *    magic "SRSIGNED" 8, size of what follows u32, CRC-32 of the twelve bytes before u32
 *    SignedDocument (proto/archive.proto), in its canonical encoding
 *
 * The signature is Ed25519 over a label, a 0 byte, and the payload. The label names the kind of
 * document, so that one kind cannot be substituted for another.
 */
#ifndef SR_STORAGE_ENCRYPTION_SIGNED_H
#define SR_STORAGE_ENCRYPTION_SIGNED_H

#include "base/buf.h"
#include "base/err.h"
#include "storage/encryption/archive_key.h"

/* The manifest of a backup of 8 TiB has 35 MiB. */
#define SR_SIGNED_BYTES_MAX ((size_t)36 * 1024 * 1024)

/* Sign @payload with the Ed25519 key of @seed and append the document to @out. SR_CRYPTO. */
int sr_signed_pack(const char *label, const uint8_t seed[SR_SIGNING_BYTES], struct sr_bytes payload,
                   struct sr_buf *out, struct sr_err *err);

/* Verifies the frame and signature of @file. Free @ret_payload with sr_free. @ret_key is the
 * signing key; the caller decides whether to trust it. Errors: SR_CORRUPT ("truncated: ...",
 * "edited: ...", or "not a signed document"), SR_CRYPTO. */
int sr_signed_open(const char *label, struct sr_bytes file, uint8_t **ret_payload, size_t *ret_size,
                   uint8_t ret_key[SR_SIGNING_BYTES], struct sr_err *err);

#endif
