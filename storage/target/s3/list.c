/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists objects, versions and unfinished uploads. They come in pages of up to 1,000 entries, and
 * each page is read completely before anything is done with its entries.
 *
 * All three listings share one parser and one loop. Callers conclude from a listing that an object
 * is gone, and compatible servers differ in what they do with a request that they do not know. So a
 * response of another kind is an error, and never an empty list.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "storage/target/s3/s3.h"

/* More pages than the largest bucket has. This stops a server that never ends its list. */
#define PAGES_MAX 100000
/* S3 sends 1,000 entries. A server that sends more than this is broken. */
#define PAGE_ENTRIES_MAX 10000

struct entry {
    char *key;
    char id[SR_XML_TEXT_MAX]; /* of a version or an upload */
    uint64_t size;
    uint64_t when_ms;
    bool is_noncurrent; /* a version or a delete marker that a later one has replaced */
};

struct page {
    const char *containers[3]; /* the XML elements that are entries; NULL-terminated */
    struct entry *entries;
    size_t count, capacity;
    struct entry current;
    bool truncated;
    bool lists_objects; /* the response is that of ListObjects */
    bool is_no_such_upload;
    char next_key[SR_XML_TEXT_MAX];
    char next_id[SR_XML_TEXT_MAX];
};

/* ---- A page ---- */

static void page_clear(struct page *page)
{
    for (size_t i = 0; i < page->count; i++) {
        sr_free(page->entries[i].key);
    }
    sr_free(page->entries);
    sr_free(page->current.key);
    *page = (struct page){.containers = {page->containers[0], page->containers[1]}};
}

static bool is_container(const struct page *page, const char *name)
{
    for (size_t i = 0; page->containers[i] != NULL; i++) {
        if (strcmp(page->containers[i], name) == 0) {
            return true;
        }
    }
    return false;
}

static void on_field(struct entry *entry, const char *name, const char *text)
{
    if (strcmp(name, "Key") == 0) {
        sr_free(entry->key);
        entry->key = sr_strdup(text);
    } else if (strcmp(name, "VersionId") == 0 || strcmp(name, "UploadId") == 0) {
        snprintf(entry->id, sizeof(entry->id), "%s", text);
    } else if (strcmp(name, "Size") == 0 && text[0] >= '0' && text[0] <= '9') {
        entry->size = strtoull(text, NULL, 10);
    } else if (strcmp(name, "LastModified") == 0 || strcmp(name, "Initiated") == 0) {
        entry->when_ms = sr_http_time(text);
    } else if (strcmp(name, "IsLatest") == 0) {
        entry->is_noncurrent = strcmp(text, "false") == 0;
    }
}

static int add_entry(struct page *page, struct sr_err *err)
{
    if (page->count == PAGE_ENTRIES_MAX) {
        return sr_err_set(err, SR_FORMAT, "a list with more than %d entries in a page",
                          PAGE_ENTRIES_MAX);
    }
    if (page->current.key != NULL) {
        if (page->count == page->capacity) {
            page->capacity = page->capacity == 0 ? 64 : page->capacity * 2;
            page->entries = sr_realloc(page->entries, page->capacity * sizeof(*page->entries));
        }
        page->entries[page->count++] = page->current;
    }
    memset(&page->current, 0, sizeof(page->current));
    return SR_OK;
}

static int on_element(void *arg, const char *parent, const char *name, const char *text,
                      struct sr_err *err)
{
    struct page *page = arg;
    if (is_container(page, parent)) {
        on_field(&page->current, name, text);
    } else if (is_container(page, name)) {
        return add_entry(page, err);
    } else if (strcmp(name, "ListBucketResult") == 0) {
        page->lists_objects = true;
    } else if (parent[0] == 0 && (strncmp(name, "List", strlen("List")) != 0 ||
                                  strcmp(name, "ListAllMyBucketsResult") == 0)) {
        return sr_err_set(err, SR_FORMAT, "the response is not a listing of the bucket");
    } else if (strcmp(name, "IsTruncated") == 0) {
        page->truncated = strcmp(text, "true") == 0;
    } else if (strcmp(name, "NextContinuationToken") == 0 || strcmp(name, "NextKeyMarker") == 0) {
        snprintf(page->next_key, sizeof(page->next_key), "%s", text);
    } else if (strcmp(name, "NextVersionIdMarker") == 0 ||
               strcmp(name, "NextUploadIdMarker") == 0) {
        snprintf(page->next_id, sizeof(page->next_id), "%s", text);
    }
    return SR_OK;
}

/* Read one page; @query is closed. */
static int read_page(struct sr_bucket *bucket, struct sr_buf *query, struct page *page,
                     struct sr_err *err)
{
    sr_buf_append_u8(query, 0);
    SR_AUTO(sr_bucket_request_close)
    struct sr_bucket_request request = {
        .method = SR_HTTP_GET,
        .address = sr_bucket_address(bucket, NULL, (const char *)query->data)};
    sr_buf_close(query);
    page_clear(page);
    int status = sr_bucket_request_run(bucket, &request, err);
    page->is_no_such_upload = strcmp(request.error.code, "NoSuchUpload") == 0;
    SR_TRY(status);
    SR_TRY(sr_xml_read(sr_bucket_response_body(&request), on_element, page, err));
    /* The next request would start at the beginning again. */
    if (page->truncated && page->next_key[0] == 0) {
        return sr_err_set(err, SR_FORMAT, "a truncated list has no continuation token");
    }
    return SR_OK;
}

/* ---- Pagination ---- */

/* One of the three S3 list operations. Signing needs the query's parameters sorted by name. */
struct operation {
    const char *key_marker; /* the parameters that continue a truncated list */
    const char *id_marker;  /* NULL: there is none */
    const char *selector;   /* the parameter without a value that selects the operation */
};

static const struct operation list_objects = {"continuation-token", NULL, NULL};
static const struct operation list_versions = {"key-marker", "version-id-marker", "versions"};
static const struct operation list_uploads = {"key-marker", "upload-id-marker", "uploads"};

struct listing {
    struct sr_bucket *bucket;
    const struct operation *operation;
    const char *prefix; /* within the target; NULL: the entire bucket */
    const char *after;  /* the name after which the list starts; NULL: it starts with the first */
    bool skips_noncurrent;
    unsigned pages;
    struct page page;
};

/* Reads the next page. Returns false, having freed the page, at the end of the list or once
 * *@status is an error. */
static bool next_page(struct listing *listing, int *status, struct sr_err *err)
{
    const struct operation *operation = listing->operation;
    struct page *page = &listing->page;
    if (*status == SR_OK && page->truncated && listing->pages == PAGES_MAX) {
        *status = sr_err_set(err, SR_FORMAT, "the list has more than %d pages", PAGES_MAX);
    }
    if (*status != SR_OK || (listing->pages++ > 0 && !page->truncated)) {
        page_clear(page);
        return false;
    }
    struct sr_buf query = {0};
    if (page->truncated) {
        sr_query_add(&query, operation->key_marker, page->next_key);
    } else if (listing->after != NULL && operation != &list_objects) {
        sr_query_add(&query, operation->key_marker, listing->bucket->prefix);
        sr_url_encode(&query, listing->after, false);
    }
    if (operation == &list_objects) {
        sr_query_add(&query, "list-type", "2");
    }
    if (listing->prefix != NULL) {
        sr_query_add(&query, "prefix", listing->bucket->prefix);
        sr_url_encode(&query, listing->prefix, false);
    }
    if (!page->truncated && listing->after != NULL && operation == &list_objects) {
        sr_query_add(&query, "start-after", listing->bucket->prefix);
        sr_url_encode(&query, listing->after, false);
    }
    if (page->truncated && operation->id_marker != NULL) {
        sr_query_add(&query, operation->id_marker, page->next_id);
    }
    if (operation->selector != NULL) {
        sr_query_add(&query, operation->selector, "");
    }
    *status = read_page(listing->bucket, &query, page, err);
    if (operation == &list_uploads && page->is_no_such_upload) {
        *status = SR_OK; /* rclone: the bucket has never had an upload */
    } else if (*status == SR_OK && operation == &list_versions && page->lists_objects) {
        *status = sr_err_set(err, SR_FORMAT, "the server lists objects instead");
    }
    if (*status != SR_OK) {
        page_clear(page);
    }
    return *status == SR_OK;
}

/* ---- Objects ---- */

/* Filters the entries again, in case the server ignores the prefix or the start. */
static bool is_selected(const struct listing *listing, const struct entry *entry, const char *name)
{
    return name != NULL && strncmp(name, listing->prefix, strlen(listing->prefix)) == 0 &&
           (listing->after == NULL || strcmp(name, listing->after) > 0) &&
           !(listing->skips_noncurrent && entry->is_noncurrent);
}

/* Calls @each for the entries of @listing. */
static int visit(struct listing *listing, sr_target_version_cb each, void *arg, struct sr_err *err)
{
    int status = SR_OK;
    while (next_page(listing, &status, err)) {
        for (size_t i = 0; i < listing->page.count && status == SR_OK; i++) {
            const struct entry *entry = &listing->page.entries[i];
            const char *name = sr_bucket_name_of(listing->bucket, entry->key);
            if (is_selected(listing, entry, name)) {
                struct sr_target_object object = {.size = entry->size,
                                                  .modified_ms = entry->when_ms};
                object.copy =
                    entry->is_noncurrent ? SR_TARGET_COPY_VERSION : SR_TARGET_COPY_CURRENT;
                snprintf(object.name, sizeof(object.name), "%s", name);
                status = each(arg, &object, entry->id, err);
            }
        }
    }
    return status;
}

struct receiver {
    sr_target_each_cb each;
    void *arg;
};

static int pass_object(void *arg, const struct sr_target_object *object, const char *id,
                       struct sr_err *err)
{
    const struct receiver *receiver = arg;
    (void)id;
    return receiver->each(receiver->arg, object, err);
}

static int list(struct listing *listing, sr_target_each_cb each, void *arg, struct sr_err *err)
{
    return visit(listing, pass_object, &(struct receiver){each, arg}, err);
}

int sr_s3_list(struct sr_target *target, const char *prefix, sr_target_each_cb each, void *arg,
               struct sr_err *err)
{
    struct listing listing = {sr_bucket_of(target), &list_objects, prefix,
                              .page.containers = {"Contents"}};
    return list(&listing, each, arg, err);
}

/* ---- Versions ---- */

static int remove_version(struct sr_bucket *bucket, const char *name, const char *version,
                          struct sr_err *err)
{
    struct sr_buf query = {0};
    sr_query_add(&query, "versionId", version);
    sr_buf_append_u8(&query, 0);
    struct sr_bucket_request request = {
        .method = SR_HTTP_DELETE,
        .address = sr_bucket_address(bucket, name, (const char *)query.data)};
    sr_buf_close(&query);
    int status = sr_bucket_request_run(bucket, &request, err);
    if (status == SR_FORMAT && request.exchange.response.status == 400) {
        status = sr_err_set(err, SR_REJECTED, "%s", request.err.text); /* MinIO: it is locked */
    }
    sr_bucket_request_close(&request);
    return status;
}

/* Whether the bucket may keep deleted objects that no listing shows (decision 0227). The headers
 * also identify Cloud Storage behind another name, such as that of a private endpoint. */
static bool may_soft_delete(struct sr_bucket *bucket)
{
    return !bucket->config.soft_delete_disabled &&
           (sr_s3_of(bucket)->is_cloud_storage ||
            strcasestr(bucket->origin, ".googleapis.com") != NULL);
}

int sr_s3_list_versions(struct sr_target *target, const char *prefix, sr_target_each_cb each,
                        void *arg, struct sr_err *err)
{
    struct listing listing = {sr_bucket_of(target), &list_versions, prefix,
                              .page.containers = {"Version"}};
    bool is_unversioned =
        sr_s3_is_unversioned(listing.bucket); /* its response identifies the server */
    if (may_soft_delete(listing.bucket)) {
        return sr_err_set(err, SR_REJECTED,
                          "Cloud Storage may keep deleted objects: turn soft delete off, then set "
                          "soft_delete_disabled");
    }
    return is_unversioned ? sr_s3_list(target, prefix, each, arg, err)
                          : list(&listing, each, arg, err);
}

int sr_s3_list_from(struct sr_target *target, const struct sr_target_query *query,
                    sr_target_version_cb each, void *arg, struct sr_err *err)
{
    struct sr_bucket *bucket = sr_bucket_of(target);
    /* A bucket can never lose its versioning, so that is requested only until it is seen. */
    bool has_versions =
        query->has_versions && (sr_s3_of(bucket)->is_versioned || !sr_s3_is_unversioned(bucket));
    struct listing listing = {bucket, has_versions ? &list_versions : &list_objects, query->prefix,
                              .after = query->after,
                              .page.containers = {has_versions ? "Version" : "Contents"}};
    return visit(&listing, each, arg, err);
}

int sr_s3_list_hidden(struct sr_target *target, const char *prefix, const char *after,
                      sr_target_each_cb each, void *arg, struct sr_err *err)
{
    struct listing listing = {sr_bucket_of(target),
                              &list_versions,
                              prefix,
                              .after = strcmp(after, prefix) != 0 ? after : NULL,
                              .skips_noncurrent = true,
                              .page.containers = {"DeleteMarker"}};
    return sr_s3_is_unversioned(listing.bucket) ? SR_OK : list(&listing, each, arg, err);
}

int sr_s3_remove_versions(struct sr_bucket *bucket, const char *name, size_t *ret_count,
                          struct sr_err *err)
{
    struct listing listing = {bucket, &list_versions, name,
                              .page.containers = {"Version", "DeleteMarker"}};
    int status = SR_OK;
    while (next_page(&listing, &status, err)) {
        for (size_t i = 0; i < listing.page.count && status == SR_OK; i++) {
            const char *listed = sr_bucket_name_of(bucket, listing.page.entries[i].key);
            /* The listing also has the longer names that start with this one. */
            if (listed != NULL && strcmp(listed, name) == 0) {
                status = remove_version(bucket, name, listing.page.entries[i].id, err);
                (*ret_count)++;
            }
        }
    }
    return status;
}

/* ---- Unfinished uploads ---- */

static int abort_upload(struct sr_bucket *bucket, const char *name, const char *upload,
                        struct sr_err *err)
{
    struct sr_buf query = {0};
    sr_query_add(&query, "uploadId", upload);
    sr_buf_append_u8(&query, 0);
    struct sr_bucket_request request = {
        .method = SR_HTTP_DELETE,
        .address = sr_bucket_address(bucket, name, (const char *)query.data)};
    sr_buf_close(&query);
    int status = sr_bucket_request_run(bucket, &request, err);
    sr_bucket_request_close(&request);
    return status == SR_NOT_FOUND ? SR_OK : status; /* already completed or aborted */
}

static int clean_page(struct sr_bucket *bucket, const struct page *page, const char *prefix,
                      uint64_t before_ms, uint64_t *count, struct sr_err *err)
{
    for (size_t i = 0; i < page->count; i++) {
        const struct entry *entry = &page->entries[i];
        const char *name = sr_bucket_name_of(bucket, entry->key);
        /* An upload without a date may still be running, so only a cleanup of all uploads aborts
         * it. */
        if (name != NULL && strncmp(name, prefix, strlen(prefix)) == 0 &&
            (before_ms == UINT64_MAX || (entry->when_ms != 0 && entry->when_ms < before_ms))) {
            SR_TRY(abort_upload(bucket, name, entry->id, err));
            (*count)++;
        }
    }
    return SR_OK;
}

int sr_s3_clean(struct sr_target *target, const char *prefix, uint64_t before_ms,
                uint64_t *ret_count, struct sr_err *err)
{
    struct listing listing = {sr_bucket_of(target), &list_uploads, prefix,
                              .page.containers = {"Upload"}};
    int status = SR_OK;
    while (next_page(&listing, &status, err)) {
        status = clean_page(listing.bucket, &listing.page, prefix, before_ms, ret_count, err);
    }
    if (status != SR_OK || before_ms != UINT64_MAX) {
        return status;
    }
    /* MinIO lists uploads only without a prefix. Other servers may deny that in a shared bucket. */
    bool is_listed = false;
    listing.prefix = NULL;
    listing.pages = 0;
    while (next_page(&listing, &status, err)) {
        is_listed = true;
        status = clean_page(listing.bucket, &listing.page, prefix, before_ms, ret_count, err);
    }
    return status == SR_REJECTED && !is_listed ? SR_OK : status;
}
