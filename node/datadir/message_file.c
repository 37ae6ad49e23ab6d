/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores a small file of the data directory as a packed protobuf message, followed by its SHA-256
 * (decision 0164). With one format, no such file needs its own parser.
 *
 * Protobuf alone would accept an empty file, or one that is cut between two fields, as a message
 * with default values. So the checksum is verified first. It has no key, and does not detect a
 * deliberate change, so callers can also validate the fields. A file is replaced atomically, so a
 * crash leaves the old content or the new one.
 */
#include "node/datadir/message_file.h"

#include <openssl/evp.h>
#include <string.h>

#include "base/buf.h"
#include "base/check.h"
#include "base/file.h"

#define HASH_BYTES ((size_t)32)
/* Limits the memory for a read. No valid file is this large, so a larger one counts as corrupt. */
#define FILE_BYTES_MAX ((size_t)256 * 1024)

static void hash(const uint8_t *data, size_t size, uint8_t out[HASH_BYTES])
{
    sr_check(EVP_Digest(data, size, out, NULL, EVP_sha256(), NULL) == 1);
}

/* Returns NULL if the checksum or the message is invalid. */
static ProtobufCMessage *unpack(const ProtobufCMessageDescriptor *type, const uint8_t *data,
                                size_t size)
{
    uint8_t digest[HASH_BYTES];
    if (size < HASH_BYTES) {
        return NULL;
    }
    hash(data, size - HASH_BYTES, digest);
    return memcmp(digest, data + size - HASH_BYTES, HASH_BYTES) == 0
               ? protobuf_c_message_unpack(type, NULL, size - HASH_BYTES, data)
               : NULL;
}

int sr_message_file_read(const char *dir, const char *name, const ProtobufCMessageDescriptor *type,
                         bool (*is_valid)(const ProtobufCMessage *message), void *ret,
                         struct sr_err *err)
{
    const char *path = SR_PATH(dir, name);
    SR_AUTO(sr_buf_close) struct sr_buf content = {0};
    int status = sr_file_read(path, FILE_BYTES_MAX, &content, err);
    if (status != SR_OK && status != SR_LIMIT) {
        return status;
    }
    void *message = status == SR_LIMIT ? NULL : unpack(type, content.data, content.size);
    if (message == NULL || (is_valid != NULL && !is_valid(message))) {
        sr_message_free(message);
        return sr_err_set(err, SR_CORRUPT, "%s is truncated or corrupt", path);
    }
    /* @ret points to a pointer of the caller's message type, which C does not allow to be assigned
     * through a void **. */
    memcpy(ret, &message, sizeof(message));
    return SR_OK;
}

void sr_message_file_pack(const ProtobufCMessage *message, struct sr_buf *out)
{
    uint8_t digest[HASH_BYTES];
    sr_message_append(out, message);
    hash(out->data, out->size, digest);
    sr_buf_append(out, digest, sizeof(digest));
}

int sr_message_file_write(const char *dir, const char *name, const ProtobufCMessage *message,
                          struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf content = {0};
    sr_message_file_pack(message, &content);
    return sr_file_replace(SR_PATH(dir, name), content.data, content.size, err);
}
