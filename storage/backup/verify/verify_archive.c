/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads one archive at the target, group by group, and compares each group with the manifest. With
 * a key, the checked groups are the source of an archive reader, which checks every record.
 */
#include "storage/backup/verify/verify_archive.h"

#include <inttypes.h>
#include <string.h>

#include "base/alloc.h"
#include "storage/encryption/curves.h"

struct stream {
    struct sr_target *target;
    const struct sr_manifest *manifest;
    const atomic_bool *stopping;
    uint8_t *group;
    size_t group_size; /* size of the current group */
    size_t filled;     /* bytes of it that were read */
    size_t at;         /* bytes of it that were passed on */
    uint64_t offset;   /* where it starts */
    size_t number;     /* of the next one */
    struct sr_err err; /* why a group could not be read */
};

static const uint8_t no_hash[SR_MANIFEST_HASH_BYTES];

/* ---- Groups ---- */

static int on_data(void *arg, const void *data, size_t size, struct sr_err *err)
{
    struct stream *stream = arg;
    if (size > stream->group_size - stream->filled) {
        return sr_manifest_check_object(stream->manifest, stream->manifest->body->size + 1, no_hash,
                                        err);
    }
    memcpy(stream->group + stream->filled, data, size);
    stream->filled += size;
    return stream->stopping != NULL && atomic_load(stream->stopping)
               ? sr_err_set(err, SR_CLOSED, "canceled")
               : SR_OK;
}

/* The object ends before the group does. Find out how long it is. */
static int diagnose_short_object(const struct stream *stream, struct sr_err *err)
{
    const Strongroom__Manifest *body = stream->manifest->body;
    struct sr_target_object object;
    int status = sr_target_head(stream->target, body->object, &object, err);
    if (status != SR_OK) {
        return status;
    }
    return object.size < body->size
               ? sr_manifest_check_object(stream->manifest, object.size, no_hash, err)
               : sr_err_set(err, SR_AGAIN, "%s: it changed while it was read", body->object);
}

/* Read one group. The last one is read up to the end of the object, to see whether anything follows
 * it. */
static int get_group(struct stream *stream, struct sr_err *err)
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
               : sr_manifest_check_object(stream->manifest, stream->offset + stream->filled,
                                          no_hash, err);
}

static int check_group(const struct stream *stream, struct sr_err *err)
{
    uint8_t sum[SR_SHA256_BYTES];
    int status = sr_sha256((struct sr_bytes){stream->group, stream->filled}, sum, err);
    if (status == SR_OK && memcmp(sum, stream->manifest->body->groups[stream->number].data,
                                  SR_ARCHIVE_DIGEST_BYTES) != 0) {
        return sr_err_set(err, SR_CORRUPT,
                          "edited: it does not match its manifest between bytes %" PRIu64
                          " and %" PRIu64 ", even after downloading them again",
                          stream->offset, stream->offset + stream->filled);
    }
    return status;
}

/* Reads and checks the next group. On a mismatch it is read once more, because it may have been
 * corrupted in transit. */
static int next_group(struct stream *stream, struct sr_err *err)
{
    uint64_t left = stream->manifest->body->size - stream->offset;
    stream->group_size = left < SR_ARCHIVE_GROUP_BYTES ? (size_t)left : SR_ARCHIVE_GROUP_BYTES;
    int status = SR_CORRUPT;
    for (int i = 0; i < 2 && status == SR_CORRUPT; i++) {
        status = get_group(stream, err);
        if (status != SR_OK) {
            return status;
        }
        status = check_group(stream, err);
    }
    stream->number++;
    stream->at = 0;
    return status;
}

/* ---- The archive ---- */

static int get(void *arg, void *data, size_t size, size_t *ret_size, struct sr_err *err)
{
    struct stream *stream = arg;
    int status = SR_OK;
    if (stream->at == stream->filled) {
        stream->offset += stream->filled;
        stream->filled = 0;
        stream->at = 0;
        if (stream->offset < stream->manifest->body->size) {
            status = next_group(stream, &stream->err);
        }
    }
    size_t left = stream->filled - stream->at;
    size = size < left ? size : left;
    if (status == SR_OK && size > 0) {
        memcpy(data, stream->group + stream->at, size);
        stream->at += size;
    }
    *ret_size = size;
    return status == SR_OK ? SR_OK : sr_err_set(err, status, "%s", stream->err.text);
}

static int compare_bytes(struct stream *stream, struct sr_err *err)
{
    const struct sr_manifest *manifest = stream->manifest;
    int status = SR_OK;
    while (status == SR_OK && stream->offset < manifest->body->size) {
        status = next_group(stream, err);
        stream->offset += stream->filled;
    }
    return status;
}

static int read_records(struct stream *stream, const struct sr_recovery_private *key,
                        struct sr_err *err)
{
    const struct sr_archive_keyring keyring = {.recovery_private = key};
    const struct sr_archive_keys keys = sr_archive_keys_of(&keyring);
    const struct sr_archive_source source = {.get = get, .arg = stream};
    struct sr_archive_info info;
    int status = sr_archive_verify(&source, &keys, &info, err);
    if (stream->err.status != SR_OK) { /* the same message with or without a key */
        return sr_err_set(err, stream->err.status, "%s", stream->err.text);
    }
    return status == SR_OK ? sr_manifest_check_info(stream->manifest, &info, err) : status;
}

int sr_verify_archive(struct sr_target *target, const struct sr_manifest *manifest,
                      const struct sr_recovery_private *key, const atomic_bool *stopping,
                      struct sr_err *err)
{
    uint64_t size = manifest->body->size;
    struct stream stream = {.target = target, .manifest = manifest, .stopping = stopping};
    stream.group = sr_alloc(size < SR_ARCHIVE_GROUP_BYTES ? (size_t)size : SR_ARCHIVE_GROUP_BYTES);
    int status = key != NULL ? read_records(&stream, key, err) : compare_bytes(&stream, err);
    sr_free(stream.group);
    return status;
}
