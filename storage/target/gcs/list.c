/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the responses of objects.list. Versions and soft-deleted objects need separate listings.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "storage/target/gcs/gcs.h"

static struct sr_listing_entry entry_of(const json_t *item)
{
    struct sr_listing_entry entry = {
        .object = {.size = sr_bucket_json_number(item, "size"),
                   .modified_ms = sr_bucket_json_time(item, "timeCreated"),
                   .expires_ms = sr_bucket_json_time(item, "hardDeleteTime")}};
    if (entry.object.expires_ms != 0 || json_object_get(item, "softDeleteTime") != NULL) {
        entry.object.copy = SR_TARGET_COPY_SOFT_DELETED;
    } else if (sr_bucket_json_time(item, "timeDeleted") != 0) {
        entry.object.copy = SR_TARGET_COPY_VERSION;
    }
    (void)snprintf(entry.id, sizeof(entry.id), "%" PRIu64,
                   sr_bucket_json_number(item, "generation"));
    return entry;
}

int sr_gcs_parse_page(const struct sr_listing *listing, const json_t *response,
                      struct sr_listing_page *page, struct sr_err *err)
{
    const json_t *items = json_object_get(response, "items");
    /* Any other document would look like an empty bucket. */
    if (strcmp(sr_bucket_json_text(response, "kind"), "storage#objects") != 0) {
        return sr_err_set(err, SR_FORMAT, "the response is not a listing of the bucket");
    }
    for (size_t i = 0; i < json_array_size(items); i++) {
        const json_t *item = json_array_get(items, i);
        SR_TRY(sr_listing_page_add(page, listing->bucket, sr_bucket_json_text(item, "name"),
                                   entry_of(item), err));
    }
    sr_listing_page_set_token(page, sr_bucket_json_text(response, "nextPageToken"));
    return SR_OK;
}

static int read_page(const struct sr_listing *listing, const char *token,
                     struct sr_listing_page *page, struct sr_err *err)
{
    struct sr_bucket *bucket = listing->bucket;
    SR_AUTO(sr_buf_close) struct sr_buf query = {0};
    json_auto_t *response = NULL;
    sr_query_add(&query, "maxResults", SR_LISTING_PAGE_ENTRIES);
    sr_query_add(&query, "prettyPrint", "false");
    sr_query_add(&query, "prefix", bucket->prefix);
    sr_url_encode(&query, listing->prefix, false);
    if (listing->after != NULL) {
        sr_query_add(&query, "startOffset", bucket->prefix);
        sr_url_encode(&query, listing->after, false);
    }
    if (listing->selection != NULL) {
        sr_query_add(&query, listing->selection, "true");
    }
    if (token != NULL) {
        sr_query_add(&query, "pageToken", token);
    }
    SR_TRY(sr_bucket_get_json(bucket, sr_gcs_address(bucket, SR_GCS_API, "", sr_query_text(&query)),
                              &response, err));
    return sr_gcs_parse_page(listing, response, page, err);
}

struct sr_listing sr_gcs_listing(struct sr_bucket *bucket, const char *prefix,
                                 const char *selection)
{
    return (struct sr_listing){
        .bucket = bucket, .prefix = prefix, .selection = selection, .read_page = read_page};
}

int sr_gcs_list(struct sr_target *target, const char *prefix, sr_target_each_cb each, void *arg,
                struct sr_err *err)
{
    struct sr_listing listing = sr_gcs_listing(sr_bucket_of(target), prefix, NULL);
    return sr_listing_run(&listing, each, arg, err);
}

int sr_gcs_list_from(struct sr_target *target, const struct sr_target_query *query,
                     sr_target_version_cb each, void *arg, struct sr_err *err)
{
    struct sr_listing listing = sr_gcs_listing(sr_bucket_of(target), query->prefix,
                                               query->has_versions ? "versions" : NULL);
    listing.after = query->after;
    return sr_listing_run_versions(&listing, each, arg, err);
}

int sr_gcs_list_hidden(struct sr_target *target, const char *prefix, const char *after,
                       sr_target_each_cb each, void *arg, struct sr_err *err)
{
    struct sr_listing listing = sr_gcs_listing(sr_bucket_of(target), prefix, "versions");
    listing.after = after;
    return sr_listing_run_hidden(&listing, each, arg, err);
}
