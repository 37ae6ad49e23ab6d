/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists a bucket whose pages continue with one opaque token, as in Azure and Cloud Storage. Both
 * services sort by name, so the copies of an object are adjacent. Internal to storage/target.
 */
#ifndef SR_STORAGE_TARGET_BUCKET_LISTING_H
#define SR_STORAGE_TARGET_BUCKET_LISTING_H

#include "storage/target/bucket/bucket.h"

/* The number of entries to request in a page, as a parameter's value. */
#define SR_LISTING_PAGE_ENTRIES "1000"

struct sr_listing_entry {
    struct sr_target_object object;
    char id[64]; /* of the version or the snapshot; "": it has none */
};

struct sr_listing_page {
    struct sr_buf entries; /* struct sr_listing_entry */
    char *token;           /* for the next page; NULL: this is the last */
    bool is_hierarchical;  /* Azure: an entry shows that the account has a hierarchical namespace */
};

/* Adds @entry to @page, and names it after the bucket's @key. Skips an object that is not ours.
 * SR_FORMAT: the page is too large. */
int sr_listing_page_add(struct sr_listing_page *page, const struct sr_bucket *bucket,
                        const char *key, struct sr_listing_entry entry, struct sr_err *err);
/* Copies @token, where "" means that there is none. */
void sr_listing_page_set_token(struct sr_listing_page *page, const char *token);
void sr_listing_page_close(struct sr_listing_page *page);

struct sr_listing {
    struct sr_bucket *bucket;
    const char *prefix; /* within the target */
    const char *after;  /* only later names are listed; NULL: all */
    const char
        *selection; /* which copies to list, as read_page defines it; NULL: the current ones */
    /* Fills the empty @page. @token is NULL for the first one. */
    int (*read_page)(const struct sr_listing *listing, const char *token,
                     struct sr_listing_page *page, struct sr_err *err);
};

/* Checks that the bucket exists and can be listed, with a prefix that few objects have.
 * SR_NOT_FOUND. */
int sr_listing_probe(struct sr_listing listing, struct sr_err *err);
/* Calls @each for each entry. */
int sr_listing_run(const struct sr_listing *listing, sr_target_each_cb each, void *arg,
                   struct sr_err *err);
/* Calls @each for each current or noncurrent version. */
int sr_listing_run_versions(const struct sr_listing *listing, sr_target_version_cb each, void *arg,
                            struct sr_err *err);
/* Calls @each for each name that has a noncurrent version, but no current one. */
int sr_listing_run_hidden(const struct sr_listing *listing, sr_target_each_cb each, void *arg,
                          struct sr_err *err);

/* Deletes one copy. SR_NOT_FOUND: it is already gone. */
typedef int (*sr_listing_remove_cb)(struct sr_bucket *bucket, const struct sr_listing_entry *entry,
                                    struct sr_err *err);
/* Calls @remove_copy for each entry whose name is the whole prefix. SR_NOT_FOUND: there is none.
 * A missing bucket gives SR_REJECTED, because it does not prove that the object is gone. */
int sr_listing_remove(const struct sr_listing *listing, sr_listing_remove_cb remove_copy,
                      struct sr_err *err);

#endif
