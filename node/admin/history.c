/* SPDX-License-Identifier: Apache-2.0
 *
 * Samples counters into a ring buffer, and reports the differences between consecutive samples.
 */
#include "node/admin/history.h"

#include "base/json.h"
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
    static const char *const writes[] = {"/etcdserverpb.KV/Put", "/etcdserverpb.KV/DeleteRange",
                                         "/etcdserverpb.KV/Txn"};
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

/* Writes the 99th percentile in microseconds, interpolated as in Prometheus, or null. */
static void put_p99(struct sr_json *json, const char *name, const uint64_t *before,
                    const uint64_t *after)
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
            sr_json_number(json, name, (uint64_t)(1e6 * (low + (high - low) * rank / count)));
            return;
        }
        rank -= count;
    }
    sr_json_null(json, name);
}

void sr_admin_history_page(const struct sr_admin_history *history, uint64_t now_ms,
                           struct sr_buf *page)
{
    struct sr_json json = {.out = page};
    uint64_t oldest =
        history->sample_count > SR_ADMIN_SAMPLES ? history->sample_count - SR_ADMIN_SAMPLES : 0;
    sr_json_begin(&json, NULL, '[');
    for (uint64_t i = oldest + 1; i < history->sample_count; i++) {
        const struct sr_admin_sample *before = &history->ring[(i - 1) % SR_ADMIN_SAMPLES];
        const struct sr_admin_sample *after = &history->ring[i % SR_ADMIN_SAMPLES];
        sr_json_begin(&json, NULL, '{');
        sr_json_number(&json, "age_ms", now_ms - after->at_ms);
        sr_json_number(&json, "length_ms", after->at_ms - before->at_ms);
        sr_json_number(&json, "puts", after->puts - before->puts);
        put_p99(&json, "write_p99_us", before->writes, after->writes);
        put_p99(&json, "sync_p99_us", before->syncs, after->syncs);
        sr_json_end(&json, '}');
    }
    sr_json_end(&json, ']');
}
