/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads and writes the scrub progress file. It is unencrypted and big-endian: format u32, the
 * fields in the order below, CRC-32 u32.
 */
#include "node/datadir/scrub_file.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "base/crc32.h"
#include "base/file.h"
#include "base/log.h"

#define FORMAT         1
#define FILE_BYTES_MAX 1024

static void pack(const struct sr_scrub_progress *progress, struct sr_buf *out)
{
    const struct sr_scrub *store = &progress->store;
    sr_buf_append_u32(out, FORMAT);
    sr_buf_append_u64(out, progress->completed_ms);
    sr_buf_append_u32(out, progress->is_running);
    sr_buf_append_u64(out, progress->log_below);
    sr_buf_append_u32(out, store->table);
    sr_buf_append_u64(out, store->done_bytes);
    sr_buf_append_u64(out, (uint64_t)store->revision);
    sr_buf_append_u64(out, (uint64_t)store->indexed);
    sr_buf_append_u64(out, store->compaction);
    sr_buf_append_u64(out, store->balance);
    sr_buf_append_u32(out, store->key_size);
    sr_buf_append(out, store->key, sizeof(store->key));
    sr_buf_append_u32(out, sr_crc32(out->data, out->size));
}

static bool unpack(const uint8_t *bytes, size_t size, struct sr_scrub_progress *ret)
{
    struct sr_reader reader = sr_reader_of(bytes, size);
    struct sr_scrub *store = &ret->store;
    uint32_t format = sr_read_u32(&reader);
    ret->completed_ms = sr_read_u64(&reader);
    ret->is_running = sr_read_u32(&reader) != 0;
    ret->log_below = sr_read_u64(&reader);
    store->table = sr_read_u32(&reader);
    store->done_bytes = sr_read_u64(&reader);
    store->revision = (int64_t)sr_read_u64(&reader);
    store->indexed = (int64_t)sr_read_u64(&reader);
    store->compaction = sr_read_u64(&reader);
    store->balance = sr_read_u64(&reader);
    store->key_size = sr_read_u32(&reader);
    sr_read_copy(&reader, store->key, sizeof(store->key));
    uint32_t crc = sr_read_u32(&reader);
    return !reader.failed && format == FORMAT && crc == sr_crc32(bytes, size - sizeof(crc)) &&
           store->key_size <= sizeof(store->key);
}

static bool path_of(const char *state_dir, char out[PATH_MAX])
{
    return snprintf(out, PATH_MAX, "%s/scrub", state_dir) < PATH_MAX;
}

void sr_scrub_file_read(const char *state_dir, struct sr_scrub_progress *ret)
{
    uint8_t bytes[FILE_BYTES_MAX];
    char path[PATH_MAX];
    int64_t size = 0;
    int fd = path_of(state_dir, path) ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (fd >= 0) {
        size = sr_file_pread(fd, bytes, sizeof(bytes), 0);
        (void)close(fd);
    }
    if (size <= 0 || !unpack(bytes, (size_t)size, ret)) {
        *ret = (struct sr_scrub_progress){0};
    }
}

void sr_scrub_file_write(const char *state_dir, const struct sr_scrub_progress *progress)
{
    struct sr_buf bytes = {0};
    struct sr_err err = {0};
    char path[PATH_MAX];
    pack(progress, &bytes);
    if (path_of(state_dir, path) && sr_file_replace(path, bytes.data, bytes.size, &err) != SR_OK) {
        sr_log(SR_LOG_WARN, "scrub", "failed to save scrub progress", "reason=\"%s\"", err.text);
    }
    sr_buf_close(&bytes);
}
