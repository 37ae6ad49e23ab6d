/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the responses of List Blobs. One listing can show every kind of copy, and the elements of
 * an entry show which kind it is.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "storage/target/azure/azure.h"

#define DAY_MS (UINT64_C(24) * 3600 * 1000)

/* The elements of one <Blob>. */
struct blob {
    char key[2 * SR_TARGET_NAME_MAX + 1]; /* if it is truncated, it is too long to be ours */
    struct sr_listing_entry entry;
    bool is_snapshot;
    bool is_current_version;
    bool is_deleted;
    bool is_directory; /* in a hierarchical namespace */
    bool has_remaining_days;
    uint64_t remaining_days;
    uint64_t deleted_ms;
};

struct parser {
    const struct sr_bucket *bucket;
    uint64_t now_ms;
    struct sr_listing_page *page;
    struct blob blob;
};

static void read_field(struct blob *blob, const char *name, const char *text)
{
    if (strcmp(name, "Name") == 0) {
        (void)snprintf(blob->key, sizeof(blob->key), "%s", text);
    } else if (strcmp(name, "Snapshot") == 0) {
        blob->is_snapshot = true;
        (void)snprintf(blob->entry.id, sizeof(blob->entry.id), "%s", text);
    } else if (strcmp(name, "VersionId") == 0 && !blob->is_snapshot) {
        (void)snprintf(blob->entry.id, sizeof(blob->entry.id), "%s", text);
    } else if (strcmp(name, "IsCurrentVersion") == 0) {
        blob->is_current_version = strcmp(text, "true") == 0;
    } else if (strcmp(name, "Deleted") == 0) {
        blob->is_deleted = strcmp(text, "true") == 0;
    } else if (strcmp(name, "ResourceType") == 0) {
        blob->is_directory = strcmp(text, "directory") == 0;
    } else if (strcmp(name, "Content-Length") == 0) {
        blob->entry.object.size = strtoull(text, NULL, 10);
    } else if (strcmp(name, "Last-Modified") == 0) {
        blob->entry.object.modified_ms = sr_http_time(text);
    } else if (strcmp(name, "DeletedTime") == 0) {
        blob->deleted_ms = sr_http_time(text);
    } else if (strcmp(name, "RemainingRetentionDays") == 0) {
        blob->has_remaining_days = true;
        blob->remaining_days = strtoull(text, NULL, 10);
    }
}

static enum sr_target_copy kind_of_copy(const struct blob *blob)
{
    if (blob->is_deleted) {
        return SR_TARGET_COPY_SOFT_DELETED;
    }
    if (blob->is_snapshot) {
        return SR_TARGET_COPY_SNAPSHOT;
    }
    if (blob->entry.id[0] != 0 && !blob->is_current_version) {
        return SR_TARGET_COPY_VERSION;
    }
    /* A blob that has only uncommitted blocks is listed without most properties. */
    return blob->entry.object.modified_ms == 0 ? SR_TARGET_COPY_UNFINISHED : SR_TARGET_COPY_CURRENT;
}

/* The service reports only the whole days that remain. The retention is a whole number of days
 * too, so counting from the deletion gives a time that does not move from one listing to the next.
 */
static uint64_t expiry_of(const struct blob *blob, uint64_t now_ms)
{
    if (!blob->is_deleted || !blob->has_remaining_days || blob->deleted_ms == 0) {
        return 0;
    }
    uint64_t past_days = now_ms > blob->deleted_ms ? (now_ms - blob->deleted_ms) / DAY_MS : 0;
    return blob->deleted_ms + (past_days + 1 + blob->remaining_days) * DAY_MS;
}

static int finish_blob(struct parser *parser, struct sr_err *err)
{
    struct blob blob = parser->blob;
    memset(&parser->blob, 0, sizeof(parser->blob));
    blob.entry.object.copy = kind_of_copy(&blob);
    blob.entry.object.expires_ms = expiry_of(&blob, parser->now_ms);
    return blob.is_directory
               ? SR_OK
               : sr_listing_page_add(parser->page, parser->bucket, blob.key, blob.entry, err);
}

static int on_element(void *arg, const char *parent, const char *name, const char *text,
                      struct sr_err *err)
{
    struct parser *parser = arg;
    if ((strcmp(parent, "Blob") == 0 || strcmp(parent, "Properties") == 0) && *text != 0) {
        read_field(&parser->blob, name, text);
        parser->page->is_hierarchical |= strcmp(name, "ResourceType") == 0;
    } else if (strcmp(name, "Blob") == 0) {
        return finish_blob(parser, err);
    } else if (strcmp(name, "NextMarker") == 0) {
        sr_listing_page_set_token(parser->page, text);
    } else if (strcmp(name, "Containers") == 0 ||
               (*parent == 0 && strcmp(name, "EnumerationResults") != 0)) {
        /* Any other document would look like an empty container. */
        return sr_err_set(err, SR_FORMAT, "the response is not a listing of the container");
    }
    return SR_OK;
}

int sr_azure_parse_page(const struct sr_bucket *bucket, struct sr_bytes body, uint64_t now_ms,
                        struct sr_listing_page *page, struct sr_err *err)
{
    struct parser parser = {.bucket = bucket, .now_ms = now_ms, .page = page};
    return sr_xml_read(body, on_element, &parser, err);
}

static int read_page(const struct sr_listing *listing, const char *token,
                     struct sr_listing_page *page, struct sr_err *err)
{
    struct sr_bucket *bucket = listing->bucket;
    SR_AUTO(sr_buf_close) struct sr_buf query = {0};
    sr_query_add(&query, "comp", "list");
    if (listing->selection != NULL) {
        sr_query_add(&query, "include", listing->selection);
    }
    if (token != NULL) {
        sr_query_add(&query, "marker", token);
    }
    sr_query_add(&query, "maxresults", SR_LISTING_PAGE_ENTRIES);
    if (bucket->prefix[0] != 0 || listing->prefix[0] != 0) {
        sr_query_add(&query, "prefix", bucket->prefix);
        sr_url_encode(&query, listing->prefix, false);
    }
    sr_query_add(&query, "restype", "container");
    SR_AUTO(sr_bucket_request_close)
    struct sr_bucket_request request = {
        .method = SR_HTTP_GET, .address = sr_bucket_address(bucket, NULL, sr_query_text(&query))};
    SR_TRY(sr_bucket_request_run(bucket, &request, err));
    uint64_t date_ms = request.exchange.response.date_ms;
    SR_TRY(sr_azure_parse_page(bucket, sr_bucket_response_body(&request),
                               date_ms != 0 ? date_ms : sr_clock_wall_ms(), page, err));
    sr_azure_of(bucket)->is_hierarchical |= page->is_hierarchical;
    return SR_OK;
}

/* Such an account sorts names differently, and does not list the content of deleted directories. */
int sr_azure_check_namespace(const struct sr_azure *azure, struct sr_err *err)
{
    return azure->is_hierarchical ? sr_err_set(err, SR_REJECTED,
                                               "the account has a hierarchical namespace (Data "
                                               "Lake Storage): use one without it")
                                  : SR_OK;
}

struct sr_listing sr_azure_listing(struct sr_bucket *bucket, const char *prefix,
                                   const char *selection)
{
    return (struct sr_listing){
        .bucket = bucket, .prefix = prefix, .selection = selection, .read_page = read_page};
}

int sr_azure_list(struct sr_target *target, const char *prefix, sr_target_each_cb each, void *arg,
                  struct sr_err *err)
{
    struct sr_listing listing = sr_azure_listing(sr_bucket_of(target), prefix, NULL);
    return sr_listing_run(&listing, each, arg, err);
}

int sr_azure_list_from(struct sr_target *target, const struct sr_target_query *query,
                       sr_target_version_cb each, void *arg, struct sr_err *err)
{
    struct sr_listing listing = sr_azure_listing(sr_bucket_of(target), query->prefix,
                                                 query->has_versions ? "versions" : NULL);
    listing.after = query->after;
    return sr_listing_run_versions(&listing, each, arg, err);
}

int sr_azure_list_hidden(struct sr_target *target, const char *prefix, const char *after,
                         sr_target_each_cb each, void *arg, struct sr_err *err)
{
    struct sr_listing listing = sr_azure_listing(sr_bucket_of(target), prefix, "versions");
    listing.after = after;
    return sr_listing_run_hidden(&listing, each, arg, err);
}

int sr_azure_list_versions(struct sr_target *target, const char *prefix, sr_target_each_cb each,
                           void *arg, struct sr_err *err)
{
    struct sr_listing listing = sr_azure_listing(sr_bucket_of(target), prefix,
                                                 "deleted,snapshots,uncommittedblobs,versions");
    SR_TRY(sr_listing_run(&listing, each, arg, err));
    /* The probe may not have detected that, and this listing is taken as proof of a
     * deletion. */
    return sr_azure_check_namespace(sr_azure_of(listing.bucket), err);
}
