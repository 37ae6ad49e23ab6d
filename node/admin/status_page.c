/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds /status: the member status, findings, and backup status as the command prints them
 * (decision 0161), and the fields about this node that only the admin port reports.
 */
#include "node/admin/status_page.h"

#include "base/clock.h"
#include "node/admin/findings.h"
#include "node/admin/members_view.h"
#include "node/status/members.h"
#include "proto/status_json.h"

static json_t *members_json(const struct sr_admin_options *node,
                            const struct sr_admin_members *view)
{
    struct sr_cluster_overview overview;
    node->overview(node->arg, &overview);
    struct sr_member_status_input input = {.store = node->store,
                                           .membership = view->membership,
                                           .leader = view->info.leader,
                                           .feature_level = overview.feature_level,
                                           .progress = view->progress,
                                           .progress_count =
                                               view->has_zones ? view->progress_count : 0,
                                           .progress_age_ms = view->progress_age_ms};
    struct sr_member_status status;
    sr_member_status_build(&input, &status);
    for (size_t i = 0; i < status.response.n_members; i++) {
        sr_peers_version(sr_consensus_peers(node->consensus), status.members[i].id,
                         status.versions[i]);
    }
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    header.cluster_id = node->cluster_id;
    header.member_id = node->member_id;
    header.revision = sr_store_revision(node->store);
    status.response.header = &header;
    return sr_member_status_json(&status.response, SR_AUDIENCE_MONITORING);
}

static void add_node(json_t *json, const struct sr_admin_options *node,
                     const struct sr_admin_members *view)
{
    const struct sr_consensus_info *info = &view->info;
    sr_json_set_text(json, "cluster", node->cluster_name);
    sr_json_set_text(json, "node", node->node_name);
    sr_json_set_text(json, "zone", sr_admin_zone(node));
    sr_json_set_text(json, "role", sr_role_name(sr_member_role(info->role, view->is_standby)));
    sr_json_set_bool(json, "is_leader", info->is_leader);
    sr_json_set_number(json, "leader_silence_ms", info->leader_silence_ms);
    sr_json_set_number(json, "term", info->term);
    sr_json_set_number(json, "last_index", info->last_index);
    sr_json_set_number(json, "commit_index", info->commit_index);
    sr_json_set_number(json, "applied_index", info->applied_index);
    sr_json_set_number(json, "durable_index", sr_store_durable_index(node->store));
    sr_json_set_integer(json, "compact_revision", sr_store_compact_revision(node->store));
    sr_json_set_number(json, "now_ms", sr_clock_wall_ms());
}

/* Returns the progress of the snapshot that this node is receiving, or null. */
static json_t *snapshot_json(const struct sr_snapshot_receiver_metrics *receiver)
{
    if (receiver == NULL || sr_gauge_read(&receiver->receiving) == 0) {
        return json_null();
    }
    json_t *json = json_object();
    sr_json_set_integer(json, "bytes", sr_gauge_read(&receiver->progress_bytes));
    sr_json_set_integer(json, "total_bytes", sr_gauge_read(&receiver->size_bytes));
    return json;
}

static json_t *certificates_json(const struct sr_certificates *certificates)
{
    struct sr_certificate_expiry expiries[SR_CERTIFICATE_EXPIRIES_MAX];
    size_t count = certificates == NULL ? 0 : sr_certificates_expiries(certificates, expiries);
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++) {
        json_t *json = json_object();
        sr_json_set_text(json, "port", expiries[i].port);
        sr_json_set_text(json, "certificate", expiries[i].kind);
        sr_json_set_integer(json, "days_left", expiries[i].days);
        sr_json_set_bool(json, "needs_renewal", expiries[i].needs_renewal);
        if (expiries[i].clients.count > 0) {
            sr_json_set_text(json, "client", expiries[i].clients.name);
        }
        json_array_append_new(list, json);
    }
    return list;
}

static json_t *findings_json(const struct sr_admin_options *node)
{
    SR_AUTO(sr_arena_close) struct sr_arena arena = {0};
    sr_arena_init(&arena, SIZE_MAX / 2);
    struct sr_findings findings = {.arena = &arena};
    sr_findings_collect(node, &findings);
    json_t *list = json_array();
    for (size_t i = 0; i < findings.count; i++) {
        json_array_append_new(list, sr_finding_json(findings.items[i]));
    }
    return list;
}

void sr_status_page(const struct sr_admin_options *node, struct sr_buf *page)
{
    SR_AUTO(sr_admin_members_free) struct sr_admin_members view = {0};
    sr_admin_members_get(node, &view);
    json_t *json = members_json(node, &view);
    add_node(json, node, &view);
    json_object_set_new(json, "receiving_snapshot", snapshot_json(node->snapshot_receiver));
    json_object_set_new(json, "certificates", certificates_json(node->certificates));
    json_object_set_new(json, "findings", findings_json(node));
    json_object_set_new(json, "backup", sr_backup_page(node));
    sr_json_dump(json, page);
    sr_buf_append_u8(page, '\n');
}
