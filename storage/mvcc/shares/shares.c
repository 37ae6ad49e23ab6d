/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the accounts of identities. They are never removed, so a lookup needs no lock.
 */
#include "storage/mvcc/shares/shares.h"

#include <string.h>

#include "base/alloc.h"
#include "base/siphash.h"

/* Removing a lease costs about as much as deleting this many keys. */
#define LEASE_KEYS 4

const char *sr_resource_name(enum sr_resource resource)
{
    static const char *const names[SR_RESOURCES] = {
        [SR_RESOURCE_DATABASE] = "database_bytes", [SR_RESOURCE_AUDIT] = "audit_bytes",
        [SR_RESOURCE_SUBJECTS] = "subjects",       [SR_RESOURCE_REQUEST_IDS] = "request_ids",
        [SR_RESOURCE_LEASES] = "leases",           [SR_RESOURCE_HIDDEN] = "hidden_subjects",
        [SR_RESOURCE_WATCHERS] = "watchers",       [SR_RESOURCE_WATCHED_KEYS] = "watched_key_bytes",
        [SR_RESOURCE_CONNECTIONS] = "connections", [SR_RESOURCE_OPEN_CALLS] = "open_calls",
        [SR_RESOURCE_REQUESTS] = "request_bytes",  [SR_RESOURCE_RESPONSES] = "response_bytes",
        [SR_RESOURCE_APPLY_TIME] = "apply_time",   [SR_RESOURCE_LOOP_TIME] = "client_loop_time",
        [SR_RESOURCE_CALLS] = "concurrent_calls",  [SR_RESOURCE_WRITES] = "concurrent_writes",
    };
    return names[resource];
}

/* Returns the account of @name, or NULL and its free slot. Clients cannot choose their names, so
 * the hash needs no secret. */
static struct sr_share *find(const struct sr_shares *shares, const char *name, size_t *ret_slot)
{
    static const uint8_t key[SR_SIPHASH_KEY_BYTES];
    for (uint64_t at = sr_siphash(key, sr_bytes_of(name));; at++) {
        *ret_slot = at % ((size_t)2 * SR_SHARES_MAX);
        unsigned number = shares->slots[*ret_slot];
        if (number == 0 || strcmp(shares->list[number - 1]->name, name) == 0) {
            return number == 0 ? NULL : shares->list[number - 1];
        }
    }
}

static struct sr_share *new_share(struct sr_shares *shares, const char *name)
{
    size_t size = strlen(name) + 1;
    struct sr_share *share = sr_zalloc(sizeof(*share) + size);
    memcpy(share->name, name, size);
    share->shares = shares;
    sr_list_init(&share->turns);
    sr_read_volume_init(&share->subjects_read);
    for (size_t i = 0; i < SR_RESOURCES; i++) {
        share->quotas[i].limit = INT64_MAX;
    }
    share->quotas[SR_RESOURCE_CALLS].limit = SR_SHARE_CALLS_MAX;
    share->quotas[SR_RESOURCE_WRITES].limit = SR_SHARE_WRITE_WEIGHT_MAX;
    return share;
}

struct sr_share *sr_shares_get(struct sr_shares *shares, const char *name)
{
    size_t slot = 0;
    struct sr_share *share = find(shares, name, &slot);
    if (share != NULL) {
        return share;
    }
    pthread_mutex_lock(&shares->mutex);
    name = shares->count < SR_SHARES_MAX - 1 ? name : "*";
    share = find(shares, name, &slot);
    if (share == NULL) {
        share = new_share(shares, name);
        shares->list[shares->count] = share;
        shares->slots[slot] = (uint16_t)++shares->count;
    }
    pthread_mutex_unlock(&shares->mutex);
    return share;
}

struct sr_shares *sr_shares_new(void)
{
    struct sr_shares *shares = sr_zalloc(sizeof(*shares));
    pthread_mutex_init(&shares->mutex, NULL);
    (void)sr_shares_get(shares, "");
    return shares;
}

void sr_shares_free(struct sr_shares *shares)
{
    if (shares == NULL) {
        return;
    }
    for (size_t i = 0; i < shares->count; i++) {
        sr_read_volume_close(&shares->list[i]->subjects_read);
        sr_free(shares->list[i]);
    }
    pthread_mutex_destroy(&shares->mutex);
    sr_free(shares);
}

void sr_share_charge(struct sr_share *share, enum sr_resource resource, int64_t amount)
{
    if (amount == 0) {
        return;
    }
    share->quotas[resource].used += amount;
    if (resource == SR_RESOURCE_APPLY_TIME || resource == SR_RESOURCE_LOOP_TIME) {
        share->time_ns[resource - SR_RESOURCE_APPLY_TIME] += amount;
    }
}

void sr_share_credit_call(struct sr_share *share, enum sr_resource resource)
{
    share->quotas[resource].used -= SR_SHARE_FREE_CALL_NS;
}

bool sr_share_is_limited(const struct sr_share *share)
{
    enum sr_identity_kind kind = share->kind;
    return share->shares->percent > 0 && kind != SR_IDENTITY_ADMINISTRATOR && share->name[0] != 0 &&
           (kind == SR_IDENTITY_WITHOUT_ROLE || share->has_active_neighbor ||
            share->shares->applications > (kind == SR_IDENTITY_APPLICATION ? 1u : 0u));
}

bool sr_share_exceeds(const struct sr_share *share, enum sr_resource resource)
{
    return sr_quota_is_exceeded(&share->quotas[resource]);
}

void sr_share_report(struct sr_share *share, enum sr_resource resource)
{
    unsigned suppressed = 0;
    sr_count(&share->limited[resource], 1);
    if (sr_log_rate_allows(&share->reports[resource], &suppressed)) {
        /* It is routine for a burst of calls to wait. */
        sr_log(resource >= SR_RESOURCE_CALLS ? SR_LOG_INFO : SR_LOG_WARN, "shares",
               "identity exceeds its share", "identity=\"%s\" resource=%s suppressed=%u",
               share->name, sr_resource_name(resource), suppressed);
    }
}

bool sr_share_admit_expiry(struct sr_share *share, uint32_t keys)
{
    if (!sr_share_is_limited(share)) {
        return true;
    }
    if (share->expiring_keys >= SR_SHARE_EXPIRING_KEYS_MAX) {
        sr_share_report(share, SR_RESOURCE_APPLY_TIME);
        return false;
    }
    share->expiries++;
    share->expiring_keys += LEASE_KEYS + (int64_t)keys;
    return true;
}
