/* SPDX-License-Identifier: Apache-2.0
 *
 * Gets, heads, locks, and removes objects of Cloud Storage. Each version is deleted by its
 * generation. A deletion by name would only make the object noncurrent, which succeeds even if it
 * is locked.
 */
#include <stdio.h>
#include <string.h>

#include "base/json/object.h"
#include "base/rfc3339.h"
#include "storage/target/bucket/download.h"
#include "storage/target/gcs/gcs.h"

/* Returns the address of the metadata of the selected version of @name, or with @is_media that of
 * its content, from sr_alloc. */
static char *address_of(const struct sr_bucket *bucket, const char *name, bool is_media)
{
    SR_AUTO(sr_buf_close) struct sr_buf query = {0};
    if (is_media) {
        sr_query_add(&query, "alt", "media");
    }
    sr_bucket_add_version(bucket, name, "generation", &query);
    return sr_gcs_address(bucket, SR_GCS_API, name, sr_query_text(&query));
}

/* ---- Get ---- */

struct reader {
    sr_target_data_cb on_data;
    void *arg;
    bool has_data;
};

static int pass_data(void *arg, const void *data, size_t size, struct sr_err *err)
{
    struct reader *reader = arg;
    reader->has_data = true;
    return reader->on_data(reader->arg, data, size, err);
}

static int stop_at_name(void *arg, const struct sr_target_object *object, struct sr_err *err)
{
    (void)err;
    return strcmp(object->name, arg) == 0 ? SR_EXISTS : SR_OK;
}

/* A missing object, a missing bucket, and a gateway without a route all give the same 404. So only
 * a listing proves that the object is absent. If it is listed, it may just have been created. */
int sr_gcs_get(struct sr_target *target, const char *name, uint64_t offset, uint64_t size,
               sr_target_data_cb on_data, void *arg, struct sr_err *err)
{
    struct sr_bucket *bucket = sr_bucket_of(target);
    struct reader reader = {.on_data = on_data, .arg = arg};
    for (int attempt = 0; attempt < 2 && !reader.has_data; attempt++) {
        const struct sr_download_source source = {.address = address_of(bucket, name, true),
                                                  .version_header = "x-goog-generation"};
        int status = sr_download(bucket, &source, offset, size, pass_data, &reader, err);
        if (status != SR_NOT_FOUND || sr_target_selected_version(target, name) != NULL) {
            return status;
        }
        int listed = sr_gcs_list(target, name, stop_at_name, sr_unconst(name), err);
        if (listed == SR_NOT_FOUND) {
            return sr_err_set(err, SR_REJECTED, "bucket not found");
        }
        if (listed != SR_EXISTS) {
            SR_TRY(listed);
            return SR_NOT_FOUND;
        }
    }
    return sr_err_set(err, SR_REJECTED, "the server returned 404, but lists the object");
}

/* ---- Head ---- */

static uint64_t retained_until(const json_t *item)
{
    if (json_is_true(json_object_get(item, "temporaryHold")) ||
        json_is_true(json_object_get(item, "eventBasedHold"))) {
        return UINT64_MAX;
    }
    /* The bucket's retention policy prevents a removal too, whatever the object's own lock is. */
    uint64_t own_ms = sr_bucket_json_time(json_object_get(item, "retention"), "retainUntilTime");
    uint64_t bucket_ms = sr_bucket_json_time(item, "retentionExpirationTime");
    return own_ms > bucket_ms ? own_ms : bucket_ms;
}

int sr_gcs_describe(struct sr_bucket *bucket, const char *name, struct sr_stored_object *ret,
                    struct sr_err *err)
{
    json_auto_t *item = NULL;
    SR_TRY(sr_bucket_get_json(bucket, address_of(bucket, name, false), &item, err));
    if (sr_bucket_json_number(item, "generation") == 0) {
        return sr_err_set(err, SR_FORMAT, "the response does not describe an object");
    }
    *ret = (struct sr_stored_object){
        .object = {.size = sr_bucket_json_number(item, "size"),
                   .modified_ms = sr_bucket_json_time(item, "timeCreated"),
                   .retain_until_ms = retained_until(item)}};
    const json_t *retention = json_object_get(item, "retention");
    ret->object.lock.mode =
        sr_target_lock_from_text(sr_bucket_json_text(retention, "mode"), "Locked");
    ret->object.lock.until_ms = sr_bucket_json_time(retention, "retainUntilTime");
    (void)snprintf(ret->object.name, sizeof(ret->object.name), "%s", name);
    (void)snprintf(ret->checksum, sizeof(ret->checksum), "%s", sr_bucket_json_text(item, "crc32c"));
    sr_bucket_copy_word(
        ret->upload_id, sizeof(ret->upload_id),
        sr_bucket_json_text(json_object_get(item, "metadata"), SR_GCS_UPLOAD_ID_FIELD));
    return SR_OK;
}

int sr_gcs_head(struct sr_target *target, const char *name, struct sr_target_object *ret,
                struct sr_err *err)
{
    struct sr_stored_object stored = {0};
    SR_TRY(sr_gcs_describe(sr_bucket_of(target), name, &stored, err));
    *ret = stored.object;
    return SR_OK;
}

/* ---- Lock ---- */

json_t *sr_gcs_retention(const struct sr_bucket *bucket, uint64_t until_ms)
{
    char date[SR_RFC3339_CHARS];
    bool is_compliance = bucket->config.object_lock_mode == SR_TARGET_LOCK_COMPLIANCE;
    return json_pack("{s:s,s:s}", "mode", is_compliance ? "Locked" : "Unlocked", "retainUntilTime",
                     sr_rfc3339_text(until_ms, date));
}

void sr_gcs_add_json_type(struct sr_bucket_request *request)
{
    sr_bucket_header(request, "content-type", "application/json; charset=UTF-8");
}

int sr_gcs_set_lock(struct sr_target *target, const char *name, uint64_t until_ms,
                    struct sr_err *err)
{
    struct sr_bucket *bucket = sr_bucket_of(target);
    SR_AUTO(sr_buf_close) struct sr_buf body = {0};
    sr_json_dump(json_pack("{s:o}", "retention", sr_gcs_retention(bucket, until_ms)), &body);
    SR_AUTO(sr_bucket_request_close)
    struct sr_bucket_request request = {.method = SR_HTTP_PATCH,
                                        .address = address_of(bucket, name, false),
                                        .body = body.data,
                                        .body_size = body.size,
                                        .prepare = sr_gcs_add_json_type};
    return sr_bucket_request_run(bucket, &request, err);
}

/* ---- Remove ---- */

static int remove_generation(struct sr_bucket *bucket, const struct sr_listing_entry *entry,
                             struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf query = {0};
    sr_query_add(&query, "generation", entry->id);
    return sr_bucket_call(
        bucket, SR_HTTP_DELETE,
        sr_gcs_address(bucket, SR_GCS_API, entry->object.name, sr_query_text(&query)), err);
}

int sr_gcs_remove(struct sr_target *target, const char *name, struct sr_err *err)
{
    struct sr_listing listing = sr_gcs_listing(sr_bucket_of(target), name, "versions");
    return sr_listing_remove(&listing, remove_generation, err);
}
