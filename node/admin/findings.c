/* SPDX-License-Identifier: Apache-2.0
 *
 * Derives findings from the membership, the leader's progress report, and this node's own state.
 * Thresholds are those of deploy/alerts.yaml.
 */
#include "node/admin/findings.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "node/admin/members_view.h"
#include "node/cluster/member_health.h"
#include "node/cluster/repair/rules.h"
#include "node/net/tls_revoked.h"
#include "proto/member.h"
#include "proto/pending_action.h"
#include "proto/rpc.pb-c.h"
#include "storage/state/index/build.h"
#include "storage/state/policy/identities.h"
#include "storage/state/policy/policy_state.h"

/* More than the largest cluster can have at once. */
#define FINDINGS_MAX       160
#define TEXT_BYTES         512
#define NAME_BYTES         64
#define STANDBY_LAG_MS_MAX 30000
/* Longer than the pause between two reports of a promotion. */
#define UNVERIFIED_NS (UINT64_C(300) * 1000000000)

SR_FINDING_KIND(
    no_leader, SR_CRITICAL,
    "start the voters that are down, and check the network between the peer ports; if a majority "
    "is lost, see docs/operations/troubleshooting.md");
SR_FINDING_KIND(no_quorum, SR_CRITICAL,
                "start the voters that are down, or wait until they have caught up");
SR_FINDING_KIND(rollback_check, SR_WARNING,
                "start the other voters; see docs/operations/rollback.md");
SR_FINDING_KIND(past_rollback, SR_NOTICE,
                "see docs/operations/rollback.md before you start, rebuild, or replace a member");
SR_FINDING_KIND(
    detached, SR_CRITICAL,
    "run `strongroom takeover promote` to finish the promotion, or add --cancel to end it");
SR_FINDING_KIND(takeover_unverified, SR_CRITICAL,
                "see its log; if another cluster has taken over, stop all nodes of this one");
SR_FINDING_KIND(member_down, SR_WARNING,
                "start or unseal it, and check its /readyz, its log, and its peer port; if its "
                "machine is lost, see "
                "docs/operations/replace-a-dead-node.md");
SR_FINDING_KIND(
    member_waiting, SR_WARNING,
    "if this lasts, look up the reason from its /readyz in docs/operations/repair.md; if most "
    "voters have no data, keep the disks of the others, and see docs/operations/lost-quorum.md");
SR_FINDING_KIND(member_rejected, SR_WARNING,
                "correct that cause; for a certificate, see docs/operations/certificates.md, and "
                "otherwise docs/operations/troubleshooting.md");
SR_FINDING_KIND(
    check_inconclusive, SR_CRITICAL,
    "rebuild no member, and see StrongroomReplicasDiverged in docs/operations/alerts.md");
SR_FINDING_KIND(repair_waiting, SR_WARNING,
                "free space in its data_dir, or correct the reason in its log; see "
                "docs/operations/repair.md");
SR_FINDING_KIND(member_repairing, SR_WARNING,
                "wait until its new copy is verified; see docs/operations/repair.md");
SR_FINDING_KIND(member_repaired, SR_NOTICE,
                "find the cause, and deal with its old data; see docs/operations/repair.md");
SR_FINDING_KIND(repair_blocked, SR_NOTICE,
                "if its data is lost or unusable, see docs/operations/rebuild.md");
SR_FINDING_KIND(member_unclaimed, SR_WARNING,
                "install and start its node, or run `strongroom member remove`");
SR_FINDING_KIND(member_reserved, SR_WARNING,
                "start its node with an empty data directory, and with that address in its "
                "cluster.members or cluster.join.peers; see docs/operations/disaster.md");
SR_FINDING_KIND(member_missing, SR_WARNING,
                "add its node as in docs/operations/rebuild.md; if it is retired, run `strongroom "
                "member add` and then `member remove` for it");
SR_FINDING_KIND(member_rolled_back, SR_WARNING,
                "wait until it has caught up; see docs/operations/rollback.md");
SR_FINDING_KIND(
    member_lagging, SR_WARNING,
    "run `strongroom member wait`; if it does not catch up, check its disk and network");
SR_FINDING_KIND(member_restarting, SR_WARNING,
                "run `strongroom member wait` before you stop another node");
SR_FINDING_KIND(standby_lag, SR_WARNING, "check the standby, and the link between the regions");
SR_FINDING_KIND(too_few_zones, SR_NOTICE, "use three or five voters in at least three zones");
SR_FINDING_KIND(index_failed, SR_WARNING,
                "correct the cause that `strongroom index list` shows, and create the index again");
SR_FINDING_KIND(index_suspended, SR_WARNING,
                "delete the conflicts that `strongroom index list` shows, and create the index "
                "again; if it lists none, wait for the build");
SR_FINDING_KIND(index_empty, SR_NOTICE,
                "check its keys and paths; if they are right, create it again with --allow-empty");
SR_FINDING_KIND(action_pending, SR_NOTICE,
                "review it with `strongroom pending list`, and confirm or cancel it");
SR_FINDING_KIND(
    emergency_access, SR_WARNING,
    "review it with `strongroom access emergency list`, and close it when it is not needed");
SR_FINDING_KIND(administrator_revoked, SR_WARNING,
                "replace that administrator in the policy; see docs/operations/revoke.md");
/* A notice, because procedures such as a rolling restart wait until there is no warning. Nodes do
 * not need a provider to start, and a restart may be the remedy. */
SR_FINDING_KIND(issuer_failing, SR_NOTICE,
                "see StrongroomIssuerFailing in docs/operations/alerts.md");
SR_FINDING_KIND(disk_full, SR_CRITICAL, "free disk space; see docs/operations/space.md");
/* A notice, because it must not stop a rolling upgrade, or the change to larger disks. */
SR_FINDING_KIND(usable_size_exceeded, SR_NOTICE,
                "enlarge the disk, or compact and defragment; see docs/operations/space.md");
SR_FINDING_KIND(disk_stalled, SR_CRITICAL, "repair the disk; the node resumes when it responds");
SR_FINDING_KIND(diverged, SR_CRITICAL,
                "if it does not repair itself, keep its data directory, and see Alarms in "
                "docs/operations/troubleshooting.md");
SR_FINDING_KIND(store_failed, SR_CRITICAL,
                "see its log, and the exit codes in docs/operations/README.md");
SR_FINDING_KIND(certificate_expiring, SR_WARNING, "renew it; see docs/operations/certificates.md");
SR_FINDING_KIND(certificate_rejected, SR_WARNING,
                "correct the files before it restarts; its log has the reason");
SR_FINDING_KIND(certificate_revoked, SR_WARNING, "renew it; see docs/operations/certificates.md");
SR_FINDING_KIND(revocation_local, SR_NOTICE, "if this persists, see docs/operations/revoke.md");
SR_FINDING_KIND(restart_check_failed, SR_WARNING,
                "run `strongroomd --check` on it, and correct the cause before it stops");
SR_FINDING_KIND(reload_rejected, SR_WARNING,
                "correct the error that its log shows, and run `strongroom cluster reload`");
SR_FINDING_KIND(restart_needed, SR_NOTICE, "see docs/operations/rolling-restart.md");
SR_FINDING_KIND(clock_jumped, SR_WARNING, "see StrongroomClockJumped in docs/operations/alerts.md");
SR_FINDING_KIND(key_overdue, SR_WARNING, "run `strongroom key list`; see docs/operations/keys.md");

static char *copy_text(struct sr_arena *arena, const char *text)
{
    return memcpy(sr_arena_alloc(arena, strlen(text) + 1), text, strlen(text) + 1);
}

void sr_findings_add(struct sr_findings *findings, const struct sr_finding_kind *kind,
                     const char *subject, const char *format, ...)
{
    bool is_new = findings->count < FINDINGS_MAX;
    for (size_t i = 0; is_new && i < findings->count; i++) {
        is_new = strcmp(findings->items[i]->name, kind->name) != 0 ||
                 strcmp(findings->items[i]->subject, subject) != 0;
    }
    if (!is_new) {
        return;
    }
    char text[TEXT_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    Strongroom__V1__Finding *finding = sr_arena_alloc(findings->arena, sizeof(*finding));
    strongroom__v1__finding__init(finding);
    finding->name = copy_text(findings->arena, kind->name);
    finding->subject = copy_text(findings->arena, subject);
    finding->severity = copy_text(findings->arena, kind->severity);
    finding->text = copy_text(findings->arena, text);
    finding->remedy = copy_text(findings->arena, kind->remedy);
    findings->items[findings->count++] = finding;
}

/* Adds the finding "@member @predicate" if @is_found. */
static void add_if(struct sr_findings *findings, bool is_found, const struct sr_finding_kind *kind,
                   const char *member, const char *predicate)
{
    if (is_found) {
        sr_findings_add(findings, kind, member, "%s %s", member, predicate);
    }
}

/* ---- The cluster ---- */

/* Returns the name of member @id, or its ID if it has none. */
static const char *name_of(const Strongroom__Membership *membership, uint64_t id,
                           char out[NAME_BYTES])
{
    const Strongroom__MemberInfo *member = sr_cluster_member(membership, id);
    if (member != NULL && member->name[0] != 0) {
        return member->name;
    }
    (void)snprintf(out, NAME_BYTES, "%016" PRIx64, id);
    return id == 0 ? "all members" : out;
}

static void check_alarms(const Strongroom__Membership *membership, struct sr_findings *findings)
{
    for (size_t i = 0; i < membership->n_alarms; i++) {
        const char *name =
            name_of(membership, membership->alarms[i]->member_id, (char[NAME_BYTES]){0});
        if (membership->alarms[i]->alarm == ETCDSERVERPB__ALARM_TYPE__CORRUPT) {
            sr_findings_add(findings, &diverged, name,
                            "alarm CORRUPT on %s: its state differs from the others", name);
        } else {
            sr_findings_add(findings, &disk_full, name,
                            "alarm NOSPACE on %s: puts are rejected for lack of space", name);
        }
    }
}

/* Without a leader's report, only this node's own links show which members are down. */
static bool has_link(const struct sr_admin_options *node, uint64_t member)
{
    const struct sr_peers *peers = sr_consensus_peers(node->consensus);
    const struct sr_peer_metrics *links[SR_PEERS_MAX];
    size_t count = sr_peers_metrics(peers, links);
    bool is_up = member == node->member_id;
    for (size_t i = 0; i < count; i++) {
        is_up |= links[i]->member == member && sr_gauge_read(&links[i]->up) != 0;
    }
    sr_peers_metrics_done(peers);
    return is_up;
}

/* Reports a member that is down although its node responds, for which a start would not help.
 * Returns false if it is not such a member. */
static bool check_rejection(const struct sr_admin_options *node, uint64_t member, const char *name,
                            struct sr_findings *findings)
{
    const struct sr_peers *peers = sr_consensus_peers(node->consensus);
    const struct sr_peer_metrics *links[SR_PEERS_MAX];
    size_t count = sr_peers_metrics(peers, links);
    const struct sr_peer_metrics *link = NULL;
    for (size_t i = 0; i < count; i++) {
        link = links[i]->member == member && links[i]->rejection[0] != 0 ? links[i] : link;
    }
    if (link != NULL && link->is_waiting) {
        add_if(findings, true, &member_waiting, name, "has no usable data, and waits for a repair");
    } else if (link != NULL) {
        sr_findings_add(findings, &member_rejected, name, "%s cannot connect to %s: %s",
                        node->node_name, name, link->rejection);
    }
    sr_peers_metrics_done(peers);
    return link != NULL;
}

static void check_member(const struct sr_admin_options *node, const struct sr_admin_members *view,
                         const Strongroom__MemberInfo *member, struct sr_findings *findings)
{
    char id[NAME_BYTES];
    const char *name = name_of(view->membership, member->id, id);
    const struct sr_member_progress *progress =
        view->info.leader != 0 && view->has_zones ? sr_admin_progress(view, member->id) : NULL;
    bool is_up = progress != NULL ? progress->up : has_link(node, member->id);
    if (!is_up && member->feature_level == 0) {
        sr_findings_add(findings, &member_unclaimed, name, "no node has joined as %s", name);
        return;
    }
    bool is_down = !is_up && !check_rejection(node, member->id, name, findings);
    if (progress == NULL) {
        if (is_down) {
            sr_findings_add(findings, &member_down, name, "%s is unreachable from %s", name,
                            node->node_name);
        }
        return;
    }
    add_if(findings, is_down, &member_down, name, "is down");
    add_if(findings, is_up && progress->rolled_back, &member_rolled_back, name,
           "was rolled back, and does not vote");
    add_if(findings, is_up && !progress->rolled_back && !progress->caught_up, &member_lagging, name,
           progress->snapshot_total > 0 ? "is receiving a snapshot" : "has not caught up");
    add_if(findings,
           is_up && !progress->rolled_back && member->voter && progress->role != SR_ROLE_VOTER,
           &member_lagging, name, "is not a voter yet");
    add_if(findings, is_up && member->id == view->membership->restarting, &member_restarting, name,
           "holds the restart lock for a planned stop");
    if (member->standby && progress->lag_ms > STANDBY_LAG_MS_MAX) {
        sr_findings_add(findings, &standby_lag, name,
                        "%s lacks the writes of the last %" PRIu64 " seconds", name,
                        progress->lag_ms / 1000);
    }
}

static void check_repairs(const struct sr_admin_options *node,
                          const Strongroom__Membership *membership, struct sr_findings *findings)
{
    SR_AUTO(sr_policy_cache_close) struct sr_policy_cache cache = {0};
    uint64_t now_ms = sr_clock_wall_ms();
    for (size_t i = 0; i < membership->n_members; i++) {
        const Strongroom__MemberInfo *member = membership->members[i];
        const Strongroom__Repair *last = sr_member_last_repair(member);
        struct sr_err err = {0};
        if (last == NULL || (last->is_verified && sr_repair_count_recent(member, now_ms) == 0)) {
            continue;
        }
        sr_findings_add(findings, last->is_verified ? &member_repaired : &member_repairing,
                        member->name, "%s %s; cause: %s", member->name,
                        last->is_verified ? "was repaired in the last 24 hours"
                                          : "is being repaired",
                        sr_repair_cause_name(last->cause));
        sr_policy_cache_refresh(&cache, node->store);
        if (sr_repair_check_allowed(membership, member, sr_policy_repairs_per_day(&cache.policy),
                                    now_ms, &err) != SR_OK) {
            sr_findings_add(findings, &repair_blocked, member->name,
                            "%s cannot repair itself again: %.300s", member->name, err.text);
        }
    }
}

/* Only the leader compares the members' states, so only it has this finding. */
static void check_consistency(const struct sr_admin_options *node, struct sr_findings *findings)
{
    struct sr_cluster_overview overview;
    node->overview(node->arg, &overview);
    if (overview.controller.is_inconclusive) {
        sr_findings_add(findings, &check_inconclusive, "",
                        "the members' states differ, and none has a majority");
    }
}

static void check_members(const struct sr_admin_options *node, const struct sr_admin_members *view,
                          struct sr_findings *findings)
{
    const Strongroom__Membership *membership = view->membership;
    const Strongroom__MemberInfo *self = sr_cluster_member(membership, node->member_id);
    check_alarms(membership, findings);
    for (size_t i = 0; i < membership->n_members; i++) {
        check_member(node, view, membership->members[i], findings);
    }
    for (size_t i = 0; i < membership->n_reserved; i++) {
        /* The cluster lacks the node even after its slot has expired, and may have only one copy of
         * the data. */
        bool is_open = sr_clock_wall_ms() < membership->reserved_until_ms;
        const char *name = membership->reserved[i]->name;
        /* Its configuration may be older than all nodes that run, and then names none of them. */
        if (is_open) {
            sr_findings_add(findings, &member_reserved, name,
                            "%s has not claimed its reserved member slot, which it can do at %s",
                            name,
                            self != NULL ? self->peer_address : "the peer address of a member");
        }
        add_if(findings, !is_open, &member_missing, name,
               "has not joined, and its reserved member slot has expired");
    }
    if (view->has_zones) {
        struct sr_zone_member zones[SR_MEMBERS_MAX];
        sr_member_health(membership, view->progress, view->progress_count, zones);
        if (sr_zones_survivable_at_best(zones, membership->n_members) < 1) {
            sr_findings_add(findings, &too_few_zones, "",
                            "the failure of one zone can stop the cluster");
        }
    }
}

bool sr_has_unverified_successor(const struct sr_admin_options *node)
{
    uint64_t reported_ns =
        node->unverified_successor_ns != NULL ? *node->unverified_successor_ns : 0;
    return reported_ns != 0 && sr_clock_monotonic_ns() - reported_ns < UNVERIFIED_NS;
}

static void check_quorum(const struct sr_admin_options *node, const struct sr_admin_members *view,
                         struct sr_findings *findings)
{
    const char *name = node->node_name;
    add_if(findings, sr_has_unverified_successor(node), &takeover_unverified, name,
           "ignores a successor that it cannot verify");
    if (view->info.is_detached) {
        add_if(findings, true, &detached, name,
               "is detached for a promotion, and receives no writes");
    } else if (view->info.leader == 0) {
        add_if(findings, true, &no_leader, name, "has no leader");
        add_if(findings, view->info.is_unverified, &rollback_check, name,
               "does not start an election until its rollback check ends");
    } else if (!view->has_zones || view->zones_survivable < 0) {
        sr_findings_add(findings, &no_quorum, "", "no quorum of voters is known to be caught up");
    }
}

/* Omits erasures, which are routine and can be many. */
static void check_pending(const struct sr_admin_options *node, struct sr_findings *findings)
{
    SR_SHARED const Strongroom__V1__PolicyState *state = sr_store_policy(node->store);
    for (size_t i = 0; i < state->n_pending; i++) {
        char id[NAME_BYTES];
        (void)snprintf(id, sizeof(id), "%" PRIu64, state->pending[i]->id);
        sr_findings_add(findings, &action_pending, id, "pending action %s will %s", id,
                        sr_action_kind_of(state->pending[i]).effect);
    }
}

/* A revoked administrator can read nothing through the API, and learns here whom to revoke. */
static void check_administrators(const struct sr_admin_options *node, struct sr_findings *findings)
{
    static const char path[] = "cluster.administrators[";
    SR_SHARED const Strongroom__V1__PolicyState *state = sr_store_policy(node->store);
    for (size_t i = 0; i < state->n_settings; i++) {
        const Strongroom__V1__PolicySetting *setting = state->settings[i];
        const Strongroom__V1__RevokedIdentity *revoked =
            strncmp(setting->path, path, strlen(path)) == 0
                ? sr_identities_find_revoked(state, setting->value)
                : NULL;
        if (revoked != NULL) {
            sr_findings_add(findings, &administrator_revoked, revoked->name,
                            "the administrator %.200s was revoked by %.200s", revoked->name,
                            revoked->administrator);
        }
    }
}

/* Names no subject, because the status page shows no keys. */
static void check_emergencies(const struct sr_admin_options *node, struct sr_findings *findings)
{
    SR_SHARED const Strongroom__V1__PolicyState *state = sr_store_policy(node->store);
    size_t open = 0;
    for (size_t i = 0; i < state->n_emergencies; i++) {
        open += state->emergencies[i]->is_open != 0;
    }
    if (open > 0) {
        sr_findings_add(findings, &emergency_access, "",
                        "administrators can read subjects without a grant; emergency accesses: %zu",
                        open);
    }
}

/* Reports only the first of each kind, so that indexes cannot displace other findings. */
static void check_indexes(const struct sr_admin_options *node, struct sr_findings *findings)
{
    SR_SHARED const Strongroom__V1__PolicyState *state = sr_store_policy(node->store);
    const char *suspended = NULL;
    const char *failed = NULL;
    const char *empty = NULL;
    for (size_t i = state->n_indexes; i-- > 0;) {
        const Strongroom__V1__IndexStatus *index = state->indexes[i];
        if (index->was_ready) {
            suspended = index->name;
        } else if (index->state == STRONGROOM__V1__INDEX_STATUS__STATE__FAILED) {
            failed = index->name;
        } else if (index->state == STRONGROOM__V1__INDEX_STATUS__STATE__READY &&
                   sr_index_seems_misspelled(node->store, index)) {
            empty = index->name;
        }
    }
    if (suspended != NULL) {
        sr_findings_add(findings, &index_suspended, suspended,
                        "unique index %s is not ready since a takeover, and rejects all writes of "
                        "its values",
                        suspended);
    }
    if (failed != NULL) {
        sr_findings_add(findings, &index_failed, failed,
                        "index %s has failed, and neither finds nor checks records", failed);
    }
    if (empty != NULL) {
        sr_findings_add(findings, &index_empty, empty, "index %s is ready, but has no records",
                        empty);
    }
}

static void check_issuers(const struct sr_admin_options *node, struct sr_findings *findings)
{
    SR_SHARED const Strongroom__V1__PolicyState *state = sr_store_policy(node->store);
    for (size_t i = 0; i < state->n_issuer_keys; i++) {
        const Strongroom__V1__IssuerKeys *keys = state->issuer_keys[i];
        if (keys->n_key_ids == 0) {
            sr_findings_add(findings, &issuer_failing, keys->name,
                            "no token of the issuer %s is accepted: %s", keys->name,
                            keys->error[0] != 0 ? keys->error : "its key set has no usable key");
        } else if (keys->error[0] != 0) {
            sr_findings_add(findings, &issuer_failing, keys->name,
                            "the leader cannot refresh the keys of the issuer %s: %s", keys->name,
                            keys->error);
        }
    }
}

/* ---- This node ---- */

static void check_certificates(const struct sr_admin_options *node, struct sr_findings *findings)
{
    struct sr_certificate_expiry expiries[SR_CERTIFICATE_EXPIRIES_MAX];
    size_t count = sr_certificates_expiries(node->certificates, expiries);
    for (size_t i = 0; i < count; i++) {
        char text[SR_CERTIFICATE_WARNING_BYTES];
        char subject[2 * NAME_BYTES];
        (void)snprintf(subject, sizeof(subject), "%s/%s/%s", node->node_name, expiries[i].port,
                       expiries[i].kind);
        if (sr_certificate_warning(&expiries[i], text)) {
            sr_findings_add(findings, &certificate_expiring, subject, "%s: %s", node->node_name,
                            text);
        }
    }
    add_if(findings, sr_certificates_are_failing(node->certificates), &certificate_rejected,
           node->node_name, "has TLS files that fail a check");
    for (enum sr_port i = 0; i < SR_PORT_COUNT; i++) {
        struct sr_tls_port *port = sr_certificates_port(node->certificates, i);
        if (port != NULL) {
            struct sr_tls_bundle *own = sr_tls_port_get(port);
            add_if(findings, sr_tls_port_revokes(port, own), &certificate_revoked, node->node_name,
                   "uses a revoked certificate");
            add_if(findings, sr_tls_port_unreplicated(port, NULL, 0) > 0, &revocation_local,
                   node->node_name, "has revocations that the cluster has not recorded");
            sr_tls_bundle_free(own);
        }
    }
}

static void check_keys(const struct sr_admin_options *node, struct sr_findings *findings)
{
    struct sr_key_list *list = node->list_keys(node->arg);
    for (const struct sr_key_info *key = list->keys; key < list->keys + list->count; key++) {
        add_if(findings, key->state == NULL && key->due_ms != 0 && key->due_ms < sr_clock_wall_ms(),
               &key_overdue, node->node_name, "has a key that is overdue for rotation");
    }
    sr_free(list);
}

/* Reports the most serious result of the rollback check, until the node restarts. */
static void check_rollback(const struct sr_admin_options *node, struct sr_findings *findings)
{
    const struct sr_consensus_metrics *metrics = sr_consensus_metrics(node->consensus);
    const char *name = node->node_name;
    add_if(findings, sr_counter_read(&metrics->rollback_conflicts) > 0, &past_rollback, name,
           "has seen a voter with entries that the cluster discards");
    add_if(findings, sr_counter_read(&metrics->rollbacks_detected) > 0, &past_rollback, name,
           "started with a data directory that was rolled back");
    add_if(findings, sr_counter_read(&metrics->rollback_timeouts) > 0, &past_rollback, name,
           "started after its rollback check timed out");
}

static bool exceeds_usable_size(const struct sr_store *store)
{
    const struct sr_store_metrics *metrics = sr_store_metrics(store);
    return sr_gauge_read(&metrics->in_use_bytes) > sr_gauge_read(&metrics->usable_bytes);
}

static void check_node(const struct sr_admin_options *node, struct sr_findings *findings)
{
    const char *name = node->node_name;
    struct sr_err err = {0};
    struct sr_health health = sr_admin_health(node, &err);
    struct sr_time_range now = sr_checked_clock(sr_clock_wall_ms());
    add_if(findings, health.store_status != SR_OK, &store_failed, name, "has a failed store");
    add_if(findings, health.quarantined, &diverged, name, "is quarantined");
    add_if(findings, !health.has_space || health.log_full, &disk_full, name, "is out of space");
    add_if(findings, health.has_space && exceeds_usable_size(node->store), &usable_size_exceeded,
           name, "has too little disk space for restore tests, key rotations, and snapshots");
    add_if(findings, health.disk_stall_ms >= SR_DISK_STALL_TIMEOUT_MS, &disk_stalled, name,
           "has a stalled disk");
    add_if(findings, node->is_repair_blocked != NULL && *node->is_repair_blocked, &repair_waiting,
           name, "needs a repair, but cannot keep its old data beside a new copy");
    add_if(findings, health.stopping, &member_restarting, name, "is stopping");
    add_if(findings, node->is_restart_check_failing != NULL && *node->is_restart_check_failing,
           &restart_check_failed, name, "may fail to restart");
    add_if(findings, node->reloads != NULL && node->reloads->is_rejected, &reload_rejected, name,
           "has rejected its new configuration");
    add_if(findings, node->reloads != NULL && node->reloads->need_restart > 0, &restart_needed,
           name, "has changed settings that need a restart");
    add_if(findings, now.earliest_ms != now.latest_ms, &clock_jumped, name,
           "has a wall clock that has jumped");
    if (node->certificates != NULL) {
        check_certificates(node, findings);
    }
    if (node->list_keys != NULL) {
        check_keys(node, findings);
    }
}

void sr_findings_collect(const struct sr_admin_options *node, struct sr_findings *findings)
{
    struct sr_admin_members view;
    sr_admin_members_get(node, &view);
    findings->items =
        sr_arena_alloc(findings->arena, FINDINGS_MAX * sizeof(Strongroom__V1__Finding *));
    check_quorum(node, &view, findings);
    check_members(node, &view, findings);
    check_consistency(node, findings);
    check_repairs(node, view.membership, findings);
    check_pending(node, findings);
    check_emergencies(node, findings);
    check_indexes(node, findings);
    check_node(node, findings);
    check_rollback(node, findings);
    if (view.info.leader != 0 && !view.info.is_detached) {
        sr_backup_findings(node, findings);
    }
    check_issuers(node, findings);
    check_administrators(node, findings); /* last, so that these displace no other finding */
    sr_admin_members_free(&view);
}
