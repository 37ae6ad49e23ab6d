/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes and verifies signed documents. The checks run from the outside in: the frame, then the
 * packing of the message, then the signature.
 */
#include "storage/encryption/signed.h"

#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/crc32.h"
#include "proto/archive.pb-c.h"
#include "proto/message.h"
#include "storage/encryption/curves.h"

#define MAGIC       "SRSIGNED"
#define MAGIC_BYTES 8
#define FRAME_BYTES (MAGIC_BYTES + 4 + 4)

/* The bytes that are signed: label, 0, payload. */
static void make_message(const char *label, struct sr_bytes payload, struct sr_buf *message)
{
    sr_buf_append(message, label, strlen(label) + 1);
    sr_buf_append(message, payload.data, payload.size);
}

static void append_frame(struct sr_buf *out, size_t size)
{
    size_t begin = out->size;
    sr_buf_append(out, MAGIC, MAGIC_BYTES);
    sr_buf_append_u32(out, (uint32_t)size);
    sr_buf_append_u32(out, sr_crc32(out->data + begin, MAGIC_BYTES + 4));
}

int sr_signed_pack(const char *label, const uint8_t seed[SR_SIGNING_BYTES], struct sr_bytes payload,
                   struct sr_buf *out, struct sr_err *err)
{
    Strongroom__SignedDocument document = STRONGROOM__SIGNED_DOCUMENT__INIT;
    struct sr_buf message = {0};
    uint8_t signature[SR_SIGNATURE_BYTES];
    uint8_t public_key[SR_CURVE_KEY_BYTES];
    make_message(label, payload, &message);
    int status = sr_ed25519_sign(seed, sr_buf_bytes(&message), signature, err);
    sr_buf_close(&message);
    SR_TRY(status);
    SR_TRY(sr_ed25519_public(seed, public_key, err));
    document.payload = sr_binary_from(payload);
    document.signature = (ProtobufCBinaryData){sizeof(signature), signature};
    document.public_key = (ProtobufCBinaryData){sizeof(public_key), public_key};
    size_t size = strongroom__signed_document__get_packed_size(&document);
    if (size > SR_SIGNED_BYTES_MAX) {
        return sr_err_set(err, SR_INVALID, "the document is too large: %zu bytes", size);
    }
    append_frame(out, size);
    sr_message_append(out, &document.base);
    return SR_OK;
}

/* ---- Verification ---- */

static int check_frame(struct sr_bytes file, struct sr_err *err)
{
    struct sr_reader reader = sr_reader_of(file.data, file.size);
    struct sr_bytes magic = sr_read_bytes(&reader, MAGIC_BYTES);
    uint32_t size = sr_read_u32(&reader);
    uint32_t crc = sr_read_u32(&reader);
    size_t known = file.size < MAGIC_BYTES ? file.size : MAGIC_BYTES;
    if (known > 0 && memcmp(file.data, MAGIC, known) != 0) {
        return sr_err_set(err, SR_CORRUPT, "not a signed document of Strongroom");
    }
    if (reader.failed) {
        return sr_err_set(err, SR_CORRUPT, "truncated: %zu bytes, but the frame alone has %d",
                          file.size, FRAME_BYTES);
    }
    if (crc != sr_crc32(magic.data, MAGIC_BYTES + 4)) {
        return sr_err_set(err, SR_CORRUPT, "edited: frame checksum mismatch");
    }
    if (sr_reader_left(&reader) < size) {
        return sr_err_set(err, SR_CORRUPT, "truncated: %zu of %u bytes", sr_reader_left(&reader),
                          (unsigned)size);
    }
    if (sr_reader_left(&reader) > size) {
        return sr_err_set(err, SR_CORRUPT, "edited: %zu trailing bytes",
                          sr_reader_left(&reader) - size);
    }
    return SR_OK;
}

/* Whether @packed is the canonical packing of @document. Protobuf allows many packings of one
 * message; only the canonical one is accepted. */
static bool is_canonical(const Strongroom__SignedDocument *document, struct sr_bytes packed)
{
    if (strongroom__signed_document__get_packed_size(document) != packed.size) {
        return false;
    }
    SR_AUTO_PTR(sr_free) uint8_t *again = sr_alloc(packed.size + 1);
    (void)strongroom__signed_document__pack(document, again);
    return memcmp(again, packed.data, packed.size) == 0;
}

static int check_document(const char *label, const Strongroom__SignedDocument *document,
                          struct sr_bytes packed, struct sr_err *err)
{
    struct sr_buf message = {0};
    if (document->signature.len != SR_SIGNATURE_BYTES ||
        document->public_key.len != SR_CURVE_KEY_BYTES || !is_canonical(document, packed)) {
        return sr_err_set(err, SR_CORRUPT,
                          "edited: the document is malformed or not canonically encoded");
    }
    make_message(label, sr_bytes_from(document->payload), &message);
    int status = sr_ed25519_verify(document->public_key.data, sr_buf_bytes(&message),
                                   document->signature.data, err);
    sr_buf_close(&message);
    return status == SR_CORRUPT
               ? sr_err_set(err, SR_CORRUPT, "edited: the signature does not match the content")
               : status;
}

int sr_signed_open(const char *label, struct sr_bytes file, uint8_t **ret_payload, size_t *ret_size,
                   uint8_t ret_key[SR_SIGNING_BYTES], struct sr_err *err)
{
    struct sr_arena arena;
    if (file.size > SR_SIGNED_BYTES_MAX + FRAME_BYTES) {
        return sr_err_set(err, SR_CORRUPT, "edited: %zu bytes exceed the maximum document size",
                          file.size);
    }
    SR_TRY(check_frame(file, err));
    struct sr_bytes packed = {file.data + FRAME_BYTES, file.size - FRAME_BYTES};
    sr_arena_init(&arena, 2 * SR_SIGNED_BYTES_MAX);
    const Strongroom__SignedDocument *document =
        (const Strongroom__SignedDocument *)sr_message_unpack_known(
            &strongroom__signed_document__descriptor, &arena, packed.data, packed.size, NULL);
    int status = document != NULL
                     ? check_document(label, document, packed, err)
                     : sr_err_set(err, SR_CORRUPT, "edited: the frame does not contain a document");
    if (status == SR_OK) {
        *ret_payload = sr_memdup(document->payload.data, document->payload.len);
        *ret_size = document->payload.len;
        memcpy(ret_key, document->public_key.data, SR_SIGNING_BYTES);
    }
    sr_arena_close(&arena);
    return status;
}
