/* SPDX-License-Identifier: Apache-2.0
 *
 * Fuzzes the archive reader. The first byte selects the input: a raw archive whose keys can be
 * unwrapped, or plaintext chunks such as a holder of the keys could encrypt. Accepted input must
 * satisfy the invariants that restore staging relies on.
 */
#include <string.h>

#include "base/check.h"
#include "storage/backup/archive_check.h"
#include "storage/backup/archive_format.h"
#include "storage/snapshot/format.h"
#include "storage/snapshot/incremental_format.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static int unwrap(void *arg, struct sr_bytes wrapped, struct sr_bytes context,
                  uint8_t ret_key[SR_KEY_BYTES], struct sr_err *err)
{
    (void)arg;
    (void)wrapped;
    (void)err;
    sr_check(context.size == SR_ARCHIVE_CONTEXT_BYTES);
    memset(ret_key, 7, SR_KEY_BYTES);
    return SR_OK;
}

static int get(void *arg, void *data, size_t size, size_t *ret_size, struct sr_err *err)
{
    struct sr_reader *reader = arg;
    size_t left = sr_reader_left(reader);

    (void)err;
    *ret_size = size < left ? size : left;
    sr_read_copy(reader, data, *ret_size);
    return SR_OK;
}

static void read_raw(const uint8_t *data, size_t size)
{
    static const struct sr_archive_keys keys = {.unwrap = unwrap};
    struct sr_reader reader = sr_reader_of(data, size);
    struct sr_archive_source source = {.get = get, .arg = &reader};
    struct sr_archive_info info;
    struct sr_archive_header header;
    struct sr_err err = {0};
    int rc = sr_archive_verify(&source, &keys, &info, &err);

    if (rc == SR_OK) {
        sr_check(sr_reader_left(&reader) == 0 && info.bytes == size);
        sr_check(sr_archive_peek(data, size, &header, &err) == SR_OK);
    } else {
        sr_check(err.status == rc && err.text[0] != 0);
    }
}

/* Builds an archive header that matches the first chunk. */
static void header_for(struct sr_bytes chunk, struct sr_archive_header *ret)
{
    struct sr_snapshot_header snapshot;
    struct sr_incremental_header changes;

    *ret = (struct sr_archive_header){.kind = SR_ARCHIVE_FULL};
    if (sr_snapshot_header_unpack(chunk, &snapshot, NULL) == SR_OK) {
        ret->cluster_id = snapshot.cluster_id;
        ret->index = snapshot.state.applied_index;
        ret->term = snapshot.state.term;
        ret->revision = snapshot.state.revision;
    } else if (sr_incremental_header_unpack(chunk, &changes, NULL) == SR_OK) {
        ret->kind = SR_ARCHIVE_INCREMENTAL;
        ret->cluster_id = changes.cluster_id;
        ret->index = changes.info.index;
        ret->term = changes.info.term;
        ret->since = changes.info.since;
        ret->revision = changes.info.until;
    }
}

static void chunk_by_chunk(const uint8_t *data, size_t size)
{
    struct sr_reader reader = sr_reader_of(data, size);
    struct sr_archive_check check;
    struct sr_archive_header header;
    struct sr_err err = {0};
    bool begun = false;
    int rc = SR_OK;

    while (rc == SR_OK && sr_reader_left(&reader) > 0) {
        struct sr_bytes chunk = sr_read_bytes(&reader, sr_read_u16(&reader));
        if (reader.failed) {
            return;
        }
        if (!begun) {
            header_for(chunk, &header);
            sr_archive_check_begin(&check, &header);
            begun = true;
        }
        rc = sr_archive_check_chunk(&check, chunk, &err);
        if (rc == SR_OK && check.ended && header.kind == SR_ARCHIVE_INCREMENTAL) {
            /* An incremental backup has no versions if it only records a change of access. */
            int64_t last = check.position.versions > 0 ? check.position.revision : header.since;
            sr_check(sr_timeline_pass_gaps(&check.timeline, last) == header.revision);
        }
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) {
        return 0;
    }
    if (data[0] % 2 == 0) {
        read_raw(data + 1, size - 1);
    } else {
        chunk_by_chunk(data + 1, size - 1);
    }
    return 0;
}
