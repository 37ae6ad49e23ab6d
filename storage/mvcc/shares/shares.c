/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the accounts of identities. They are never removed, so a lookup needs no lock.
 *
 * An identity is a user or a certificate's name. Its account has what it uses of each shared
 * resource on this node, so that one application can be limited before it affects the others.
 * Any thread charges the atomic counters, and a periodic refresh (share_limits.c) sets the
 * limits.
 */
#include "storage/mvcc/shares/shares.h"

#include <string.h>

#include "base/alloc.h"
#include "base/siphash.h"
#include "proto/identity.h"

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

/* Returns the account of @name, or NULL and its free slot. Clients cannot freely choose their
 * names, so the hash needs no secret. The table is at most half full, so the search always ends. */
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
    /* The limits on space and time depend on the other accounts, and are set later
     * (share_limits.c). */
    for (size_t i = 0; i < SR_RESOURCES; i++) {
        share->quotas[i].limit = INT64_MAX;
    }
    /* A refresh scales the previous limit on calls, so that must start finite. The limit on writes
     * never changes: it bounds those in progress to about a second of apply time. */
    share->quotas[SR_RESOURCE_CALLS].limit = SR_SHARE_CALLS_MAX;
    share->quotas[SR_RESOURCE_WRITES].limit = SR_SHARE_WRITE_WEIGHT_MAX;
    return share;
}

/* A provider can have any number of accounts, which must leave space for the cluster's users. */
static const char *name_of_new_share(const struct sr_shares *shares, const char *name)
{
    if (shares->count >= SR_SHARES_MAX - 1) {
        return "*";
    }
    return shares->count >= SR_SHARES_MAX / 2 && sr_token_identity_parse(name, NULL)
               ? SR_TOKEN_IDENTITY_PREFIX "*"
               : name;
}

struct sr_share *sr_shares_get(struct sr_shares *shares, const char *name)
{
    size_t slot = 0;
    struct sr_share *share = find(shares, name, &slot);
    if (share != NULL) {
        return share;
    }
    pthread_mutex_lock(&shares->mutex);
    /* The last account is shared by all further identities, which bounds the memory. The search
     * is repeated because another thread may have added the name, or taken the slot. */
    name = name_of_new_share(shares, name);
    share = find(shares, name, &slot);
    if (share == NULL) {
        share = new_share(shares, name);
        /* The pointer is stored before the atomic count and slot, through which readers reach
         * it. */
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
    /* Account 0 is for unidentified callers. Loops over the limited accounts start at 1. */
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
    /* The time since the last refresh is also kept, because the other identities may use as
     * much. */
    if (resource == SR_RESOURCE_APPLY_TIME || resource == SR_RESOURCE_LOOP_TIME) {
        share->time_ns[resource - SR_RESOURCE_APPLY_TIME] += amount;
    }
}

/* This keeps small calls from using up a share. It leaves time_ns unchanged, so they still earn
 * time for the other identities. */
void sr_share_credit_call(struct sr_share *share, enum sr_resource resource)
{
    share->quotas[resource].used -= SR_SHARE_FREE_CALL_NS;
}

/* The only application of a cluster may use the entire capacity. Shares apply when another identity
 * is active, or another user has permissions for keys; `applications` includes this one if it is
 * such a user. A user without a role has no reason to use much, and is limited even when alone.
 * Setting client.share_percent to 0 turns shares off. The account without a name combines all
 * unidentified callers, and refreshes compute no limits for it. */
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
    /* Expiring a lease takes apply time without any call that could be delayed. The test
     * precedes the addition, so that a lease with more keys than the limit can still expire. */
    if (share->expiring_keys >= SR_SHARE_EXPIRING_KEYS_MAX) {
        sr_share_report(share, SR_RESOURCE_APPLY_TIME);
        return false;
    }
    share->expiries++;
    share->expiring_keys += LEASE_KEYS + (int64_t)keys;
    return true;
}

static double total_time_ns(const struct sr_share_load *load)
{
    return load->time_ns[0] + load->time_ns[1];
}

size_t sr_shares_busiest(struct sr_shares *shares, struct sr_busy_share *out, size_t max)
{
    const double idle_ns = 1000; /* in a second */
    size_t count = 0;
    pthread_mutex_lock(&shares->mutex);
    for (size_t i = 0; i < shares->count; i++) {
        const struct sr_share *share = shares->list[i];
        double time_ns = total_time_ns(&share->load);
        size_t at = count;
        while (at > 0 && total_time_ns(&out[at - 1].load) < time_ns) {
            at--;
        }
        if (time_ns >= idle_ns && at < max) {
            count += count < max;
            memmove(&out[at + 1], &out[at], (count - 1 - at) * sizeof(*out));
            out[at] = (struct sr_busy_share){.share = share, .load = share->load};
        }
    }
    pthread_mutex_unlock(&shares->mutex);
    return count;
}
