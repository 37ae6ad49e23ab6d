/* SPDX-License-Identifier: Apache-2.0
 *
 * Samples counters into a ring buffer, and reports the differences between consecutive samples.
 */
#include "node/admin/history.h"

#include "base/json/object.h"
#include "node/admin/metrics_page.h"

static void add_buckets(uint64_t sums[SR_HISTOGRAM_BUCKETS], const struct sr_histogram *histogram)
{
    for (size_t i = 0; i < SR_HISTOGRAM_BUCKETS; i++) {
        sums[i] += atomic_load_explicit(&histogram->buckets[i], memory_order_relaxed);
    }
}

void sr_admin_history_tick(struct sr_admin_history *history, const struct sr_admin_options *node,
                           uint64_t now_ms)
{
    static const enum sr_method_id writes[] = {SR_METHOD_KV_PUT, SR_METHOD_KV_DELETE_RANGE,
                                               SR_METHOD_KV_TXN};
    if (history->sample_count > 0 &&
        now_ms < history->ring[(history->sample_count - 1) % SR_ADMIN_SAMPLES].at_ms +
                     SR_ADMIN_SAMPLE_MS) {
        return;
    }
    struct sr_admin_sample sample = {.at_ms = now_ms,
                                     .puts = sr_counter_read(&sr_store_metrics(node->store)->puts)};
    add_buckets(sample.syncs, &sr_raftlog_metrics(node->log)->sync_duration);
    for (size_t i = 0; i < sizeof(writes) / sizeof(writes[0]); i++) {
        const struct sr_rpc_method_metrics *method = sr_admin_method(node, writes[i]);
        if (method != NULL) {
            add_buckets(sample.writes, &method->duration);
        }
    }
    history->ring[history->sample_count++ % SR_ADMIN_SAMPLES] = sample;
}

/* Returns the 99th percentile in microseconds, interpolated as in Prometheus, or null. */
static json_t *p99_json(const uint64_t *before, const uint64_t *after)
{
    double rank = 0;
    for (size_t i = 0; i < SR_HISTOGRAM_BUCKETS; i++) {
        rank += 0.99 * (double)(after[i] - before[i]);
    }
    for (size_t i = 0; i < SR_HISTOGRAM_BUCKETS; i++) {
        double count = (double)(after[i] - before[i]);
        if (count > 0 && rank <= count) {
            double low = i == 0 ? 0 : sr_histogram_bound_s(i - 1);
            double high = i == SR_HISTOGRAM_BUCKETS - 1 ? low : sr_histogram_bound_s(i);
            return json_integer((json_int_t)(1e6 * (low + (high - low) * rank / count)));
        }
        rank -= count;
    }
    return json_null();
}

void sr_admin_history_page(const struct sr_admin_history *history, uint64_t now_ms,
                           struct sr_buf *page)
{
    uint64_t oldest =
        history->sample_count > SR_ADMIN_SAMPLES ? history->sample_count - SR_ADMIN_SAMPLES : 0;
    json_t *list = json_array();
    for (uint64_t i = oldest + 1; i < history->sample_count; i++) {
        const struct sr_admin_sample *before = &history->ring[(i - 1) % SR_ADMIN_SAMPLES];
        const struct sr_admin_sample *after = &history->ring[i % SR_ADMIN_SAMPLES];
        json_t *json = json_object();
        sr_json_set_number(json, "age_ms", now_ms - after->at_ms);
        sr_json_set_number(json, "length_ms", after->at_ms - before->at_ms);
        sr_json_set_number(json, "puts", after->puts - before->puts);
        json_object_set_new(json, "write_p99_us", p99_json(before->writes, after->writes));
        json_object_set_new(json, "sync_p99_us", p99_json(before->syncs, after->syncs));
        json_array_append_new(list, json);
    }
    sr_json_dump(list, page);
}
