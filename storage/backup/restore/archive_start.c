/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the policy, the control rows (users, holds, erasures, and other facts about access), or the
 * audit entries from the start of a backup's archive, without downloading the records that follow.
 *
 * Any writer of the target can encrypt an archive for the public recovery keys, so only the signed
 * manifest shows that an archive is genuine. The digest of the whole archive is of no use for a
 * partial read. But the manifest also has a digest for each group of 8 MiB. So this file downloads
 * one group at a time into memory, and the archive reader gets no byte before its whole group
 * matches.
 */
#include "storage/backup/restore/archive_start.h"

#include <string.h>

#include "storage/backup/archive_digest.h"
#include "storage/encryption/curves.h"
#include "storage/mvcc/control/rows.h"
#include "storage/snapshot/format.h"
#include "storage/snapshot/incremental_format.h"
#include "storage/target/versions.h"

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

/* The group is still encrypted, so it needs no wiping. The reader wipes its own plaintext. */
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

/* Opening the manifest has checked that it has exactly one digest for each group of its size, so
 * neither the index nor the remaining size can be out of range. */
static int fetch_group(void *arg, struct sr_err *err)
{
    struct download *download = arg;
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
    if (memcmp(digest, body->groups[download->groups].data, sizeof(digest)) != 0) {
        return sr_err_set(err, SR_CORRUPT, "edited: it does not match its manifest");
    }
    download->groups++;
    return SR_OK;
}

/* Supplies the archive reader with verified bytes. A size of 0 marks the end of the archive. */
static int get(void *arg, void *data, size_t size, size_t *ret_size, struct sr_err *err)
{
    struct download *download = arg;
    if (download->offset == download->group.size &&
        download->groups < download->manifest->body->n_groups) {
        SR_TRY(sr_target_try_versions(download->target, download->manifest->body->object,
                                      SR_CURRENT_FIRST, fetch_group, download, err));
    }
    size_t left = download->group.size - download->offset;
    *ret_size = size < left ? size : left;
    if (*ret_size > 0) {
        memcpy(data, download->group.data + download->offset, *ret_size);
    }
    download->offset += *ret_size;
    return SR_OK;
}

/* Tries each keyring in turn, because the keys may have changed between backups. The wrapped keys
 * are in the first group, so another keyring needs no further download. */
static int open_reader(struct download *download, const struct sr_archive_keyring *keyrings,
                       size_t count, struct sr_err *err)
{
    /* This is the result if there is no keyring. Only SR_KEY leads to the next one, because another
     * key does not help against corruption or an outage. */
    int status = sr_err_set(err, SR_KEY, "no key that decrypts it was given");
    download->source = (struct sr_archive_source){.get = get, .arg = download};
    /* Only the last group is in memory, so the reader can restart only while that is the first. */
    for (size_t i = 0; i < count && status == SR_KEY && download->groups <= 1; i++) {
        download->offset = 0;
        download->keys = sr_archive_keys_of(&keyrings[i]);
        status = sr_archive_reader_open(&download->source, &download->keys, &download->reader, err);
    }
    SR_TRY(status);
    /* The callers go by the cluster, kind, and revisions in the manifest, so the archive must
     * agree. */
    return sr_manifest_check_header(download->manifest, sr_archive_reader_header(download->reader),
                                    err);
}

/* The first chunk is a header that has the policy. Its format differs between the two kinds of
 * backups. */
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
    /* The manifest counts the rows, so the download can stop right after the last one. That skips
     * the content hash at the archive's end, which is safe because each group has matched its
     * signed digest. */
    while (count < download->manifest->body->control_rows) {
        /* Success here would let a takeover silently lack a change of access. */
        if (chunk.last) {
            return sr_err_set(err, SR_CORRUPT, "it lacks control rows that its manifest counts");
        }
        SR_TRY(sr_archive_reader_next(download->reader, &chunk, err));
        /* The first byte is the chunk's kind. The header and other tables precede the rows. The
         * archive reader rejects an empty chunk and a truncated row, so neither needs a check
         * here. */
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

static int read_audit_header(struct download *download, struct sr_archive_audit *audit,
                             struct sr_err *err)
{
    struct sr_snapshot_chunk chunk = {0};
    struct sr_snapshot_header full = {0};
    struct sr_incremental_header incremental = {0};
    bool is_full = download->manifest->body->kind == SR_ARCHIVE_FULL;
    SR_TRY(sr_archive_reader_next(download->reader, &chunk, err));
    SR_TRY(is_full ? sr_snapshot_header_unpack(chunk.data, &full, err)
                   : sr_incremental_header_unpack(chunk.data, &incremental, err));
    struct sr_bytes state =
        is_full ? full.system_records[SR_SYSTEM_AUDIT].packed : incremental.audit_record;
    struct sr_bytes users =
        is_full ? full.system_records[SR_SYSTEM_USERS].packed : incremental.users_record;
    audit->log = is_full ? full.state.audit : incremental.audit_log;
    sr_buf_wipe(&audit->state);
    sr_buf_wipe(&audit->users);
    sr_buf_append(&audit->state, state.data, state.size);
    sr_buf_append(&audit->users, users.data, users.size);
    return SR_OK;
}

static int read_audit(struct download *download, struct sr_archive_audit *audit, struct sr_err *err)
{
    struct sr_snapshot_chunk chunk = {0};
    struct sr_audit_block last = {0};
    SR_TRY(read_audit_header(download, audit, err));
    while (!sr_audit_link_equal(&last.end, &audit->log.head)) {
        if (chunk.last) {
            return sr_err_set(err, SR_CORRUPT, "it lacks audit entries that its header states");
        }
        SR_TRY(sr_archive_reader_next(download->reader, &chunk, err));
        if (chunk.data.data[0] != SR_SNAPSHOT_AUDIT) {
            continue;
        }
        struct sr_bytes blocks = {chunk.data.data + 1, chunk.data.size - 1};
        struct sr_reader reader = sr_reader_of(blocks.data, blocks.size);
        while (sr_reader_left(&reader) > 0) {
            if (!sr_audit_block_read(&reader, &last)) {
                return sr_err_set(err, SR_CORRUPT, "truncated audit block");
            }
        }
        SR_TRY(audit->put(audit->arg, blocks, err));
    }
    return SR_OK;
}

int sr_archive_read_audit(const struct sr_manifest *manifest, struct sr_target *target,
                          const struct sr_archive_keyring *keyrings, size_t count,
                          struct sr_archive_audit *audit, struct sr_err *err)
{
    SR_AUTO(download_close) struct download download = {.manifest = manifest, .target = target};
    SR_TRY_PREFIX(open_reader(&download, keyrings, count, err), err, "%s", manifest->body->object);
    SR_TRY_PREFIX(read_audit(&download, audit, err), err, "%s", manifest->body->object);
    return SR_OK;
}

/* A takeover, which replaces the cluster, calls these two even for backups that it does not
 * restore. The policy names further targets, and the rows keep access from going back in time. */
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
