/* SPDX-License-Identifier: Apache-2.0
 *
 * Proposes prune records. A failed proposal is retried in the next round.
 */
#include "node/cluster/audit.h"

#include "base/clock.h"
#include "proto/command.h"
#include "storage/state/backup/backups.h"
#include "storage/state/cluster/cluster.h"

#define TIMEOUT_MS 2000

/* Returns the last entry that every target has. Pruning later ones would leave a gap in backups. */
static uint64_t backed_up_until(const struct sr_config_backup *config, struct sr_store *store)
{
    uint64_t until = UINT64_MAX;
    SR_SHARED const Strongroom__BackupCatalog *state = sr_store_catalog(store);
    /* The catalog also lists targets that were removed from the policy. */
    for (size_t i = 0; i < state->n_chain + (config == NULL ? 0 : config->targets_count); i++) {
        const char *name =
            i < state->n_chain ? state->chain[i]->target : config->targets[i - state->n_chain].name;
        uint64_t backed_up = sr_backup_audit_until(
            state, name, config == NULL || config->incremental_interval_ms > 0);
        until = backed_up < until ? backed_up : until;
    }
    return until;
}

static bool is_single_member(struct sr_store *store)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(store);
    return membership->n_members == 1;
}

void sr_audit_policy_tick(const struct sr_config *config, uint64_t self, struct sr_store *store,
                          struct sr_proposer *proposer)
{
    SR_SHARED const Strongroom__V1__AuditState *state = sr_store_audit(store);
    Strongroom__V1__AuditChange change = STRONGROOM__V1__AUDIT_CHANGE__INIT;
    Strongroom__V1__AuditPrune prune = STRONGROOM__V1__AUDIT_PRUNE__INIT;
    SR_AUTO(sr_buf_close) struct sr_buf prune_record = {0};
    struct sr_err err = {0};
    if (state->policy->enabled &&
        (state->expired == 0 || state->expired_by != self || is_single_member(store))) {
        uint64_t until = backed_up_until(config->backup, store);
        until = state->expired > 0 && state->expired < until ? state->expired : until;
        /* Entries expire by the earliest possible time, and count as misdated only if they are
         * later than the latest. */
        struct sr_time_range now = sr_checked_clock(sr_clock_wall_ms());
        uint64_t retention_ms = state->policy->retention_ms + (now.latest_ms - now.earliest_ms);
        (void)sr_audit_sign_prune_record(store, now.latest_ms, retention_ms, until, &prune_record,
                                         &err); /* the store reports corruption itself */
    }
    if (prune_record.size > 0) {
        prune.prune_record = (ProtobufCBinaryData){prune_record.size, prune_record.data};
        prune.member_id = self;
        change.change_case = STRONGROOM__V1__AUDIT_CHANGE__CHANGE_PRUNE;
        change.prune = &prune;
        (void)sr_proposer_propose(proposer, SR_COMMAND(AUDIT, audit, &change), config->name,
                                  TIMEOUT_MS);
    }
}
