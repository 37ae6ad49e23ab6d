/* SPDX-License-Identifier: Apache-2.0
 *
 * Exports metrics about members and Raft snapshot transfers.
 */
#include <stdio.h>

#include "node/admin/exposition.h"
#include "node/admin/members_view.h"
#include "node/admin/metrics_page.h"
#include "node/backup/witnesses.h"
#include "node/cluster/member_health.h"
#include "node/cluster/repair/rules.h"
#include "proto/member.h"
#include "storage/mvcc/control/control_table.h"
#include "storage/state/policy/policy_state.h"

#define COUNT(table) (sizeof(table) / sizeof((table)[0]))

#define SENDER(kind, member, name, help)                                                           \
    SR_FAMILY(kind, struct sr_snapshot_sender_metrics, member, name, help)
#define RECEIVER(kind, member, name, help)                                                         \
    SR_FAMILY(kind, struct sr_snapshot_receiver_metrics, member, name, help)

static const struct sr_family sender_families[] = {
    SENDER(GAUGE, sending, "snapshot_sends_in_progress", "Snapshots being sent."),
    SENDER(COUNTER, sent_bytes, "snapshot_sent_bytes_total", "Snapshot bytes sent."),
    SENDER(COUNTER, snapshots_sent, "snapshot_sends_total", "Snapshots sent successfully."),
    SENDER(COUNTER, failures, "snapshot_send_failures_total", "Failed snapshot sends."),
};

static const struct sr_family receiver_families[] = {
    RECEIVER(COUNTER, received_bytes, "snapshot_received_bytes_total", "Snapshot bytes received."),
    RECEIVER(COUNTER, failures, "snapshot_receive_failures_total",
             "Failed attempts to receive a snapshot."),
};

enum column { UP, CAUGHT_UP, LAG };

static long long value_of(const struct sr_admin_members *view,
                          const struct sr_member_progress *progress, enum column column)
{
    switch (column) {
    case UP:
        return progress->up;
    case CAUGHT_UP:
        return progress->caught_up;
    default:
        return sr_member_lag(view->progress, view->progress_count, progress);
    }
}

static void put_column(const struct sr_admin_members *view, const char *name, const char *help,
                       enum column column, struct sr_buf *page)
{
    const Strongroom__Membership *membership = view->membership;
    sr_exposition_header(page, name, help, SR_FAMILY_GAUGE);
    for (size_t i = 0; i < membership->n_members; i++) {
        const Strongroom__MemberInfo *member = membership->members[i];
        const struct sr_member_progress *progress = sr_admin_progress(view, member->id);
        if (progress == NULL || value_of(view, progress, column) < 0) {
            continue;
        }
        char id[17];
        (void)snprintf(id, sizeof(id), "%016llx", (unsigned long long)member->id);
        SR_AUTO(sr_buf_close) struct sr_buf labels = {0};
        sr_labels_add(&labels, "member", member->name);
        sr_labels_add(&labels, "id", id);
        sr_labels_add(&labels, "zone", member->zone);
        sr_exposition_integer(page, name, (const char *)labels.data,
                              value_of(view, progress, column));
    }
}

static void put_standby_lags(const struct sr_admin_members *view, struct sr_buf *page)
{
    const Strongroom__Membership *membership = view->membership;
    sr_exposition_header(page, "standby_lag_seconds",
                         "Age of the oldest committed write that this standby lacks.",
                         SR_FAMILY_GAUGE);
    for (size_t i = 0; i < membership->n_members; i++) {
        const Strongroom__MemberInfo *member = membership->members[i];
        const struct sr_member_progress *progress = sr_admin_progress(view, member->id);
        if (member->standby && progress != NULL &&
            view->progress_age_ms <= SR_PROGRESS_AGE_MS_MAX) {
            SR_AUTO(sr_buf_close) struct sr_buf labels = {0};
            sr_labels_add(&labels, "member", member->name);
            sr_labels_add(&labels, "region", member->region);
            sr_exposition_real(page, "standby_lag_seconds", (const char *)labels.data,
                               (double)progress->lag_ms / 1000);
        }
    }
}

static void put_repairs(const Strongroom__Membership *membership, struct sr_buf *page)
{
    static const char name[] = "member_recent_repairs";
    sr_exposition_header(page, name, "Repairs of this member in the last 24 hours.",
                         SR_FAMILY_GAUGE);
    for (size_t i = 0; i < membership->n_members; i++) {
        const Strongroom__MemberInfo *member = membership->members[i];
        if (member->name[0] != 0) {
            SR_AUTO(sr_buf_close) struct sr_buf labels = {0};
            sr_labels_add(&labels, "member", member->name);
            sr_exposition_integer(page, name, (const char *)labels.data,
                                  sr_repair_count_recent(member, sr_clock_wall_ms()));
        }
    }
}

/* The alert compares a witness with an earlier value of the first series. A flag would be set all
 * the time while changes keep arriving. */
static void put_witnesses(const struct sr_admin_options *node, const struct sr_admin_members *view,
                          struct sr_buf *page)
{
    static const char name[] = "access_witnessed_index";
    SR_AUTO(sr_policy_cache_close) struct sr_policy_cache policy = {0};
    struct sr_witnesses witnesses;
    sr_policy_cache_refresh(&policy, node->store);
    sr_witnesses_collect(node->store, policy.version > 0 ? policy.policy.backup : NULL,
                         view->progress, view->progress_count, &witnesses);
    sr_exposition_single(page, "access_change_index",
                         "Log index of the last change of users, the policy, holds, or erasures.",
                         SR_FAMILY_GAUGE, (long long)sr_store_control_index(node->store));
    sr_exposition_header(page, name,
                         "Log index up to which this target or standby region has those changes.",
                         SR_FAMILY_GAUGE);
    for (size_t i = 0; i < witnesses.count; i++) {
        SR_AUTO(sr_buf_close) struct sr_buf labels = {0};
        sr_labels_add(&labels, "kind", witnesses.list[i].is_region ? "region" : "target");
        sr_labels_add(&labels, "witness", witnesses.list[i].name);
        sr_exposition_integer(page, name, (const char *)labels.data,
                              (long long)witnesses.list[i].index);
    }
}

static void put_one(struct sr_buf *page, const struct sr_family *families, size_t count,
                    const void *object)
{
    struct sr_series series = {.object = object, .labels = ""};
    if (object != NULL) {
        sr_exposition_families(page, families, count, &series, 1);
    }
}

void sr_members_metrics(const struct sr_admin_options *node, struct sr_buf *page)
{
    struct sr_admin_members view;
    sr_admin_members_get(node, &view);
    put_column(&view, "member_up", "Whether the leader can reach this member.", UP, page);
    put_column(&view, "member_caught_up", "Whether this member has caught up.", CAUGHT_UP, page);
    put_column(&view, "member_lag_entries", "Log entries by which this member lags the leader.",
               LAG, page);
    put_standby_lags(&view, page);
    put_repairs(view.membership, page);
    put_witnesses(node, &view, page);
    put_one(page, sender_families, COUNT(sender_families), node->snapshot_sender);
    put_one(page, receiver_families, COUNT(receiver_families), node->snapshot_receiver);
    sr_admin_members_free(&view);
}
