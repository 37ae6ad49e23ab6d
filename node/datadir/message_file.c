/* SPDX-License-Identifier: Apache-2.0
 *
 * Packs a message with its checksum, and verifies the checksum before it unpacks one.
 */
#include "node/datadir/message_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/check.h"
#include "base/file.h"

#define HASH_BYTES     ((size_t)32)
#define FILE_BYTES_MAX ((size_t)256 * 1024)

static int path_of(const char *dir, const char *name, char *out, struct sr_err *err)
{
    return snprintf(out, PATH_MAX, "%s/%s", dir, name) < PATH_MAX
               ? SR_OK
               : sr_err_set(err, SR_INVALID, "data_dir: path is too long");
}

static void hash(const uint8_t *data, size_t size, uint8_t out[HASH_BYTES])
{
    sr_check(EVP_Digest(data, size, out, NULL, EVP_sha256(), NULL) == 1);
}

/* Returns NULL if the checksum or the message is invalid. */
static ProtobufCMessage *unpack(const ProtobufCMessageDescriptor *type, const uint8_t *data,
                                size_t size)
{
    uint8_t digest[HASH_BYTES];
    if (size < HASH_BYTES || size > FILE_BYTES_MAX) {
        return NULL;
    }
    hash(data, size - HASH_BYTES, digest);
    return memcmp(digest, data + size - HASH_BYTES, HASH_BYTES) == 0
               ? protobuf_c_message_unpack(type, NULL, size - HASH_BYTES, data)
               : NULL;
}

int sr_message_file_read(const char *dir, const char *name, const ProtobufCMessageDescriptor *type,
                         bool (*is_valid)(const ProtobufCMessage *message), ProtobufCMessage **ret,
                         struct sr_err *err)
{
    char path[PATH_MAX];
    if (path_of(dir, name, path, err) != SR_OK) {
        return SR_INVALID;
    }
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return errno == ENOENT ? SR_NOT_FOUND : sr_err_errno(err, SR_IO, errno, "open %s", path);
    }
    struct sr_buf text = {0};
    ssize_t size = read(fd, sr_buf_extend(&text, FILE_BYTES_MAX + 1), FILE_BYTES_MAX + 1);
    int failed = errno;
    close(fd);
    ProtobufCMessage *message = size < 0 ? NULL : unpack(type, text.data, (size_t)size);
    sr_buf_close(&text);
    if (message != NULL && is_valid(message)) {
        *ret = message;
        return SR_OK;
    }
    protobuf_c_message_free_unpacked(message, NULL);
    return size < 0 ? sr_err_errno(err, SR_IO, failed, "read %s", path)
                    : sr_err_set(err, SR_CORRUPT, "%s is truncated or corrupt", path);
}

int sr_message_file_write(const char *dir, const char *name, const ProtobufCMessage *message,
                          struct sr_err *err)
{
    char path[PATH_MAX];
    if (path_of(dir, name, path, err) != SR_OK) {
        return SR_INVALID;
    }
    struct sr_buf text = {0};
    size_t size = protobuf_c_message_get_packed_size(message);
    (void)protobuf_c_message_pack(message, sr_buf_extend(&text, size + HASH_BYTES));
    hash(text.data, size, text.data + size);
    int status = sr_file_replace(path, text.data, text.size, err);
    sr_buf_close(&text);
    return status;
}
