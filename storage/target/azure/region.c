/* SPDX-License-Identifier: Apache-2.0
 *
 * Verifies where a storage account keeps its data. Blob Storage itself does not report that, so the
 * source is Azure Resource Manager ("Storage Accounts - Get Properties"). A geo-redundant account
 * copies all data to a second region, which must be allowed as well.
 */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "storage/target/azure/azure.h"
#include "storage/target/bucket/json.h"

static int sign(struct sr_bucket_request *request)
{
    sr_bucket_add_bearer_token(request);
    return SR_OK;
}

static struct sr_retry_decision classify(struct sr_bucket_request *request)
{
    struct sr_retry_decision decision = sr_retry_response(request->exchange.response.status, "");
    /* SR_NOT_FOUND would mean that the container is missing. */
    if (decision.status == SR_NOT_FOUND || decision.status == SR_REJECTED) {
        decision.status = SR_REJECTED;
        decision.hint = "check resource_group, and the Reader role on the account";
    }
    return decision;
}

static const struct sr_bucket_protocol manager_protocol = {
    .cloud = SR_CLOUD_AZURE, .sign = sign, .classify = classify};

/* Each of Azure's clouds has its own Resource Manager. Any other server must be its own. */
static const char *manager_endpoint(const struct sr_bucket *bucket)
{
    static const struct {
        const char *domain;
        const char *manager;
    } clouds[] = {
        {".core.windows.net", "https://management.azure.com"},
        {".storage.azure.net", "https://management.azure.com"},
        {".core.usgovcloudapi.net", "https://management.usgovcloudapi.net"},
        {".core.chinacloudapi.cn", "https://management.chinacloudapi.cn"},
    };
    const char *host = sr_bucket_host(bucket);
    size_t host_size = strcspn(host, ":/");
    for (size_t i = 0; i < sizeof(clouds) / sizeof(clouds[0]); i++) {
        size_t size = strlen(clouds[i].domain);
        if (host_size > size && strncasecmp(host + host_size - size, clouds[i].domain, size) == 0) {
            return clouds[i].manager;
        }
    }
    return bucket->config.endpoint;
}

static bool is_resource_group(const char *text)
{
    static const char *const labels[] = {"/subscriptions/", "/resourceGroups/"};
    for (size_t i = 0; i < sizeof(labels) / sizeof(labels[0]); i++) {
        if (strncasecmp(text, labels[i], strlen(labels[i])) != 0) {
            return false;
        }
        text += strlen(labels[i]);
        size_t size = strcspn(text, "/");
        if (size == 0 || text[size - 1] == '.') {
            return false;
        }
        text += size;
    }
    return *text == 0;
}

int sr_azure_open_manager(struct sr_azure *azure, struct sr_err *err)
{
    struct sr_target_config config = azure->bucket.config;
    if (config.resource_group != NULL && !is_resource_group(config.resource_group)) {
        return sr_err_set(err, SR_INVALID,
                          "resource_group: must be /subscriptions/ID/resourceGroups/NAME");
    }
    if (config.allowed_regions_count == 0) {
        return SR_OK;
    }
    if (config.resource_group == NULL) {
        return sr_err_set(err, SR_INVALID,
                          "resource_group: required with allowed_regions, because only Azure "
                          "Resource Manager reports the account's region");
    }
    config.endpoint = manager_endpoint(&azure->bucket);
    SR_TRY(sr_bucket_init(&azure->manager, &manager_protocol, &config, err));
    azure->manager.source.account = azure->account;
    azure->manager.source.container = azure->bucket.name;
    /* The token is for the server that receives it, so another server cannot use it with Azure. */
    azure->manager.source.resource = azure->manager.origin;
    return SR_OK;
}

static char *account_address(const struct sr_azure *azure)
{
    struct sr_buf out = {0};
    sr_buf_append_text(&out, azure->manager.origin);
    sr_url_encode(&out, azure->bucket.config.resource_group, true);
    sr_buf_append_text(&out, "/providers/Microsoft.Storage/storageAccounts/");
    sr_buf_append_text(&out, azure->account);
    sr_buf_append_text(&out, "?api-version=2023-05-01");
    sr_buf_append_u8(&out, 0);
    return (char *)out.data;
}

static int compare_regions(const struct sr_target_config *config, const json_t *account,
                           struct sr_err *err)
{
    const char *secondary =
        sr_bucket_json_text(json_object_get(account, "properties"), "secondaryLocation");
    char region[64];
    sr_bucket_copy_word(region, sizeof(region), sr_bucket_json_text(account, "location"));
    if (strcasecmp(region, config->region) != 0) {
        return sr_err_set(err, SR_REJECTED, "the account is in region %s, and not in %s",
                          *region != 0 ? region : "(unknown)", config->region);
    }
    bool is_allowed = *secondary == 0;
    for (size_t i = 0; i < config->allowed_regions_count; i++) {
        is_allowed |= strcasecmp(secondary, config->allowed_regions[i]) == 0;
    }
    sr_bucket_copy_word(region, sizeof(region), secondary);
    return is_allowed ? SR_OK
                      : sr_err_set(err, SR_REJECTED,
                                   "residency: the account replicates to region %s, which is not "
                                   "in allowed_regions",
                                   region);
}

int sr_azure_check_region(struct sr_azure *azure, struct sr_err *err)
{
    json_auto_t *account = NULL;
    int status = sr_bucket_get_json(&azure->manager, account_address(azure), &account, err);
    if (azure->is_region_confirmed && sr_target_is_outage(status) && status != SR_CLOSED) {
        return SR_OK; /* an outage of Resource Manager does not move the account */
    }
    azure->is_region_confirmed = false;
    SR_TRY_PREFIX(status, err, "residency: Resource Manager");
    SR_TRY(compare_regions(&azure->bucket.config, account, err));
    azure->is_region_confirmed = true;
    return SR_OK;
}
