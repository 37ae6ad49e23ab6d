/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads and writes DIR/bootstrap. All numbers are big-endian:
 *
 *   incarnation u64, cluster ID u64, 0 to SR_MEMBERS_MAX incarnations u64, CRC-32 u32
 */
#include "node/datadir/bootstrap_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/check.h"
#include "base/crc32.h"
#include "base/file.h"

#define HEAD_BYTES     ((size_t)16)
#define CRC_BYTES      ((size_t)4)
#define FILE_BYTES_MAX (HEAD_BYTES + sizeof(uint64_t) * SR_MEMBERS_MAX + CRC_BYTES)
#define PATH_BYTES     (PATH_MAX + 16) /* the kernel rejects a path that was truncated */

static size_t put_incarnations(uint8_t *out, const struct sr_incarnations *initial)
{
    sr_check(initial->count <= SR_MEMBERS_MAX);
    for (size_t i = 0; i < initial->count; i++) {
        sr_put_u64(out + 8 * i, initial->values[i]);
    }
    return 8 * initial->count;
}

uint64_t sr_bootstrap_cluster_id(uint64_t config_id, const struct sr_incarnations *initial)
{
    uint8_t input[FILE_BYTES_MAX];
    uint8_t digest[32];
    sr_put_u64(input, config_id);
    size_t size = 8 + put_incarnations(input + 8, initial);
    sr_check(EVP_Digest(input, size, digest, NULL, EVP_sha256(), NULL) == 1);
    return sr_get_u64(digest) != 0 ? sr_get_u64(digest) : 1;
}

static const char *path_of(const char *dir, char out[PATH_BYTES])
{
    (void)snprintf(out, PATH_BYTES, "%s/bootstrap", dir);
    return out;
}

int sr_bootstrap_file_read(const char *dir, struct sr_bootstrap_state *ret, struct sr_err *err)
{
    char path[PATH_BYTES];
    uint8_t data[FILE_BYTES_MAX + 1];
    int fd = open(path_of(dir, path), O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return errno == ENOENT ? SR_NOT_FOUND : sr_err_errno(err, SR_IO, errno, "open %s", path);
    }
    int64_t got = sr_file_pread(fd, data, sizeof(data), 0);
    close(fd);
    if (got < 0) {
        return sr_err_errno(err, SR_IO, (int)-got, "read %s", path);
    }
    size_t size = (size_t)got - CRC_BYTES;
    if ((size_t)got < HEAD_BYTES + CRC_BYTES || size % 8 != 0 || sr_get_u64(data) == 0 ||
        sr_get_u32(data + size) != sr_crc32(data, size)) {
        return sr_err_set(err, SR_CORRUPT, "%s is truncated or corrupt", path);
    }
    *ret = (struct sr_bootstrap_state){.incarnation = sr_get_u64(data),
                                       .cluster_id = sr_get_u64(data + 8),
                                       .initial.count = (size - HEAD_BYTES) / 8};
    for (size_t i = 0; i < ret->initial.count; i++) {
        ret->initial.values[i] = sr_get_u64(data + HEAD_BYTES + 8 * i);
    }
    return SR_OK;
}

int sr_bootstrap_file_write(const char *dir, const struct sr_bootstrap_state *state,
                            struct sr_err *err)
{
    char path[PATH_BYTES];
    uint8_t data[FILE_BYTES_MAX];
    sr_put_u64(data, state->incarnation);
    sr_put_u64(data + 8, state->cluster_id);
    size_t size = HEAD_BYTES + put_incarnations(data + HEAD_BYTES, &state->initial);
    sr_put_u32(data + size, sr_crc32(data, size));
    return sr_file_replace(path_of(dir, path), data, size + CRC_BYTES, err);
}

int sr_bootstrap_file_remove(const char *dir, struct sr_err *err)
{
    char path[PATH_BYTES];
    if (access(path_of(dir, path), F_OK) != 0 && errno == ENOENT) {
        return SR_OK;
    }
    return unlink(path) == 0 ? sr_file_sync_dir(dir, err)
                             : sr_err_errno(err, SR_IO, errno, "remove %s", path);
}
