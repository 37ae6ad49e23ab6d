/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens and probes a target in Azure Blob Storage.
 *
 * A signature for one container may not read that container's properties. So the probe requires
 * only a listing, and uses the properties where it can get them. Each upload verifies its own lock
 * anyway.
 */
#include "storage/target/azure/azure.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/alloc.h"
#include "storage/target/bucket/parts.h"

/* ---- Probe ---- */

#define PROPERTY_CHARS 16

/* Writes the @header of the response to @query to @out, or "". Only an outage is an error. */
static int get_property(struct sr_bucket *bucket, const char *query, const char *header,
                        char out[PROPERTY_CHARS], struct sr_err *err)
{
    SR_AUTO(sr_bucket_request_close)
    struct sr_bucket_request request = {.method = SR_HTTP_GET,
                                        .address = sr_bucket_address(bucket, NULL, query)};
    int status = sr_bucket_request_run(bucket, &request, err);
    (void)snprintf(out, PROPERTY_CHARS, "%s", sr_bucket_response_header(&request, header));
    return sr_target_is_outage(status) ? status : SR_OK;
}

static int azure_probe(struct sr_target *target, struct sr_err *err)
{
    struct sr_bucket *bucket = sr_bucket_of(target);
    char is_hierarchical[PROPERTY_CHARS];
    SR_TRY(sr_listing_probe(sr_azure_listing(bucket, "", NULL), err));
    SR_TRY(get_property(bucket, "comp=properties&restype=account", "x-ms-is-hns-enabled",
                        is_hierarchical, err));
    /* The roles for data do not allow that request. The first listing with a blob then shows it. */
    sr_azure_of(bucket)->is_hierarchical |= strcasecmp(is_hierarchical, "true") == 0;
    SR_TRY(sr_azure_check_namespace(sr_azure_of(bucket), err));
    return bucket->config.allowed_regions_count > 0
               ? sr_azure_check_region(sr_azure_of(bucket), err)
               : SR_OK;
}

static int azure_probe_locks(struct sr_target *target, bool *ret_is_known, struct sr_err *err)
{
    char has_locks[PROPERTY_CHARS];
    SR_TRY(get_property(sr_bucket_of(target), "restype=container",
                        "x-ms-immutable-storage-with-versioning-enabled", has_locks, err));
    *ret_is_known = strcasecmp(has_locks, "true") == 0;
    return strcasecmp(has_locks, "false") != 0
               ? SR_OK
               : sr_err_set(err, SR_REJECTED,
                            "object lock is configured, but the container lacks version-level "
                            "immutability support");
}

/* ---- Open ---- */

static void azure_close(struct sr_target *target)
{
    sr_bucket_close(&sr_azure_of(sr_bucket_of(target))->manager);
    sr_bucket_free(target);
}

static void azure_wake(struct sr_target *target)
{
    struct sr_bucket *manager = &sr_azure_of(sr_bucket_of(target))->manager;
    sr_bucket_wake(target);
    if (manager->http != NULL) {
        atomic_store(&manager->base.canceled, true);
        sr_bucket_wake(&manager->base);
    }
}

static const struct sr_target_operations azure_operations = {
    .close = azure_close,
    .wake = azure_wake,
    .probe = azure_probe,
    .probe_locks = azure_probe_locks,
    .put_begin = sr_azure_put_begin,
    .put_write = sr_parts_write,
    .put_finish = sr_azure_put_finish,
    .put_abort = sr_azure_put_abort,
    .get = sr_azure_get,
    .head = sr_azure_head,
    .list = sr_azure_list,
    .remove = sr_azure_remove,
    .remove_unchecked = sr_azure_remove_unchecked,
    .list_versions = sr_azure_list_versions,
    .list_hidden = sr_azure_list_hidden,
    .list_from = sr_azure_list_from,
    .set_lock = sr_azure_set_lock,
};

static int parse_url(struct sr_azure *azure, const char *url, struct sr_err *err)
{
    const char *account = url + strlen("azure://");
    size_t size = strspn(account, SR_BUCKET_LOWER_AND_DIGITS);
    if (size < 3 || size >= sizeof(azure->account) || account[size] != '/') {
        return sr_err_set(
            err, SR_INVALID,
            "must be azure://ACCOUNT/CONTAINER/PREFIX, where ACCOUNT has 3 to 24 of a-z and 0-9");
    }
    memcpy(azure->account, account, size);
    SR_TRY(sr_bucket_set_path(&azure->bucket, account + size + 1, err));
    if (!sr_bucket_consists_of(azure->bucket.name, SR_BUCKET_LOWER_AND_DIGITS "-", 3, 63)) {
        return sr_err_set(err, SR_INVALID, "a container's name has 3 to 63 of a-z, 0-9, and \"-\"");
    }
    return SR_OK;
}

/* Azure has the account in the host name, and emulators have it in the path. An endpoint without
 * the account also serves a subject_keys_url in another account. */
static int add_account_to_origin(struct sr_azure *azure, struct sr_err *err)
{
    struct sr_bucket *bucket = &azure->bucket;
    const char *host = sr_bucket_host(bucket);
    size_t size = strlen(azure->account);
    if (strncmp(host, "blob.", strlen("blob.")) == 0) {
        sr_bucket_prepend_host(bucket, azure->account);
    } else if (strstr(host, ".blob.") == NULL) {
        size_t used = strlen(bucket->origin);
        bucket->origin[used] = '/';
        memcpy(bucket->origin + used + 1, azure->account, size + 1);
    } else if (strcspn(host, ".-") != size || strncmp(host, azure->account, size) != 0) {
        /* The hyphen is for ACCOUNT-secondary, the read-only replica. */
        return sr_err_set(err, SR_INVALID,
                          "endpoint: names another account; omit the account, as in "
                          "https://blob.core.windows.net");
    }
    return SR_OK;
}

static int configure(struct sr_target_config config, struct sr_azure *azure, struct sr_err *err)
{
    const char *tier = config.storage_class;
    /* A blob in the archive tier cannot be read, so no backup could be verified. */
    if (tier != NULL && strcmp(tier, "Hot") != 0 && strcmp(tier, "Cool") != 0 &&
        strcmp(tier, "Cold") != 0) {
        return sr_err_set(err, SR_INVALID, "storage_class: must be Hot, Cool, or Cold");
    }
    config.endpoint = config.endpoint != NULL ? config.endpoint : "https://blob.core.windows.net";
    SR_TRY(sr_bucket_init(&azure->bucket, &sr_azure_protocol, &config, err));
    SR_TRY(parse_url(azure, config.url, err));
    SR_TRY(add_account_to_origin(azure, err));
    azure->bucket.source.account = azure->account;
    azure->bucket.source.container = azure->bucket.name;
    return sr_azure_open_manager(azure, err);
}

int sr_target_open_azure(const struct sr_target_config *config, struct sr_target **ret,
                         struct sr_err *err)
{
    struct sr_azure *azure = sr_zalloc(sizeof(*azure));
    azure->bucket.base.operations = &azure_operations;
    int status = configure(*config, azure, err);
    if (status != SR_OK) {
        azure_close(&azure->bucket.base);
        return status;
    }
    *ret = &azure->bucket.base;
    return SR_OK;
}
