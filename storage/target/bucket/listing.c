/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the pages of a listing. Only the absence of a token ends it, because a page can be short or
 * even empty. Each page is read completely before its entries are visited, so a visitor can make
 * requests of its own.
 *
 * Pruning and erasure conclude from a listing that an object is gone. So a listing that cannot be
 * completed is an error, and never a shorter list.
 */
#include "storage/target/bucket/listing.h"

#include <stdio.h>
#include <string.h>

#include "base/alloc.h"

/* More pages than the largest bucket has. This stops a server that never ends its list. */
#define PAGES_MAX        100000
#define PAGE_ENTRIES_MAX 10000

/* ---- Pages ---- */

int sr_listing_page_add(struct sr_listing_page *page, const struct sr_bucket *bucket,
                        const char *key, struct sr_listing_entry entry, struct sr_err *err)
{
    const char *name = sr_bucket_name_of(bucket, key);
    if (page->entries.size == PAGE_ENTRIES_MAX * sizeof(entry)) {
        return sr_err_set(err, SR_FORMAT, "a list with more than %d entries in a page",
                          PAGE_ENTRIES_MAX);
    }
    if (name != NULL) {
        (void)snprintf(entry.object.name, sizeof(entry.object.name), "%s", name);
        sr_buf_append(&page->entries, &entry, sizeof(entry));
    }
    return SR_OK;
}

void sr_listing_page_set_token(struct sr_listing_page *page, const char *token)
{
    sr_free(page->token);
    page->token = *token != 0 ? sr_strdup(token) : NULL;
}

void sr_listing_page_close(struct sr_listing_page *page)
{
    sr_buf_close(&page->entries);
    sr_free(page->token);
}

typedef int (*visit_cb)(void *arg, const struct sr_listing_entry *entry, struct sr_err *err);

/* Filters the entries again, in case the server ignores the prefix or the start. */
static int visit_page(const struct sr_listing *listing, const struct sr_listing_page *page,
                      visit_cb visit, void *arg, struct sr_err *err)
{
    const struct sr_listing_entry *entries = (const void *)page->entries.data;
    for (size_t i = 0; i < page->entries.size / sizeof(*entries); i++) {
        const char *name = entries[i].object.name;
        if (strncmp(name, listing->prefix, strlen(listing->prefix)) == 0 &&
            (listing->after == NULL || strcmp(name, listing->after) > 0)) {
            SR_TRY(visit(arg, &entries[i], err));
        }
    }
    return SR_OK;
}

static int visit_all(const struct sr_listing *listing, visit_cb visit, void *arg,
                     struct sr_err *err)
{
    SR_AUTO_PTR(sr_free) char *token = NULL;
    for (unsigned pages = 0; pages < PAGES_MAX; pages++) {
        SR_AUTO(sr_listing_page_close) struct sr_listing_page page = {0};
        SR_TRY(listing->read_page(listing, token, &page, err));
        if (token != NULL && page.token != NULL && strcmp(token, page.token) == 0) {
            return sr_err_set(err, SR_FORMAT, "the server repeats a page of the list");
        }
        SR_TRY(visit_page(listing, &page, visit, arg, err));
        if (page.token == NULL) {
            return SR_OK;
        }
        sr_free(token);
        token = SR_TAKE(page.token);
    }
    return sr_err_set(err, SR_FORMAT, "the list has more than %d pages", PAGES_MAX);
}

int sr_listing_probe(struct sr_listing listing, struct sr_err *err)
{
    SR_AUTO(sr_listing_page_close) struct sr_listing_page page = {0};
    listing.prefix = "probe-";
    int status = listing.read_page(&listing, NULL, &page, err);
    return status == SR_NOT_FOUND ? sr_err_set(err, SR_NOT_FOUND, "bucket not found") : status;
}

/* ---- Objects ---- */

struct receiver {
    sr_target_each_cb each;
    void *arg;
};

static int pass_object(void *arg, const struct sr_listing_entry *entry, struct sr_err *err)
{
    const struct receiver *receiver = arg;
    return receiver->each(receiver->arg, &entry->object, err);
}

int sr_listing_run(const struct sr_listing *listing, sr_target_each_cb each, void *arg,
                   struct sr_err *err)
{
    struct receiver receiver = {each, arg};
    return visit_all(listing, pass_object, &receiver, err);
}

struct version_receiver {
    sr_target_version_cb each;
    void *arg;
};

static int pass_version(void *arg, const struct sr_listing_entry *entry, struct sr_err *err)
{
    const struct version_receiver *receiver = arg;
    enum sr_target_copy copy = entry->object.copy;
    return copy == SR_TARGET_COPY_CURRENT || copy == SR_TARGET_COPY_VERSION
               ? receiver->each(receiver->arg, &entry->object, entry->id, err)
               : SR_OK;
}

int sr_listing_run_versions(const struct sr_listing *listing, sr_target_version_cb each, void *arg,
                            struct sr_err *err)
{
    struct version_receiver receiver = {each, arg};
    return visit_all(listing, pass_version, &receiver, err);
}

/* ---- Hidden objects ---- */

/* The copies of one name, which can span pages. */
struct group {
    struct receiver receiver;
    struct sr_target_object object;
    bool has_current;
    bool has_version;
};

static int finish_group(const struct group *group, struct sr_err *err)
{
    return group->has_version && !group->has_current
               ? group->receiver.each(group->receiver.arg, &group->object, err)
               : SR_OK;
}

static int add_to_group(void *arg, const struct sr_listing_entry *entry, struct sr_err *err)
{
    struct group *group = arg;
    if (strcmp(group->object.name, entry->object.name) != 0) {
        SR_TRY(finish_group(group, err));
        *group = (struct group){.receiver = group->receiver, .object = entry->object};
        group->object.size = 0;
    }
    group->has_current |= entry->object.copy == SR_TARGET_COPY_CURRENT;
    group->has_version |= entry->object.copy == SR_TARGET_COPY_VERSION;
    return SR_OK;
}

int sr_listing_run_hidden(const struct sr_listing *listing, sr_target_each_cb each, void *arg,
                          struct sr_err *err)
{
    struct group group = {.receiver = {each, arg}};
    SR_TRY(visit_all(listing, add_to_group, &group, err));
    /* No further name ends the last group. */
    return finish_group(&group, err);
}

/* ---- Removal ---- */

struct removal {
    const struct sr_listing *listing;
    sr_listing_remove_cb remove_copy;
    bool has_removed;
};

static int remove_entry(void *arg, const struct sr_listing_entry *entry, struct sr_err *err)
{
    struct removal *removal = arg;
    /* The listing also has the longer names that start with this one, such as its mirror. */
    if (strcmp(entry->object.name, removal->listing->prefix) != 0) {
        return SR_OK;
    }
    int status = removal->remove_copy(removal->listing->bucket, entry, err);
    /* A listed copy counts even if it is not found, which also follows from a lost response. */
    removal->has_removed = true;
    return status == SR_NOT_FOUND ? SR_OK : status;
}

int sr_listing_remove(const struct sr_listing *listing, sr_listing_remove_cb remove_copy,
                      struct sr_err *err)
{
    struct removal removal = {.listing = listing, .remove_copy = remove_copy};
    int status = visit_all(listing, remove_entry, &removal, err);
    /* That is from the listing itself. The caller would take it for an object that is already
     * gone. */
    if (status == SR_NOT_FOUND) {
        return sr_err_set(err, SR_REJECTED, "bucket not found");
    }
    SR_TRY(status);
    return removal.has_removed ? SR_OK : sr_err_set(err, SR_NOT_FOUND, "no such object");
}
