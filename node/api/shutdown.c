/* SPDX-License-Identifier: Apache-2.0
 *
 * Nobody misses a node that neither leads nor has clients. So both go elsewhere before anything is
 * closed, and neither may take longer than a set time.
 */
#include "node/api/shutdown.h"

#include <inttypes.h>

#include "base/log.h"
#include "node/cluster/member_health.h"
#include "node/cluster/rules.h"
#include "storage/state/cluster.h"

/* Longer than the 2 s in which an applied removal is answered (node/api/member_changes.c). */
#define REMOVED_DRAIN_MS 3000
#define RESTART_DRAIN_MS 1000

/* Log the rule, if any, that speaks against a stop of this node. */
static void log_broken_rule(const struct sr_config *config, uint64_t self, struct sr_store *store,
                            const struct sr_consensus *consensus)
{
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    uint64_t age_ms = 0;
    size_t count = sr_consensus_progress(consensus, progress, &age_ms);
    Strongroom__ClusterRecord *record = NULL;
    struct sr_err err = {0};
    if (count == 0 || sr_store_cluster(store, &record, &err) != SR_OK) {
        return; /* nothing is known that a rule could judge */
    }
    struct sr_zone_member members[SR_MEMBERS_MAX];
    sr_member_health(record, progress, count, members);
    char sentence[SR_RULE_TEXT_MAX];
    enum sr_rule rule = SR_RULE_NONE;
    for (size_t i = 0; i < record->n_members; i++) {
        if (record->members[i]->id == self) {
            rule = sr_rules_judge(members, record->n_members, SR_ACTION_DRAIN, self, "",
                                  (int)config->cluster.zones_min, sentence);
        }
    }
    /* The only member has no better way to stop. */
    if (rule != SR_RULE_NONE && record->n_members > 1) {
        sr_log(SR_LOG_WARN, "audit", "rule overridden",
               "actor=\"stop\" action=%s member=%016" PRIx64 " rule=%s reason=\"%s\"",
               sr_rule_action_name(SR_ACTION_DRAIN), self, sr_rule_name(rule), sentence);
    }
    strongroom__cluster_record__free_unpacked(record, NULL);
}

void sr_leave(const struct sr_config *config, uint64_t self, struct sr_store *store,
              struct sr_consensus *consensus, struct sr_rpc *rpc)
{
    unsigned patience_ms = 2 * config->peer.election_timeout_ms;
    log_broken_rule(config, self, store, consensus);
    sr_log(SR_LOG_INFO, "node", "draining", "timeout_ms=%u", config->client.drain_timeout_ms);
    bool another_leads = sr_consensus_yield(consensus, patience_ms);
    sr_rpc_drain(rpc, config->client.drain_timeout_ms);
    sr_consensus_step_down(consensus, another_leads ? patience_ms : 0);
}

void sr_leave_for_restart(struct sr_rpc *rpc)
{
    sr_rpc_drain(rpc, RESTART_DRAIN_MS);
}

void sr_leave_failed(struct sr_rpc *rpc, const struct sr_err *failure)
{
    if (failure->status == SR_REMOVED) {
        sr_rpc_drain(rpc, REMOVED_DRAIN_MS);
    }
}

static bool is_removed(struct sr_store *store, uint64_t self)
{
    Strongroom__ClusterRecord *record = NULL;
    struct sr_err err = {0};
    if (sr_store_cluster(store, &record, &err) != SR_OK) {
        return false;
    }
    bool removed = sr_cluster_has_removed(record, self);
    strongroom__cluster_record__free_unpacked(record, NULL);
    return removed;
}

void sr_leave_remember(struct sr_datadir *dir, struct sr_store *store, const struct sr_err *failure)
{
    if (failure->status != SR_REMOVED || is_removed(store, dir->member_id)) {
        sr_datadir_remember_end(dir, failure);
    }
}
