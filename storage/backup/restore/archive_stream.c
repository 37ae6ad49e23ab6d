/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads an archive at its target, without a local file. A target pushes its data, whereas an
 * archive reader pulls it, so each group of 8 MiB is a separate request for a range.
 *
 *   request a group ──► compare it with the manifest ──► pass it on ──► the next group
 *         ▲                       │ mismatch
 *         └────── retry once ─────┘
 *
 * No byte is passed on before its whole group has matched the manifest.
 */
#include "storage/backup/restore/archive_stream.h"

#include <inttypes.h>
#include <string.h>

#include "base/alloc.h"
#include "storage/encryption/curves.h"
#include "storage/target/versions.h"

/* ---- Groups ---- */

static int on_data(void *arg, const void *data, size_t size, struct sr_err *err)
{
    struct sr_archive_stream *stream = arg;
    if (size > stream->group_size - stream->filled) {
        return sr_manifest_check_size(stream->manifest, stream->manifest->body->size + 1, err);
    }
    memcpy(stream->group + stream->filled, data, size);
    stream->filled += size;
    stream->fetched_bytes += size;
    return stream->stopping != NULL && atomic_load(stream->stopping)
               ? sr_err_set(err, SR_CLOSED, "canceled")
               : SR_OK;
}

/* The object ends before the group does. Find out how long it is. */
static int diagnose_short_object(const struct sr_archive_stream *stream, struct sr_err *err)
{
    const Strongroom__Manifest *body = stream->manifest->body;
    struct sr_target_object object;
    SR_TRY(sr_target_head(stream->target, body->object, &object, err));
    return object.size < body->size
               ? sr_manifest_check_size(stream->manifest, object.size, err)
               : sr_err_set(err, SR_AGAIN, "%s: it changed while it was read", body->object);
}

/* Read one group. The last one is read up to the end of the object, to see whether anything follows
 * it. */
static int get_group(struct sr_archive_stream *stream, struct sr_err *err)
{
    const Strongroom__Manifest *body = stream->manifest->body;
    bool last = stream->offset + stream->group_size == body->size;
    struct sr_err local = {0};
    stream->filled = 0;
    int status = sr_target_get(stream->target, body->object, stream->offset,
                               last ? 0 : stream->group_size, on_data, stream, &local);
    if (status == SR_INVALID) {
        status = diagnose_short_object(stream, &local);
    }
    if (status == SR_NOT_FOUND) {
        return sr_err_set(err, status, "truncated: it is missing, although its manifest exists");
    }
    if (status != SR_OK) {
        return sr_err_set(err, status, "%s", local.text);
    }
    return stream->filled == stream->group_size
               ? SR_OK
               : sr_manifest_check_size(stream->manifest, stream->offset + stream->filled, err);
}

static int check_group(const struct sr_archive_stream *stream, struct sr_err *err)
{
    uint8_t sum[SR_SHA256_BYTES];
    /* Opening the manifest has checked that it has a digest for each group of its size. */
    size_t number = (size_t)(stream->offset / SR_ARCHIVE_GROUP_BYTES);
    SR_TRY(sr_sha256((struct sr_bytes){stream->group, stream->filled}, sum, err));
    if (memcmp(sum, stream->manifest->body->groups[number].data, SR_ARCHIVE_DIGEST_BYTES) != 0) {
        return sr_err_set(err, SR_CORRUPT,
                          "edited: it does not match its manifest between bytes %" PRIu64
                          " and %" PRIu64 ", even after downloading them again",
                          stream->offset, stream->offset + stream->filled);
    }
    return SR_OK;
}

/* On a mismatch, the group is read once more, because it may have been corrupted in transit. */
static int get_intact_group(void *arg, struct sr_err *err)
{
    int status = SR_CORRUPT;
    for (int i = 0; i < 2 && status == SR_CORRUPT; i++) {
        SR_TRY(get_group(arg, err));
        status = check_group(arg, err);
    }
    return status;
}

static bool has_next_group(const struct sr_archive_stream *stream)
{
    return stream->offset + stream->filled < stream->manifest->body->size;
}

/* Reads and checks the next group, from the version that a restore would use. */
static int next_group(struct sr_archive_stream *stream, struct sr_err *err)
{
    /* A mismatch that a retry repairs must not leave an error behind. */
    struct sr_err local = {0};
    stream->offset += stream->filled;
    stream->at = 0;
    uint64_t left = stream->manifest->body->size - stream->offset;
    stream->group_size = left < SR_ARCHIVE_GROUP_BYTES ? (size_t)left : SR_ARCHIVE_GROUP_BYTES;
    int status = sr_target_try_versions(stream->target, stream->manifest->body->object,
                                        SR_CURRENT_FIRST, get_intact_group, stream, &local);
    if (status == SR_OK) {
        return SR_OK;
    }
    stream->filled = 0; /* these bytes have not matched */
    (void)sr_err_set(&stream->err, status, "%s", local.text);
    return sr_err_set(err, status, "%s", local.text);
}

/* ---- The archive ---- */

void sr_archive_stream_begin(struct sr_archive_stream *stream, const struct sr_manifest *manifest)
{
    uint64_t size = manifest->body->size;
    sr_free(stream->group);
    *stream = (struct sr_archive_stream){
        .target = stream->target,
        .stopping = stream->stopping,
        .fetched_bytes = stream->fetched_bytes,
        .manifest = manifest,
        .group = sr_alloc(size < SR_ARCHIVE_GROUP_BYTES ? (size_t)size : SR_ARCHIVE_GROUP_BYTES)};
}

int sr_archive_stream_get(void *arg, void *data, size_t size, size_t *ret_size, struct sr_err *err)
{
    struct sr_archive_stream *stream = arg;
    if (stream->at == stream->filled && has_next_group(stream)) {
        SR_TRY(next_group(stream, err));
    }
    size_t left = stream->filled - stream->at;
    *ret_size = size < left ? size : left;
    if (*ret_size > 0) {
        memcpy(data, stream->group + stream->at, *ret_size);
        stream->at += *ret_size;
    }
    return SR_OK;
}

int sr_archive_stream_drain(struct sr_archive_stream *stream, struct sr_err *err)
{
    while (has_next_group(stream)) {
        SR_TRY(next_group(stream, err));
    }
    stream->at = stream->filled;
    return SR_OK;
}

void sr_archive_stream_close(struct sr_archive_stream *stream)
{
    sr_free(stream->group);
    stream->group = NULL;
}
