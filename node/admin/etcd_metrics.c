/* SPDX-License-Identifier: Apache-2.0
 *
 * Exports metrics under etcd's names, for existing dashboards and alerts. Metrics of etcd that have
 * no equivalent are omitted.
 */
#include "node/admin/metrics_page.h"

#include "node/admin/exposition.h"

#define COUNT(table) (sizeof(table) / sizeof((table)[0]))
#define STORE(kind, member, name, help)                                                            \
    SR_FAMILY(kind, struct sr_store_metrics, member, "etcd_" name, help)
#define CONSENSUS(kind, member, name, help)                                                        \
    SR_FAMILY(kind, struct sr_consensus_metrics, member, "etcd_" name, help)

static const struct sr_family store_families[] = {
    STORE(COUNTER, puts, "mvcc_put_total", "Keys put."),
    STORE(COUNTER, deletes, "mvcc_delete_total", "Keys deleted."),
    STORE(COUNTER, txns, "mvcc_txn_total", "Transactions applied."),
    STORE(COUNTER, leases_expired, "debugging_server_lease_expired_total", "Leases expired."),
    STORE(GAUGE, database_bytes, "mvcc_db_total_size_in_bytes", "Size of the database file."),
    STORE(GAUGE, in_use_bytes, "mvcc_db_total_size_in_use_in_bytes",
          "Size of the database file, excluding free pages."),
    STORE(HISTOGRAM, commit_duration, "disk_backend_commit_duration_seconds",
          "Duration of a database commit, including fsync."),
};

static const struct sr_family consensus_families[] = {
    CONSENSUS(COUNTER, leader_changes, "server_leader_changes_seen_total", "Leader changes seen."),
    CONSENSUS(COUNTER, proposals_committed, "server_proposals_committed_total",
              "Proposals committed."),
    CONSENSUS(GAUGE, proposals_waiting, "server_proposals_pending",
              "Proposals waiting to be committed."),
    CONSENSUS(COUNTER, proposals_failed, "server_proposals_failed_total",
              "Proposals rejected or lost in a leader change."),
    CONSENSUS(COUNTER, read_rounds_failed, "server_read_indexes_failed_total",
              "Read index rounds that failed to confirm leadership."),
};

static const struct sr_family log_families[] = {
    SR_FAMILY(HISTOGRAM, struct sr_raftlog_metrics, sync_duration,
              "etcd_disk_wal_fsync_duration_seconds",
              "Duration of a Raft log write, including fsync."),
};

static const struct sr_family watch_families[] = {
    SR_FAMILY(GAUGE, struct sr_watch_metrics, streams, "etcd_debugging_mvcc_watch_stream_total",
              "Open watch streams."),
    SR_FAMILY(GAUGE, struct sr_watch_metrics, watchers, "etcd_debugging_mvcc_watcher_total",
              "Watchers on all streams."),
    SR_FAMILY(GAUGE, struct sr_watch_metrics, slow, "etcd_debugging_mvcc_slow_watcher_total",
              "Watchers that are lagging."),
};

static const struct sr_family client_families[] = {
    SR_FAMILY(COUNTER, struct sr_rpc_metrics, received_bytes,
              "etcd_network_client_grpc_received_bytes_total", "Bytes received from clients."),
    SR_FAMILY(COUNTER, struct sr_rpc_metrics, sent_bytes,
              "etcd_network_client_grpc_sent_bytes_total", "Bytes sent to clients."),
};

static void put_families(struct sr_buf *page, const struct sr_family *families, size_t count,
                         const void *object)
{
    struct sr_series series = {.object = object, .labels = ""};
    sr_exposition_families(page, families, count, &series, 1);
}

/* Unary calls count when they complete. etcd's clients state their version, which is not kept. */
static void put_client_requests(const struct sr_rpc_metrics *metrics, struct sr_buf *page)
{
    static const char name[] = "etcd_server_client_requests_total";
    uint64_t unary = 0;
    uint64_t streams = 0;
    for (size_t i = 0; i < SR_RPC_METHODS_MAX; i++) {
        const struct sr_rpc_method_metrics *method = &metrics->methods[i];
        uint64_t started = sr_counter_read(&method->streams_started);
        streams += started;
        for (size_t code = 0; started == 0 && code < SR_RPC_CODES; code++) {
            unary += sr_counter_read(&method->by_code[code]);
        }
    }
    sr_exposition_header(page, name, "Client calls, by type.", SR_FAMILY_COUNTER);
    sr_exposition_integer(page, name, "client_api_version=\"unknown\",type=\"unary\"",
                          (long long)unary);
    sr_exposition_integer(page, name, "client_api_version=\"unknown\",type=\"stream\"",
                          (long long)streams);
}

static void put_range_duration(const struct sr_admin_options *node, struct sr_buf *page)
{
    static const struct sr_rpc_method_metrics unused;
    static const struct sr_family family = {.name = "etcd_server_range_duration_seconds",
                                            .help = "Duration of a Range call.",
                                            .kind = SR_FAMILY_HISTOGRAM};
    const struct sr_rpc_method_metrics *range = sr_admin_method(node, SR_METHOD_KV_RANGE);
    range = range != NULL ? range : &unused;
    const struct sr_series series[] = {{&range->duration_by_success[0], "success=\"false\""},
                                       {&range->duration_by_success[1], "success=\"true\""}};
    sr_exposition_families(page, &family, 1, series, COUNT(series));
}

void sr_etcd_metrics(const struct sr_admin_options *node, struct sr_buf *page)
{
    struct sr_consensus_info info;
    sr_consensus_info(node->consensus, &info);
    const struct {
        const char *name;
        const char *help;
        int64_t value;
    } gauges[] = {
        {"etcd_server_has_leader", "Whether this node has a leader.", info.leader != 0},
        {"etcd_server_is_leader", "Whether this node is the leader.", info.is_leader},
        {"etcd_server_quota_backend_bytes", "Size in use above which puts are rejected.",
         sr_gauge_read(&sr_store_metrics(node->store)->hard_limit_bytes)},
        {"etcd_debugging_mvcc_current_revision", "Current revision.",
         sr_store_revision(node->store)},
        {"etcd_debugging_mvcc_compact_revision", "Revision of the last compaction; -1 if none.",
         sr_store_compact_revision(node->store)},
    };
    for (size_t i = 0; i < COUNT(gauges); i++) {
        sr_exposition_single(page, gauges[i].name, gauges[i].help, SR_FAMILY_GAUGE,
                             gauges[i].value);
    }
    put_families(page, consensus_families, COUNT(consensus_families),
                 sr_consensus_metrics(node->consensus));
    put_families(page, store_families, COUNT(store_families), sr_store_metrics(node->store));
    put_families(page, log_families, COUNT(log_families), sr_raftlog_metrics(node->log));
    put_families(page, watch_families, COUNT(watch_families), node->watches);
    put_families(page, client_families, COUNT(client_families), sr_rpc_metrics(node->rpc));
    put_client_requests(sr_rpc_metrics(node->rpc), page);
    put_range_duration(node, page);
}
