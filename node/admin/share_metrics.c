/* SPDX-License-Identifier: Apache-2.0
 *
 * Exports the shares of identities. There can be thousands, so only those that are near a limit or
 * have reached one get a series.
 */
#include "base/clock.h"
#include "node/admin/exposition.h"
#include "node/admin/metrics_page.h"
#include "storage/mvcc/shares/shares.h"
#include "storage/state/policy/policy_state.h"

#define RATIO_MIN 0.1

typedef double share_value(const struct sr_share *share, enum sr_resource resource);

static double used_ratio(const struct sr_share *share, enum sr_resource resource)
{
    int64_t limit = share->quotas[resource].limit;
    double ratio = limit > 0 ? (double)share->quotas[resource].used / (double)limit : 1;
    return resource < SR_SPACE_RESOURCES && ratio >= RATIO_MIN ? ratio : 0;
}

static double limited_count(const struct sr_share *share, enum sr_resource resource)
{
    return (double)sr_counter_read(&share->limited[resource]);
}

static void put_series(const struct sr_shares *shares, const char *name, share_value *value_of,
                       struct sr_buf *page)
{
    for (size_t i = 0; i < shares->count; i++) {
        for (enum sr_resource resource = 0; resource < SR_RESOURCES; resource++) {
            double value = value_of(shares->list[i], resource);
            if (value > 0) {
                SR_AUTO(sr_buf_close) struct sr_buf labels = {0};
                sr_labels_add(&labels, "identity", shares->list[i]->name);
                sr_labels_add(&labels, "resource", sr_resource_name(resource));
                sr_exposition_real(page, name, (const char *)labels.data, value);
            }
        }
    }
}

/* These resources have no gauges of their own, and old use counts for no identity. */
static void put_capacities(struct sr_store *store, struct sr_buf *page)
{
    struct sr_space space = sr_store_space(store);
    sr_exposition_header(page, "capacity_used_ratio",
                         "How much of this node's capacity for a resource is in use.",
                         SR_FAMILY_GAUGE);
    for (enum sr_resource resource = SR_RESOURCE_SUBJECTS; resource <= SR_RESOURCE_HIDDEN;
         resource++) {
        SR_AUTO(sr_buf_close) struct sr_buf labels = {0};
        sr_labels_add(&labels, "resource", sr_resource_name(resource));
        sr_exposition_real(page, "capacity_used_ratio", (const char *)labels.data,
                           (double)space.totals[resource] / (double)space.capacities[resource]);
    }
}

static void put_subjects_read(struct sr_store *store, struct sr_buf *page)
{
    const struct sr_shares *shares = sr_store_shares(store);
    SR_AUTO(sr_policy_cache_close) struct sr_policy_cache cache = {0};
    sr_policy_cache_refresh(&cache, store);
    uint64_t limit = cache.policy.audit.max_subjects_per_hour;
    sr_exposition_header(page, "subjects_read_ratio",
                         "The subjects that an identity has read in an hour, divided by "
                         "audit.max_subjects_per_hour, if at least 0.1.",
                         SR_FAMILY_GAUGE);
    for (size_t i = 0; limit > 0 && i < shares->count; i++) {
        struct sr_share *share = shares->list[i];
        double ratio =
            (double)sr_read_volume_count(&share->subjects_read, sr_clock_boot_ms()) / (double)limit;
        if (ratio >= RATIO_MIN) {
            SR_AUTO(sr_buf_close) struct sr_buf labels = {0};
            sr_labels_add(&labels, "identity", share->name);
            sr_exposition_real(page, "subjects_read_ratio", (const char *)labels.data, ratio);
        }
    }
}

void sr_share_metrics(const struct sr_admin_options *node, struct sr_buf *page)
{
    const struct sr_shares *shares = sr_store_shares(node->store);
    put_capacities(node->store, page);
    put_subjects_read(node->store, page);
    sr_exposition_header(page, "share_used_ratio",
                         "How much of its share of a resource an identity uses, if at least 0.1.",
                         SR_FAMILY_GAUGE);
    put_series(shares, "share_used_ratio", used_ratio, page);
    sr_exposition_header(
        page, "share_limited_total",
        "Delays and rejections because an identity exceeded its share of a resource.",
        SR_FAMILY_COUNTER);
    put_series(shares, "share_limited_total", limited_count, page);
}
