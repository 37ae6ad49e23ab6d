/* SPDX-License-Identifier: Apache-2.0
 *
 * Feeds an archive reader one verified group at a time, and stops after the chunks that are needed.
 */
#include "storage/backup/restore/archive_start.h"

#include <string.h>

#include "storage/backup/archive_digest.h"
#include "storage/encryption/curves.h"
#include "storage/mvcc/control/rows.h"
#include "storage/snapshot/format.h"
#include "storage/snapshot/incremental_format.h"

struct download {
    const struct sr_manifest *manifest;
    struct sr_target *target;
    size_t groups;       /* downloaded so far */
    struct sr_buf group; /* the last of them */
    size_t offset;       /* in it, of the next byte for the reader */
    struct sr_archive_source source;
    struct sr_archive_keys keys;
    struct sr_archive_reader *reader;
};

static void download_close(struct download *download)
{
    sr_archive_reader_close(download->reader);
    sr_buf_close(&download->group);
}

static int append(void *group, const void *data, size_t size, struct sr_err *err)
{
    (void)err;
    sr_buf_append(group, data, size);
    return SR_OK;
}

static int fetch_group(struct download *download, struct sr_err *err)
{
    const Strongroom__Manifest *body = download->manifest->body;
    uint64_t start = (uint64_t)download->groups * SR_ARCHIVE_GROUP_BYTES;
    uint64_t size = body->size - start;
    uint8_t digest[SR_SHA256_BYTES];
    sr_buf_clear(&download->group);
    download->offset = 0;
    SR_TRY(sr_target_get(download->target, body->object, start,
                         size < SR_ARCHIVE_GROUP_BYTES ? size : SR_ARCHIVE_GROUP_BYTES, append,
                         &download->group, err));
    SR_TRY(sr_sha256(sr_buf_bytes(&download->group), digest, err));
    if (memcmp(digest, body->groups[download->groups++].data, sizeof(digest)) != 0) {
        return sr_err_set(err, SR_CORRUPT, "edited: it does not match its manifest");
    }
    return SR_OK;
}

static int get(void *arg, void *data, size_t size, size_t *ret_size, struct sr_err *err)
{
    struct download *download = arg;
    if (download->offset == download->group.size &&
        download->groups < download->manifest->body->n_groups) {
        SR_TRY(fetch_group(download, err));
    }
    size_t left = download->group.size - download->offset;
    *ret_size = size < left ? size : left;
    if (*ret_size > 0) {
        memcpy(data, download->group.data + download->offset, *ret_size);
    }
    download->offset += *ret_size;
    return SR_OK;
}

/* The wrapped keys are in the first group, so another keyring needs no further download. */
static int open_reader(struct download *download, const struct sr_archive_keyring *keyrings,
                       size_t count, struct sr_err *err)
{
    int status = sr_err_set(err, SR_KEY, "no key that decrypts it was given");
    download->source = (struct sr_archive_source){.get = get, .arg = download};
    for (size_t i = 0; i < count && status == SR_KEY && download->groups <= 1; i++) {
        download->offset = 0;
        download->keys = sr_archive_keys_of(&keyrings[i]);
        status = sr_archive_reader_open(&download->source, &download->keys, &download->reader, err);
    }
    SR_TRY(status);
    return sr_manifest_check_header(download->manifest, sr_archive_reader_header(download->reader),
                                    err);
}

static int read_policy(struct download *download, struct sr_buf *out, struct sr_err *err)
{
    struct sr_snapshot_chunk chunk = {0};
    struct sr_snapshot_header full = {0};
    struct sr_incremental_header incremental = {0};
    bool is_full = download->manifest->body->kind == SR_ARCHIVE_FULL;
    SR_TRY(sr_archive_reader_next(download->reader, &chunk, err));
    SR_TRY(is_full ? sr_snapshot_header_unpack(chunk.data, &full, err)
                   : sr_incremental_header_unpack(chunk.data, &incremental, err));
    struct sr_bytes policy =
        is_full ? full.system_records[SR_SYSTEM_POLICY].packed : incremental.policy_record;
    sr_buf_append(out, policy.data, policy.size);
    return SR_OK;
}

static int read_control_rows(struct download *download, struct sr_buf *out, struct sr_err *err)
{
    struct sr_snapshot_chunk chunk = {0};
    uint64_t count = 0;
    while (count < download->manifest->body->control_rows) {
        if (chunk.last) {
            return sr_err_set(err, SR_CORRUPT, "it lacks control rows that its manifest counts");
        }
        SR_TRY(sr_archive_reader_next(download->reader, &chunk, err));
        if (chunk.data.data[0] != SR_SNAPSHOT_CONTROL) {
            continue;
        }
        struct sr_reader rows = sr_reader_of(chunk.data.data + 1, chunk.data.size - 1);
        struct sr_control_row row;
        while (sr_control_row_read(&rows, &row)) {
            sr_control_row_pack(&row, out);
            count++;
        }
    }
    return SR_OK;
}

int sr_archive_read_policy(const struct sr_manifest *manifest, struct sr_target *target,
                           const struct sr_archive_keyring *keyrings, size_t count,
                           struct sr_buf *out, struct sr_err *err)
{
    SR_AUTO(download_close) struct download download = {.manifest = manifest, .target = target};
    SR_TRY_PREFIX(open_reader(&download, keyrings, count, err), err, "%s", manifest->body->object);
    SR_TRY_PREFIX(read_policy(&download, out, err), err, "%s", manifest->body->object);
    return SR_OK;
}

int sr_archive_read_control_rows(const struct sr_manifest *manifest, struct sr_target *target,
                                 const struct sr_archive_keyring *keyrings, size_t count,
                                 struct sr_buf *out, struct sr_err *err)
{
    SR_AUTO(download_close) struct download download = {.manifest = manifest, .target = target};
    SR_TRY_PREFIX(open_reader(&download, keyrings, count, err), err, "%s", manifest->body->object);
    SR_TRY_PREFIX(read_control_rows(&download, out, err), err, "%s", manifest->body->object);
    return SR_OK;
}
