/* SPDX-License-Identifier: Apache-2.0
 *
 * Changes the internal keys of blobs. A chunk is written once, and only while its upload is open.
 */
#include "storage/state/blob/blob_command.h"

#include "proto/message.h"
#include "storage/mvcc/erasure/hidden.h"
#include "storage/mvcc/history/retention.h"
#include "storage/state/blob/read.h"

#define UPLOAD_COST 9 /* three keys are read and written */

static int set_part(struct sr_change *change, struct sr_blob_name name, struct sr_bytes value,
                    struct sr_err *err)
{
    return sr_change_set_internal(change, sr_bytes_of(name.text), value, err);
}

static int set_ttl(struct sr_change *change, const Strongroom__BlobUpload *upload, uint32_t ttl,
                   struct sr_err *err)
{
    uint8_t value[8];
    sr_put_u32(value, ttl);
    sr_put_u32(value + 4, sr_view_erased_epoch(change->view, sr_bytes_from(upload->key)));
    return set_part(change, sr_blob_name(upload->id.data, SR_BLOB_UPLOAD, 0, 0),
                    (struct sr_bytes){value, sizeof(value)}, err);
}

static int write_chunk(struct sr_change *change, const Strongroom__BlobUpload *write, uint32_t ttl,
                       enum sr_api_error *ret_error, struct sr_err *err)
{
    static const uint8_t missing[SR_BLOB_SUMMARY_BYTES];
    if (write->number >= SR_BLOB_CHUNKS_MAX || write->summary.len != sizeof(missing)) {
        *ret_error = SR_API_BLOB_ARGUMENT;
        return SR_OK;
    }
    const uint8_t *id = write->id.data;
    struct sr_blob_name group =
        sr_blob_name(id, SR_BLOB_SUMMARIES, write->number / SR_BLOB_GROUP_CHUNKS, 0);
    size_t at = write->number % SR_BLOB_GROUP_CHUNKS * sizeof(missing);
    SR_AUTO(sr_buf_close) struct sr_buf summaries = {0};
    struct sr_version version;
    SR_TRY(sr_blob_get_part(change->view, group, INT64_MAX, &version, &summaries, err));
    while (summaries.size < at + sizeof(missing)) {
        sr_buf_append(&summaries, missing, sizeof(missing));
    }
    if (memcmp(summaries.data + at, missing, sizeof(missing)) != 0) {
        bool is_repeated = memcmp(summaries.data + at, write->summary.data, sizeof(missing)) == 0;
        *ret_error = is_repeated ? SR_API_NONE : SR_API_UPLOAD_CONFLICT;
        return SR_OK;
    }
    memcpy(summaries.data + at, write->summary.data, sizeof(missing));
    SR_TRY(set_part(change, group, sr_buf_bytes(&summaries), err));
    SR_TRY(set_ttl(change, write, ttl, err));
    return set_part(change, sr_blob_name(id, SR_BLOB_CHUNK, write->number, 0),
                    sr_bytes_from(write->chunk), err);
}

static int change_upload(struct sr_change *change, const Strongroom__BlobChange *command,
                         enum sr_api_error *ret_error, struct sr_err *err)
{
    const Strongroom__BlobUpload *upload = command->write; /* the three cases share one type */
    bool aborts = command->change_case == STRONGROOM__BLOB_CHANGE__CHANGE_ABORT;
    if (upload->id.len != SR_BLOB_ID_BYTES) {
        *ret_error = SR_API_UPLOAD_NOT_FOUND;
        return SR_OK;
    }
    if (!aborts && sr_view_hides(change->view, sr_bytes_from(upload->key)) != NULL) {
        *ret_error = SR_API_SUBJECT_HIDDEN;
        return SR_OK;
    }
    if (command->change_case == STRONGROOM__BLOB_CHANGE__CHANGE_CREATE) {
        return set_ttl(change, upload, upload->ttl, err);
    }
    struct sr_version version;
    uint32_t ttl = 0;
    SR_TRY(sr_blob_get_upload(change->view, upload->id.data, sr_bytes_from(upload->key), &version,
                              &ttl, err));
    if (ttl == 0) {
        *ret_error = aborts ? SR_API_NONE : SR_API_UPLOAD_NOT_FOUND;
        return SR_OK;
    }
    return aborts ? set_ttl(change, upload, 0, err)
                  : write_chunk(change, upload, ttl, ret_error, err);
}

/* ---- Garbage ---- */

/* SR_OK if the blob @id has an upload or a reference, and otherwise SR_NOT_FOUND. */
static int find_use(struct sr_view *view, const uint8_t *id, struct sr_err *err)
{
    struct sr_version version;
    SR_TRY(sr_blob_get_part(view, sr_blob_name(id, SR_BLOB_UPLOAD, 0, 0), INT64_MAX, &version, NULL,
                            err));
    if (version.mod_revision != 0) {
        return SR_OK;
    }
    struct sr_blob_name first = sr_blob_name(id, SR_BLOB_REFERENCE, 0, 0);
    struct sr_blob_name last = sr_blob_name(id, SR_BLOB_REFERENCE, UINT64_MAX, 0);
    const struct sr_interval references = {sr_bytes_of(first.text), sr_bytes_of(last.text)};
    SR_AUTO_PTR(sr_scan_close) struct sr_scan *scan = NULL;
    SR_TRY(sr_scan_open(view, &references, INT64_MAX, NULL, &scan, err));
    sr_scan_include_internal(scan);
    return sr_scan_next(scan, &(struct sr_bytes){0}, &version, err);
}

/* The leader's scan spans several views, so it may have missed a new reference. */
static int collect(struct sr_change *change, const Strongroom__BlobGarbage *garbage,
                   struct sr_err *err)
{
    for (size_t i = 0; i < garbage->n_keys; i++) {
        struct sr_blob_name name;
        if (!sr_blob_name_parse(sr_bytes_from(garbage->keys[i]), &name)) {
            continue;
        }
        bool is_data = name.part == SR_BLOB_CHUNK || name.part == SR_BLOB_SUMMARIES;
        int status = is_data ? find_use(change->view, name.id, err) : SR_NOT_FOUND;
        SR_TRY(status == SR_NOT_FOUND ? set_part(change, name, (struct sr_bytes){0}, err) : status);
    }
    return SR_OK;
}

int sr_blob_apply(struct sr_change *change, const Strongroom__BlobChange *command,
                  enum sr_api_error *ret_error, struct sr_err *err)
{
    bool collects = command->change_case == STRONGROOM__BLOB_CHANGE__CHANGE_COLLECT;
    sr_work_spend(&change->cost->work,
                  collects ? command->collect->n_keys * SR_SCAN_COST : UPLOAD_COST);
    *ret_error = sr_cost_error(change->cost);
    if (*ret_error != SR_API_NONE) {
        return SR_OK;
    }
    return collects ? collect(change, command->collect, err)
                    : change_upload(change, command, ret_error, err);
}
