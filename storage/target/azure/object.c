/* SPDX-License-Identifier: Apache-2.0
 *
 * Gets, heads, locks, and removes blobs. The current version of a blob cannot be deleted by its ID.
 * So a removal first deletes the blob with its snapshots, which makes that version a previous one,
 * and then deletes each version that a listing shows.
 */
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "storage/target/azure/azure.h"
#include "storage/target/bucket/download.h"

/* Returns the address of the selected version of @name, from sr_alloc. @operation is the parameter
 * comp, or NULL. */
static char *address_of(const struct sr_bucket *bucket, const char *name, const char *operation)
{
    SR_AUTO(sr_buf_close) struct sr_buf query = {0};
    if (operation != NULL) {
        sr_query_add(&query, "comp", operation);
    }
    sr_bucket_add_version(bucket, name, "versionid", &query);
    return sr_bucket_address(bucket, name, sr_query_text(&query));
}

int sr_azure_get(struct sr_target *target, const char *name, uint64_t offset, uint64_t size,
                 sr_target_data_cb on_data, void *arg, struct sr_err *err)
{
    struct sr_bucket *bucket = sr_bucket_of(target);
    const struct sr_download_source source = {.address = address_of(bucket, name, NULL),
                                              .version_header = "etag",
                                              .absent_code = "BlobNotFound"};
    return sr_download(bucket, &source, offset, size, on_data, arg, err);
}

int sr_azure_describe(struct sr_bucket *bucket, const char *name, struct sr_stored_object *ret,
                      struct sr_err *err)
{
    SR_AUTO(sr_bucket_request_close)
    struct sr_bucket_request request = {.method = SR_HTTP_HEAD,
                                        .address = address_of(bucket, name, NULL)};
    SR_TRY(sr_bucket_request_run(bucket, &request, err));
    const struct sr_http_response *response = &request.exchange.response;
    if (!response->has_length) {
        return sr_err_set(err, SR_FORMAT, "the response has no Content-Length");
    }
    *ret = (struct sr_stored_object){
        .object = {.size = response->length, .modified_ms = response->modified_ms},
        .server_time_ms = response->date_ms};
    (void)snprintf(ret->object.name, sizeof(ret->object.name), "%s", name);
    ret->object.lock.mode = sr_target_lock_from_text(
        sr_http_header(response, "x-ms-immutability-policy-mode"), "Locked");
    ret->object.lock.until_ms =
        sr_http_time(sr_http_header(response, "x-ms-immutability-policy-until-date"));
    ret->object.retain_until_ms = strcmp(sr_http_header(response, "x-ms-legal-hold"), "true") == 0
                                      ? UINT64_MAX
                                      : ret->object.lock.until_ms;
    sr_bucket_copy_word(ret->upload_id, sizeof(ret->upload_id),
                        sr_http_header(response, SR_AZURE_UPLOAD_ID_HEADER));
    return SR_OK;
}

int sr_azure_head(struct sr_target *target, const char *name, struct sr_target_object *ret,
                  struct sr_err *err)
{
    struct sr_stored_object stored = {0};
    SR_TRY(sr_azure_describe(sr_bucket_of(target), name, &stored, err));
    *ret = stored.object;
    return SR_OK;
}

/* ---- Lock ---- */

void sr_azure_add_lock(struct sr_bucket_request *request, uint64_t until_ms)
{
    char date[SR_AZURE_DATE_BYTES];
    bool is_compliance = request->bucket->config.object_lock_mode == SR_TARGET_LOCK_COMPLIANCE;
    sr_bucket_header(request, "x-ms-immutability-policy-mode",
                     is_compliance ? "Locked" : "Unlocked");
    sr_bucket_header(request, "x-ms-immutability-policy-until-date", sr_azure_date(until_ms, date));
}

static void prepare_lock(struct sr_bucket_request *request)
{
    sr_azure_add_lock(request, *(const uint64_t *)request->arg);
}

int sr_azure_set_lock(struct sr_target *target, const char *name, uint64_t until_ms,
                      struct sr_err *err)
{
    struct sr_bucket *bucket = sr_bucket_of(target);
    SR_AUTO(sr_bucket_request_close)
    struct sr_bucket_request request = {.method = SR_HTTP_PUT,
                                        .address = address_of(bucket, name, "immutabilityPolicies"),
                                        .prepare = prepare_lock,
                                        .arg = &until_ms};
    return sr_bucket_request_run(bucket, &request, err);
}

/* ---- Remove ---- */

static void include_snapshots(struct sr_bucket_request *request)
{
    sr_bucket_header(request, "x-ms-delete-snapshots", "include");
}

static int remove_copy(struct sr_bucket *bucket, const struct sr_listing_entry *entry,
                       struct sr_err *err)
{
    SR_AUTO(sr_buf_close) struct sr_buf query = {0};
    enum sr_target_copy copy = entry->object.copy;
    if (copy != SR_TARGET_COPY_VERSION && copy != SR_TARGET_COPY_SNAPSHOT) {
        return SR_OK; /* the blob has been stored again since its deletion */
    }
    sr_query_add(&query, copy == SR_TARGET_COPY_VERSION ? "versionid" : "snapshot", entry->id);
    SR_TRY_PREFIX(
        sr_bucket_call(bucket, SR_HTTP_DELETE,
                       sr_bucket_address(bucket, entry->object.name, sr_query_text(&query)), err),
        err, "%s", sr_target_copy_text(copy));
    return SR_OK;
}

int sr_azure_remove_unchecked(struct sr_target *target, const char *name, struct sr_err *err)
{
    struct sr_bucket *bucket = sr_bucket_of(target);
    SR_AUTO(sr_bucket_request_close)
    struct sr_bucket_request request = {.method = SR_HTTP_DELETE,
                                        .address = sr_bucket_address(bucket, name, ""),
                                        .prepare = include_snapshots};
    /* A blob that is not found can still have previous versions, so the listing follows anyway. */
    int deleted = sr_bucket_request_run(bucket, &request, err);
    if (deleted != SR_NOT_FOUND) {
        SR_TRY(deleted);
    } else if (strcmp(request.error.code, "BlobNotFound") != 0) {
        return sr_err_set(err, SR_REJECTED, "container not found: %s", request.err.text);
    }
    struct sr_listing listing = sr_azure_listing(bucket, name, "snapshots,versions");
    int status = sr_listing_remove(&listing, remove_copy, err);
    return status == SR_NOT_FOUND ? deleted : status;
}

int sr_azure_remove(struct sr_target *target, const char *name, struct sr_err *err)
{
    struct sr_stored_object stored = {0};
    int found = sr_azure_describe(sr_bucket_of(target), name, &stored, err);
    if (found != SR_NOT_FOUND) {
        SR_TRY(found);
    }
    /* A lock protects only the version. The first step of the removal could succeed, and hide the
     * locked backup from a restore. */
    if (stored.object.retain_until_ms >=
        (stored.server_time_ms != 0 ? stored.server_time_ms : sr_clock_wall_ms())) {
        return sr_err_set(err, SR_REJECTED, "the object is locked");
    }
    int status = sr_azure_remove_unchecked(target, name, err);
    return status == SR_NOT_FOUND ? found : status; /* a response may have been lost */
}
