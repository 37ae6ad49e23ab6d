/* SPDX-License-Identifier: Apache-2.0
 *
 * Verifies a staged snapshot by taking a snapshot of the staged state, whose running hash must be
 * the expected one. A snapshot has no index entries, and deriving them needs the same values. So
 * the versions of each chunk are passed on to the rebuild of the indexes (decision 0441).
 */
#include <string.h>

#include "storage/snapshot/writer_impl.h"
#include "storage/state/index/rebuild.h"

struct pass {
    struct sr_snapshot_writer *writer;
    struct sr_snapshot_reader *reader;
    struct sr_snapshot_chunk chunk; /* the last one that was read */
    uint64_t bytes;
};

static int begin_pass(void *arg, struct sr_err *err)
{
    struct pass *pass = arg;

    sr_snapshot_writer_check_begin(pass->writer);
    return sr_snapshot_reader_open(pass->writer->store, &pass->reader, err);
}

static int add_versions(struct sr_bytes chunk, struct sr_derive_batch *batch, struct sr_err *err)
{
    struct sr_reader reader = sr_reader_of(chunk.data, chunk.size);

    if (sr_read_u8(&reader) != SR_SNAPSHOT_VERSIONS) {
        return SR_OK;
    }
    while (sr_reader_left(&reader) > 0) {
        struct sr_snapshot_version read = {0};
        SR_TRY(sr_snapshot_version_read(&reader, &read, err));
        const struct sr_event event = {
            .key = read.key, .version = read.version, .value = read.value};
        SR_TRY(sr_derive_batch_add(batch, &event, err));
    }
    return SR_OK;
}

static int read_chunk(void *arg, struct sr_view *view, struct sr_derive_batch *batch,
                      struct sr_err *err)
{
    struct pass *pass = arg;
    struct sr_snapshot_writer *writer = pass->writer;

    (void)view; /* the reader opens its own */
    SR_TRY(sr_snapshot_reader_next(pass->reader, &pass->chunk, err));
    SR_TRY(add_versions(pass->chunk.data, batch, err));
    pass->bytes += pass->chunk.data.size;
    sr_staging_report(&writer->progress, SR_STAGING_VERIFY, pass->bytes, writer->position.bytes);
    if (!sr_snapshot_writer_proceed(writer, pass->chunk.data.size)) {
        return sr_err_set(err, SR_CLOSED, "verification canceled");
    }
    return pass->chunk.last ? SR_NOT_FOUND : SR_OK;
}

static int end_pass(void *arg, struct sr_err *err)
{
    struct pass *pass = arg;

    sr_snapshot_reader_close(SR_TAKE(pass->reader));
    if (memcmp(pass->chunk.content, pass->writer->expected, SR_SNAPSHOT_HASH_BYTES) != 0) {
        return sr_err_set(err, SR_CORRUPT, "the data read back does not match what was staged");
    }
    return sr_snapshot_writer_check_end(pass->writer, err);
}

int sr_snapshot_writer_read_back(struct sr_snapshot_writer *writer, struct sr_err *err)
{
    struct pass pass = {.writer = writer};
    const struct sr_read_back read_back = {
        .source = {.read = read_chunk, .arg = &pass}, .begin = begin_pass, .end = end_pass};
    const struct sr_indexes_rebuild_options options = {
        .uses_all_cores = writer->options.throttle == NULL,
        .read_back = &read_back,
        .proceed = sr_snapshot_writer_proceed,
        .progress = sr_snapshot_writer_report_indexes,
        .arg = writer};
    int status = sr_indexes_rebuild(writer->store, &options, err);

    /* After an error, the pass may still be running. */
    sr_snapshot_reader_close(pass.reader);
    (void)sr_snapshot_writer_check_end(writer, NULL);
    SR_TRY(status);
    /* The entries were written after the check of the other tables. */
    return sr_snapshot_writer_check_entries(writer, err);
}
