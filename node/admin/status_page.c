/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds /status as one JSON object. IDs are hexadecimal strings, as in logs, because many JSON
 * parsers round large numbers. Unknown values are null.
 */
#include "node/admin/status_page.h"
#include "base/clock.h"
#include "base/json.h"
#include "node/admin/findings.h"
#include "node/admin/members_view.h"
#include "node/cluster/member_health.h"
#include "proto/member.h"

static const char *role_name(enum sr_role role, bool is_standby)
{
    static const char *const names[] = {
        [SR_ROLE_NONE] = "none", [SR_ROLE_LEARNER] = "learner", [SR_ROLE_VOTER] = "voter"};
    return role == SR_ROLE_LEARNER && is_standby ? "standby" : names[role];
}

static void put_progress(struct sr_json *json, const struct sr_admin_members *view,
                         const struct sr_member_progress *progress, bool is_standby)
{
    static const char *const unknown[] = {"up",     "caught_up",   "rolled_back", "match_index",
                                          "lag_ms", "lag_entries", "snapshot"};
    sr_json_text(json, "role",
                 progress == NULL ? "unknown" : role_name(progress->role, is_standby));
    if (progress == NULL) {
        for (size_t i = 0; i < sizeof(unknown) / sizeof(unknown[0]); i++) {
            sr_json_null(json, unknown[i]);
        }
        return;
    }
    sr_json_bool(json, "up", progress->up);
    sr_json_bool(json, "caught_up", progress->caught_up);
    sr_json_bool(json, "rolled_back", progress->rolled_back);
    sr_json_number(json, "match_index", progress->match_index);
    sr_json_number(json, "lag_ms", progress->lag_ms);
    int64_t lag = sr_member_lag(view->progress, view->progress_count, progress);
    if (lag < 0) {
        sr_json_null(json, "lag_entries");
    } else {
        sr_json_integer(json, "lag_entries", lag);
    }
    if (progress->snapshot_total == 0) {
        sr_json_null(json, "snapshot");
        return;
    }
    sr_json_begin(json, "snapshot", '{');
    sr_json_number(json, "bytes", progress->snapshot_bytes);
    sr_json_number(json, "total_bytes", progress->snapshot_total);
    sr_json_end(json, '}');
}

static void put_version(struct sr_json *json, const struct sr_admin_options *node, uint64_t member)
{
    char version[SR_VERSION_BYTES];
    sr_peers_version(sr_consensus_peers(node->consensus), member, version);
    if (version[0] == 0) {
        sr_json_null(json, "version");
    } else {
        sr_json_text(json, "version", version);
    }
}

static void put_members(struct sr_json *json, const struct sr_admin_options *node,
                        const struct sr_admin_members *view)
{
    const Strongroom__Membership *membership = view->membership;
    sr_json_line(json, " ");
    sr_json_begin(json, "members", '[');
    for (size_t i = 0; membership != NULL && i < membership->n_members; i++) {
        const Strongroom__MemberInfo *member = membership->members[i];
        sr_json_line(json, "  ");
        sr_json_begin(json, NULL, '{');
        sr_json_id(json, "id", member->id);
        sr_json_text(json, "name", member->name);
        sr_json_text(json, "zone", member->zone);
        sr_json_text(json, "region", member->region);
        sr_json_text(json, "peer_address", member->peer_address);
        sr_json_bool(json, "leader", member->id == view->info.leader);
        sr_json_text(json, "desired_role",
                     role_name(member->voter ? SR_ROLE_VOTER : SR_ROLE_LEARNER, member->standby));
        sr_json_number(json, "feature_level", member->feature_level);
        put_progress(json, view, sr_admin_progress(view, member->id), member->standby);
        put_version(json, node, member->id);
        sr_json_end(json, '}');
    }
    sr_json_end(json, ']');
}

static void put_alarms(struct sr_json *json, const struct sr_admin_members *view)
{
    const Strongroom__Membership *membership = view->membership;
    sr_json_line(json, " ");
    sr_json_begin(json, "alarms", '[');
    for (size_t i = 0; membership != NULL && i < membership->n_alarms; i++) {
        const Strongroom__AlarmInfo *alarm = membership->alarms[i];
        sr_json_begin(json, NULL, '{');
        sr_json_id(json, "member", alarm->member_id);
        sr_json_text(json, "alarm", sr_alarm_name((int)alarm->alarm));
        sr_json_number(json, "index", alarm->index);
        sr_json_end(json, '}');
    }
    sr_json_end(json, ']');
}

/* Writes the progress of the snapshot that this node is receiving. */
static void put_fetching(struct sr_json *json, const struct sr_admin_options *node)
{
    const struct sr_snapshot_receiver_metrics *receiver = node->snapshot_receiver;
    sr_json_line(json, " ");
    if (receiver == NULL || sr_gauge_read(&receiver->receiving) == 0) {
        sr_json_null(json, "receiving_snapshot");
        return;
    }
    sr_json_begin(json, "receiving_snapshot", '{');
    sr_json_integer(json, "bytes", (int64_t)sr_gauge_read(&receiver->progress_bytes));
    sr_json_integer(json, "total_bytes", (int64_t)sr_gauge_read(&receiver->size_bytes));
    sr_json_end(json, '}');
}

static void put_scrub(struct sr_json *json, const struct sr_store_metrics *metrics)
{
    int64_t completed_s = sr_gauge_read(&metrics->scrub_completed_s);
    sr_json_line(json, " ");
    sr_json_begin(json, "scrub", '{');
    sr_json_integer(json, "percent", sr_gauge_read(&metrics->scrub_percent));
    if (completed_s == 0) {
        sr_json_null(json, "completed_ms");
    } else {
        sr_json_integer(json, "completed_ms", completed_s * 1000);
    }
    sr_json_end(json, '}');
}

static void put_certificates(struct sr_json *json, const struct sr_certificates *certificates)
{
    struct sr_certificate_expiry expiries[SR_CERTIFICATE_EXPIRIES_MAX];
    size_t count = certificates == NULL ? 0 : sr_certificates_expiries(certificates, expiries);
    sr_json_line(json, " ");
    sr_json_begin(json, "certificates", '[');
    for (size_t i = 0; i < count; i++) {
        sr_json_begin(json, NULL, '{');
        sr_json_text(json, "port", expiries[i].port);
        sr_json_text(json, "certificate", expiries[i].kind);
        sr_json_integer(json, "days_left", expiries[i].days);
        sr_json_bool(json, "needs_renewal", expiries[i].needs_renewal);
        sr_json_end(json, '}');
    }
    sr_json_end(json, ']');
}

static void put_consensus(struct sr_json *json, const struct sr_consensus_info *info,
                          bool is_standby)
{
    sr_json_line(json, " ");
    sr_json_text(json, "role", role_name(info->role, is_standby));
    sr_json_bool(json, "is_leader", info->is_leader);
    if (info->leader == 0) {
        sr_json_null(json, "leader");
    } else {
        sr_json_id(json, "leader", info->leader);
    }
    sr_json_number(json, "leader_silence_ms", info->leader_silence_ms);
    sr_json_number(json, "term", info->term);
    sr_json_number(json, "last_index", info->last_index);
    sr_json_number(json, "commit_index", info->commit_index);
    sr_json_number(json, "applied_index", info->applied_index);
}

static void put_node(struct sr_json *json, const struct sr_admin_options *node,
                     const struct sr_admin_members *view)
{
    sr_json_text(json, "node", node->node_name);
    sr_json_text(json, "zone", sr_admin_zone(node));
    sr_json_text(json, "cluster", node->cluster_name);
    sr_json_id(json, "id", node->member_id);
    sr_json_id(json, "cluster_id", node->cluster_id);
    sr_json_text(json, "version", STRONGROOM_VERSION);
    put_consensus(json, &view->info, view->is_standby);
    sr_json_number(json, "durable_index", sr_store_durable_index(node->store));
    sr_json_integer(json, "revision", sr_store_revision(node->store));
    sr_json_integer(json, "compact_revision", sr_store_compact_revision(node->store));
}

static void put_cluster(struct sr_json *json, const struct sr_admin_members *view)
{
    const Strongroom__Membership *membership = view->membership;
    sr_json_line(json, " ");
    sr_json_number(json, "epoch", membership == NULL ? 0 : membership->epoch);
    if (view->progress_age_ms == UINT64_MAX) {
        sr_json_null(json, "progress_age_ms");
    } else {
        sr_json_number(json, "progress_age_ms", view->progress_age_ms);
    }
    if (view->has_zones) {
        sr_json_integer(json, "zones_survivable", view->zones_survivable);
    } else {
        sr_json_null(json, "zones_survivable");
    }
}

static void put_findings(struct sr_json *json, const struct sr_admin_options *node)
{
    struct sr_arena arena;
    sr_arena_init(&arena, SIZE_MAX / 2);
    struct sr_findings findings = {.arena = &arena};
    sr_findings_collect(node, &findings);
    sr_json_line(json, " ");
    sr_json_begin(json, "findings", '[');
    for (size_t i = 0; i < findings.count; i++) {
        sr_json_line(json, "  ");
        sr_json_begin(json, NULL, '{');
        sr_json_text(json, "name", findings.items[i]->name);
        sr_json_text(json, "subject", findings.items[i]->subject);
        sr_json_text(json, "severity", findings.items[i]->severity);
        sr_json_text(json, "text", findings.items[i]->text);
        sr_json_text(json, "remedy", findings.items[i]->remedy);
        sr_json_end(json, '}');
    }
    sr_json_end(json, ']');
    sr_arena_close(&arena);
}

void sr_status_page(const struct sr_admin_options *node, struct sr_buf *page)
{
    struct sr_json json = {.out = page};
    struct sr_admin_members view;
    sr_admin_members_get(node, &view);
    sr_json_begin(&json, NULL, '{');
    put_node(&json, node, &view);
    put_cluster(&json, &view);
    sr_json_number(&json, "now_ms", sr_clock_wall_ms());
    put_certificates(&json, node->certificates);
    put_scrub(&json, sr_store_metrics(node->store));
    put_fetching(&json, node);
    put_members(&json, node, &view);
    put_alarms(&json, &view);
    put_findings(&json, node);
    sr_backup_page(node, &json);
    sr_json_end(&json, '}');
    sr_buf_append_u8(page, '\n');
    sr_admin_members_free(&view);
}
