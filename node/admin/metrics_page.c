/* SPDX-License-Identifier: Apache-2.0
 *
 * Assembles /metrics. Each module keeps its metrics in a struct; the tables here name the fields.
 */
#include "node/admin/metrics_page.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "node/admin/exposition.h"
#include "node/admin/findings.h"
#include "proto/limits.h"
#include "proto/pending_action.h"
#include "storage/state/policy/identities.h"
#include "storage/state/policy/issuer_keys.h"
#include "storage/state/policy/policy_state.h"

#define COUNT(table) (sizeof(table) / sizeof((table)[0]))

static void put_one(struct sr_buf *page, const struct sr_family *families, size_t count,
                    const void *object)
{
    struct sr_series series = {.object = object, .labels = ""};
    sr_exposition_families(page, families, count, &series, 1);
}

/* ---- The node ---- */

static void put_node(const struct sr_admin_options *node, struct sr_buf *page)
{
    struct sr_buf labels = {0};
    char cluster_id[17];
    snprintf(cluster_id, sizeof(cluster_id), "%016" PRIx64, node->cluster_id);
    sr_labels_add(&labels, "version", STRONGROOM_VERSION);
    sr_labels_add(&labels, "cluster", node->cluster_name);
    sr_labels_add(&labels, "cluster_id", cluster_id);
    sr_labels_add(&labels, "member", node->node_name);
    sr_labels_add(&labels, "zone", sr_admin_zone(node));
    sr_exposition_header(page, "node_info", "Always 1; the labels identify this node.",
                         SR_FAMILY_GAUGE);
    sr_exposition_integer(page, "node_info", (const char *)labels.data, 1);
    sr_buf_close(&labels);
    sr_exposition_single(page, "sealed", "1 while this node is sealed.", SR_FAMILY_GAUGE,
                         node->is_sealed && !*node->unsealing);
    sr_exposition_single(page, "bootstrap_pending",
                         "1 while this node has an empty data directory and is in no cluster.",
                         SR_FAMILY_GAUGE, node->explain_bootstrap != NULL);
    sr_exposition_single(page, "reload_rejected", "1 if the last reload was rejected.",
                         SR_FAMILY_GAUGE, node->reloads != NULL && node->reloads->is_rejected);
    sr_exposition_single(page, "reload_needs_restart",
                         "Reloaded settings that take effect only after a restart.",
                         SR_FAMILY_GAUGE, node->reloads == NULL ? 0 : node->reloads->need_restart);
    sr_exposition_single(page, "restart_check_failed",
                         "1 while a file or key that the next start needs is unavailable.",
                         SR_FAMILY_GAUGE,
                         node->is_restart_check_failing != NULL && *node->is_restart_check_failing);
    struct sr_time_range now = sr_checked_clock(sr_clock_wall_ms());
    sr_exposition_single(page, "clock_jumped",
                         "1 while the wall clock disagrees with elapsed time by over an hour.",
                         SR_FAMILY_GAUGE, now.earliest_ms != now.latest_ms);
    sr_exposition_single(page, "log_lines_dropped_total",
                         "Log lines dropped because standard error was not read in time.",
                         SR_FAMILY_COUNTER, (long long)sr_log_dropped());
}

static void put_validity(struct sr_buf *page, const char *name,
                         const struct sr_certificate_expiry *expiries, size_t count,
                         bool is_lifetime)
{
    sr_exposition_header(page, name,
                         is_lifetime ? "Validity period of a certificate or revocation list."
                                     : "Expiration time of a certificate or revocation list.",
                         SR_FAMILY_GAUGE);
    for (size_t i = 0; i < count; i++) {
        SR_AUTO(sr_buf_close) struct sr_buf labels = {0};
        sr_labels_add(&labels, "port", expiries[i].port);
        sr_labels_add(&labels, "certificate", expiries[i].kind);
        sr_exposition_integer(page, name, (const char *)labels.data,
                              is_lifetime ? expiries[i].lifetime_s : expiries[i].expires_s);
    }
}

static void put_certificates(const struct sr_admin_options *node, struct sr_buf *page)
{
    struct sr_certificate_expiry expiries[SR_CERTIFICATE_EXPIRIES_MAX];
    size_t count =
        node->certificates == NULL ? 0 : sr_certificates_expiries(node->certificates, expiries);
    if (count > 0) {
        sr_exposition_single(page, "certificate_check_failed",
                             "1 while new TLS files are rejected, or those in use fail a check.",
                             SR_FAMILY_GAUGE, sr_certificates_are_failing(node->certificates));
        put_validity(page, "certificate_expiration_timestamp_seconds", expiries, count, false);
        put_validity(page, "certificate_lifetime_seconds", expiries, count, true);
    }
}

/* ---- Consensus ---- */

#define CONSENSUS(kind, member, name, help)                                                        \
    SR_FAMILY(kind, struct sr_consensus_metrics, member, name, help)

static const struct sr_family consensus_families[] = {
    CONSENSUS(COUNTER, leader_changes, "leader_changes_total", "Leader changes seen."),
    CONSENSUS(COUNTER, followers_beyond_log, "followers_beyond_log_total",
              "Followers that needed a snapshot because the log was truncated."),
    CONSENSUS(
        COUNTER, log_holds_aborted, "snapshot_log_holds_aborted_total",
        "Times that too much log was retained for a follower, which then needs a new snapshot."),
    CONSENSUS(COUNTER, log_conflicts, "raft_log_conflicts_total",
              "Conflicts with another member about a committed entry; see this node's log."),
    CONSENSUS(COUNTER, rollbacks_detected, "rollbacks_detected_total",
              "Data directory rollbacks detected on this node (decision 0025)."),
    CONSENSUS(COUNTER, rollback_timeouts, "rollback_check_timeouts_total",
              "Times that the rollback check at startup timed out and skipped a voter."),
    CONSENSUS(COUNTER, rollback_conflicts, "rollback_check_conflicts_total",
              "Skipped voters that returned with log entries that the cluster discards."),
    CONSENSUS(COUNTER, rejected_messages, "peer_rejected_messages_total",
              "Peer messages rejected for violating the protocol."),
    CONSENSUS(HISTOGRAM, commit_duration, "commit_duration_seconds",
              "Time from proposing an entry to applying it, on the leader."),
};

static void put_consensus(const struct sr_admin_options *node, struct sr_buf *page)
{
    struct sr_consensus_info info;
    sr_consensus_info(node->consensus, &info);
    const struct {
        const char *name;
        const char *help;
        uint64_t value;
    } gauges[] = {
        {"has_leader", "Whether this node has a leader.", info.leader != 0},
        {"is_leader", "Whether this node is the leader.", info.is_leader},
        {"leader_silence_seconds",
         "Time since this node last heard from a leader; 0 on the leader.",
         info.leader_silence_ms / 1000},
        {"startup_unverified",
         "Whether the rollback check at startup still restricts this node's vote.",
         info.is_unverified},
        {"takeover_unverified",
         "Whether this node has ignored a takeover that it cannot verify in the last five minutes.",
         sr_has_unverified_successor(node)},
        {"applied_index", "Last index applied to the state.", info.applied_index},
        {"raft_log_stall_seconds",
         "How long the pending Raft log write has been waiting for the disk.",
         info.disk_stall_ms / 1000},
    };
    for (size_t i = 0; i < COUNT(gauges); i++) {
        sr_exposition_single(page, gauges[i].name, gauges[i].help, SR_FAMILY_GAUGE,
                             (long long)gauges[i].value);
    }
    put_one(page, consensus_families, COUNT(consensus_families),
            sr_consensus_metrics(node->consensus));
}

/* ---- The log ---- */

#define LOG(kind, member, name, help) SR_FAMILY(kind, struct sr_raftlog_metrics, member, name, help)

static const struct sr_family log_families[] = {
    LOG(HISTOGRAM, sync_duration, "raft_log_fsync_duration_seconds",
        "Duration of a Raft log write, including fsync."),
};

static void put_log(const struct sr_admin_options *node, struct sr_buf *page)
{
    put_one(page, log_families, COUNT(log_families), sr_raftlog_metrics(node->log));
    sr_exposition_single(page, "raft_log_disk_bytes", "Disk space used by the Raft log.",
                         SR_FAMILY_GAUGE, (long long)sr_raftlog_disk_bytes(node->log));
}

/* ---- The store ---- */

#define STORE(kind, member, name, help) SR_FAMILY(kind, struct sr_store_metrics, member, name, help)

static const struct sr_family store_families[] = {
    STORE(COUNTER, puts, "puts_total", "Keys put."),
    STORE(COUNTER, erasure_requests, "erasure_requests_total", "Erasures requested."),
    STORE(GAUGE, erasures_pending, "erasures_pending", "Erasures that are not complete."),
    STORE(GAUGE, erasures_locked, "erasures_waiting_for_lock",
          "Those of them that wait, as planned, for the lock of the subject keys at a target."),
    STORE(GAUGE, erasure_problems, "erasure_blocked_targets",
          "Targets where keys cannot be destroyed."),
    STORE(COUNTER, subject_decrypt_failures, "subject_decrypt_failures_total",
          "Values that failed to decrypt or decompress although they were not erased."),
    STORE(HISTOGRAM, apply_duration, "apply_duration_seconds", "Time to apply one log entry."),
    STORE(COUNTER, scrub_bytes, "scrub_read_bytes_total", "Bytes checked by the scrub."),
    STORE(GAUGE, scrub_completed_s, "scrub_completed_timestamp_seconds",
          "Time of the last scrub that completed without finding corruption; 0 if none."),
    STORE(GAUGE, disk_free_bytes, "disk_free_bytes", "Free space on the data disk."),
    STORE(GAUGE, disk_size_bytes, "disk_size_bytes", "Size of the data disk."),
    STORE(GAUGE, copy_bytes, "disk_copy_bytes",
          "Space that temporary copies of the state take on the data disk."),
    STORE(GAUGE, database_bytes, "db_size_bytes", "Size of the database file."),
    STORE(GAUGE, in_use_bytes, "db_in_use_bytes",
          "Size of the database file, excluding free pages."),
    STORE(
        GAUGE, usable_bytes, "db_limit_bytes",
        "Usable size: the size in use that is within the quota and leaves space for maintenance."),
    STORE(GAUGE, hard_limit_bytes, "db_hard_limit_bytes",
          "Size in use above which puts are rejected, because of the disk or the quota."),
    STORE(GAUGE, audit_enabled, "audit_enabled", "Whether the cluster keeps an audit log."),
    STORE(GAUGE, audit_bytes, "audit_bytes", "Size of the audit log in the database."),
    STORE(GAUGE, audit_budget_bytes, "audit_budget_bytes",
          "Budget of the audit log. Above three quarters of it, old entries are moved."),
};

struct issuer_metrics {
    struct sr_gauge is_failing;
    struct sr_gauge keys;
};

static const struct sr_family issuer_families[] = {
    SR_FAMILY(GAUGE, struct issuer_metrics, is_failing, "issuer_fetch_failing",
              "Whether the leader's last fetch of the issuer's keys failed."),
    SR_FAMILY(GAUGE, struct issuer_metrics, keys, "issuer_keys",
              "Usable signing keys of the issuer that the cluster has."),
};

/* The issuers come from the settings, so that one whose keys were never fetched has samples too. */
static void put_issuers(const struct sr_policy *policy, const Strongroom__V1__PolicyState *state,
                        struct sr_buf *page)
{
    struct issuer_metrics metrics[SR_ISSUERS_MAX] = {0};
    struct sr_buf labels[SR_ISSUERS_MAX] = {0};
    struct sr_series series[SR_ISSUERS_MAX] = {0};
    for (unsigned i = 0; i < policy->auth.issuers_count; i++) {
        const struct sr_issuer *issuer = &policy->auth.issuers[i];
        const Strongroom__V1__IssuerKeys *keys = sr_issuer_keys_find(state, issuer);
        if (keys != NULL) {
            sr_gauge_set(&metrics[i].is_failing, keys->error[0] != 0);
            sr_gauge_set(&metrics[i].keys, (int64_t)keys->n_key_ids);
        }
        sr_labels_add(&labels[i], "issuer", issuer->name);
        series[i] = (struct sr_series){&metrics[i], (const char *)labels[i].data};
    }
    sr_exposition_families(page, issuer_families, COUNT(issuer_families), series,
                           policy->auth.issuers_count);
    for (unsigned i = 0; i < policy->auth.issuers_count; i++) {
        sr_buf_close(&labels[i]);
    }
}

static void put_policy_settings(struct sr_store *store, const Strongroom__V1__PolicyState *state,
                                struct sr_buf *page)
{
    SR_AUTO(sr_policy_cache_close) struct sr_policy_cache cache = {0};
    sr_policy_cache_refresh(&cache, store);
    size_t revoked = cache.policy.cluster.administrators_count -
                     sr_identities_active_administrators(&cache.policy, state);
    sr_exposition_single(page, "administrators_revoked",
                         "Names in cluster.administrators that are revoked.", SR_FAMILY_GAUGE,
                         (long long)revoked);
    sr_exposition_single(page, "cluster_zone_failure_tolerance",
                         "Zone failures that the policy requires the cluster to tolerate.",
                         SR_FAMILY_GAUGE, (long long)cache.policy.cluster.zone_failure_tolerance);
    put_issuers(&cache.policy, state, page);
}

static void put_policy(const struct sr_admin_options *node, struct sr_buf *page)
{
    static const char pending[] = "pending_actions";
    SR_SHARED const Strongroom__V1__PolicyState *state = sr_store_policy(node->store);
    long long discards = 0;
    long long grants = 0;
    for (size_t i = 0; i < state->n_pending; i++) {
        discards += state->pending[i]->kind_case == SR_ACTION_KIND(DISCARD);
        grants += state->pending[i]->kind_case == SR_ACTION_KIND(ACCESS);
    }
    sr_exposition_single(page, "policy_version", "Version of the policy that this node follows.",
                         SR_FAMILY_GAUGE,
                         node->reloads != NULL ? (long long)node->reloads->policy_version : 0);
    sr_exposition_single(page, "access_widened_timestamp_seconds",
                         "When access to protected keys was last widened; 0 if never.",
                         SR_FAMILY_GAUGE, (long long)(state->widened_ms / 1000));
    put_policy_settings(node->store, state, page);
    sr_exposition_single(page, "emergency_accesses",
                         "Emergency accesses that were opened in the last 24 hours.",
                         SR_FAMILY_GAUGE, (long long)state->n_emergencies);
    sr_exposition_header(
        page, pending,
        "Actions that wait for a second person, or for the end of their grace period.",
        SR_FAMILY_GAUGE);
    sr_exposition_integer(page, pending, "kind=\"policy\"",
                          (long long)state->n_pending - discards - grants);
    sr_exposition_integer(page, pending, "kind=\"access\"", grants);
    sr_exposition_integer(page, pending, "kind=\"discard\"", discards);
    sr_exposition_integer(page, pending, "kind=\"erasure\"",
                          sr_gauge_read(&sr_store_metrics(node->store)->hidden_subjects) +
                              sr_gauge_read(&sr_store_metrics(node->store)->erasures_awaiting));
}

static void put_store(const struct sr_admin_options *node, struct sr_buf *page)
{
    const struct sr_store *store = node->store;
    sr_exposition_single(page, "revision", "Current revision.", SR_FAMILY_GAUGE,
                         sr_store_revision(store));
    sr_exposition_single(page, "compact_revision", "Revision of the last compaction; -1 if none.",
                         SR_FAMILY_GAUGE, sr_store_compact_revision(store));
    sr_exposition_single(page, "compaction_progress_revision",
                         "Revision up to which compaction has removed old versions.",
                         SR_FAMILY_GAUGE, sr_store_compacted_to(store));
    sr_exposition_single(page, "durable_index", "Last index that is durable in the database.",
                         SR_FAMILY_GAUGE, (long long)sr_store_durable_index(store));
    sr_exposition_single(page, "has_space", "Whether there is enough space to accept puts.",
                         SR_FAMILY_GAUGE, sr_store_has_space(store));
    sr_exposition_header(page, "scrub_progress_ratio", "Progress of the current scrub; 1 if idle.",
                         SR_FAMILY_GAUGE);
    sr_exposition_real(page, "scrub_progress_ratio", "",
                       (double)sr_gauge_read(&sr_store_metrics(store)->scrub_percent) / 100);
    put_one(page, store_families, COUNT(store_families), sr_store_metrics(store));
    put_policy(node, page);
}

/* ---- Watches ---- */

#define WATCH(kind, member, name, help) SR_FAMILY(kind, struct sr_watch_metrics, member, name, help)

static const struct sr_family watch_families[] = {
    WATCH(GAUGE, streams, "watch_streams", "Open watch streams."),
    WATCH(GAUGE, watchers, "watchers", "Watchers on all streams."),
    WATCH(COUNTER, canceled, "watchers_canceled_total",
          "Watchers canceled by the node, usually because their revision was compacted."),
};

/* ---- The cluster ---- */

static void put_overview(const struct sr_admin_options *node, struct sr_buf *page)
{
    struct sr_cluster_overview overview;
    node->overview(node->arg, &overview);
    sr_exposition_single(
        page, "cluster_zones_survivable",
        "Zone failures that the cluster can tolerate; -1 if unknown or quorum is lost.",
        SR_FAMILY_GAUGE, overview.zones_survivable);
    sr_exposition_header(page, "cluster_alarms", "Active alarms, by type.", SR_FAMILY_GAUGE);
    sr_exposition_integer(page, "cluster_alarms", "alarm=\"NOSPACE\"",
                          (long long)overview.alarms_no_space);
    sr_exposition_integer(page, "cluster_alarms", "alarm=\"CORRUPT\"",
                          (long long)overview.alarms_corrupt);
    sr_exposition_single(page, "consistency_check_passed_total",
                         "Consistency checks led by this node in which all members agreed.",
                         SR_FAMILY_COUNTER, (long long)overview.controller.checks);
    sr_exposition_single(page, "consistency_check_mismatches_total",
                         "Diverged members found by consistency checks that this node led.",
                         SR_FAMILY_COUNTER, (long long)overview.controller.diverged);
    sr_exposition_single(page, "consistency_check_inconclusive_total",
                         "Consistency checks with a mismatch but no majority.", SR_FAMILY_COUNTER,
                         (long long)overview.controller.inconclusive);
}

/* ---- Peers ---- */

#define PEER(kind, member, name, help) SR_FAMILY(kind, struct sr_peer_metrics, member, name, help)

static const struct sr_family peer_families[] = {
    PEER(GAUGE, up, "peer_up", "Whether this node can send to the member."),
    PEER(COUNTER, dropped_messages, "peer_dropped_messages_total",
         "Messages dropped because the connection was down or its queue was full."),
    PEER(COUNTER, rejected_links, "peer_rejected_links_total",
         "Connections rejected by either side because of a certificate or hello message."),
    PEER(HISTOGRAM, round_trip, "peer_round_trip_seconds", "Round-trip time to this member."),
};

static const struct sr_family etcd_peer_families[] = {
    PEER(COUNTER, sent_bytes, "etcd_network_peer_sent_bytes_total", "Bytes sent to this member."),
    PEER(COUNTER, received_bytes, "etcd_network_peer_received_bytes_total",
         "Bytes received from this member."),
    PEER(HISTOGRAM, round_trip, "etcd_network_peer_round_trip_time_seconds",
         "Round-trip time to this member."),
};

static void put_peers(const struct sr_admin_options *node, struct sr_buf *page)
{
    const struct sr_peers *links = sr_consensus_peers(node->consensus);
    const struct sr_peer_metrics *peers[SR_PEERS_MAX];
    size_t count = sr_peers_metrics(links, peers);
    struct sr_series series[SR_PEERS_MAX];
    struct sr_buf labels[SR_PEERS_MAX] = {{0}};
    for (size_t i = 0; i < count; i++) {
        sr_labels_add(&labels[i], "peer", peers[i]->name);
        series[i] = (struct sr_series){peers[i], (const char *)labels[i].data};
    }
    sr_exposition_families(page, peer_families, COUNT(peer_families), series, count);
    for (size_t i = 0; i < count; i++) {
        sr_labels_add(&labels[i], "To", peers[i]->name); /* etcd's alerts group by it */
        series[i].labels = (const char *)labels[i].data;
    }
    sr_exposition_families(page, etcd_peer_families, COUNT(etcd_peer_families), series, count);
    sr_peers_metrics_done(links);
    for (size_t i = 0; i < count; i++) {
        sr_buf_close(&labels[i]);
    }
}

void sr_metrics_page(const struct sr_admin_options *node, struct sr_buf *page)
{
    put_node(node, page);
    if (!sr_admin_is_running(node)) {
        return;
    }
    put_certificates(node, page);
    put_consensus(node, page);
    put_log(node, page);
    put_store(node, page);
    put_one(page, watch_families, COUNT(watch_families), node->watches);
    put_overview(node, page);
    put_peers(node, page);
    sr_members_metrics(node, page);
    sr_backup_metrics(node, page);
    sr_encryption_metrics(node, page);
    sr_client_metrics(node, page);
    sr_share_metrics(node, page);
    sr_process_metrics(page);
    sr_etcd_metrics(node, page);
}
