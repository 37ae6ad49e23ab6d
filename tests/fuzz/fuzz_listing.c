/* SPDX-License-Identifier: Apache-2.0
 *
 * Fuzzes the parsers of listings from Azure Blob Storage and Cloud Storage. Both get each input.
 */
#include <string.h>

#include "base/check.h"
#include "storage/target/azure/azure.h"
#include "storage/target/gcs/gcs.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A listed name becomes part of addresses and messages, so it must be valid. */
static void check_page(const struct sr_listing_page *page)
{
    const struct sr_listing_entry *entries = (const void *)page->entries.data;
    for (size_t i = 0; i < page->entries.size / sizeof(*entries); i++) {
        const struct sr_target_object *object = &entries[i].object;
        sr_check(sr_target_name_is_valid(object->name));
        sr_check(object->expires_ms == 0 || object->copy == SR_TARGET_COPY_SOFT_DELETED);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct sr_bucket bucket = {.prefix = "db/"};
    const struct sr_bytes body = {data, size};
    const struct sr_listing listing = sr_gcs_listing(&bucket, "", NULL);
    SR_AUTO(sr_listing_page_close) struct sr_listing_page page = {0};
    json_auto_t *response = NULL;
    (void)sr_azure_parse_page(&bucket, body, UINT64_C(1800000000000), &page, NULL);
    if (sr_bucket_parse_json(body, &response, NULL) == SR_OK) {
        (void)sr_gcs_parse_page(&listing, response, &page, NULL);
    }
    check_page(&page);
    return 0;
}
