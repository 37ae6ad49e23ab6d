/* SPDX-License-Identifier: Apache-2.0
 *
 * Promotes the standby as `strongroom takeover promote --force` does, but without the agreement of
 * several standbys, which the cluster simulation covers. The standby reads the targets for the
 * operator's consent, stores the decision, and restarts. Its startup does the rest (node.c).
 */
#include <string.h>

#include "base/clock.h"
#include "node/failover/acceptor.h"
#include "node/failover/quorum.h"
#include "storage/encryption/aead.h"
#include "storage/state/cluster/cluster.h"
#include "tests/simulation/takeovers/history.h"

/* The losses of the second read, at the startup, are only reported afterward. */
WRAP_CHECKED(int, sr_later_rows_read,
             (const struct sr_later_rows_options *options, struct sr_later_rows **ret,
              struct sr_err *err))
{
    struct takeover_run *run = process_current()->run;
    sr_buf_clear(&run->losses);
    world_trace("the standby reads the targets");
    run->start_event = world.events;
    SR_TRY(__real_sr_later_rows_read(options, ret, err));
    for (size_t i = 0; i < (*ret)->loss_count; i++) {
        const char *text = (*ret)->losses[i].text;
        world_trace("loss: %s", text);
        sr_buf_append(&run->losses, text, strlen(text) + 1);
    }
    return SR_OK;
}

static void store_decision(struct node *node, uint64_t started_ms)
{
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    sr_failover_status status = STRONGROOM__V1__FAILOVER_STATUS_RESPONSE__INIT;
    Strongroom__Promotion decision = STRONGROOM__PROMOTION__INIT;
    Strongroom__Signature signature = STRONGROOM__SIGNATURE__INIT;
    Strongroom__Lineage lineage = STRONGROOM__LINEAGE__INIT;
    Strongroom__V1__LineageFile file = STRONGROOM__V1__LINEAGE_FILE__INIT;
    struct sr_consensus_info info;
    struct sr_err err = {0};
    node_flush(node);
    header.cluster_id = node->dir.current_cluster_id;
    status.header = &header;
    sr_consensus_info(&node->consensus, &info);
    sr_failover_describe(node->dir.lineage, &info, node->store, &status);
    sr_decision_set_source(&decision, &status);
    decision.cluster_id = sr_random_id();
    decision.region = sr_unconst("west");
    decision.voters = &node->dir.member_id;
    decision.n_voters = 1;
    decision.started_ms = started_ms;
    decision.time_ms = sr_clock_wall_ms();
    decision.decided_by = signature.name = sr_unconst("operator");
    decision.signature = &signature;
    lineage.promotions = &(Strongroom__Promotion *){&decision};
    lineage.n_promotions = 1;
    file.successor = &lineage;
    file.detached = true;
    world_require(sr_lineage_file_write(node->dir.path, &file, &err), &err, "store the decision");
}

void *promotion_run(void *arg)
{
    struct takeover_run *run = arg;
    struct node *node = node_of(run->machine);
    uint64_t started_ms = sr_clock_wall_ms();
    struct sr_err err = {0};
    if (node != NULL) {
        struct sr_later_rows_options options = {.store = node->store,
                                                .dir = &node->dir,
                                                .config = node->config,
                                                .committed_index = run->machine->last_index};
        SR_AUTO_PTR(sr_later_rows_free) struct sr_later_rows *later = NULL;
        world_require(sr_later_rows_read(&options, &later, &err), &err, "read the targets");
        operator_consent(run, "", 0);
    }
    if (node != NULL && node == node_of(run->machine)) {
        run->process->steps_left = 0; /* the decision is atomic here */
        store_decision(node, started_ms);
        world_trace("the promotion is decided");
        run->is_decided = true;
        run->parent = run->machine->cluster;
        run->disk_index = run->machine->last_index;
        process_kill(&node->process);
        node_start(run->machine, &node->gate);
    } else {
        world_count(COUNT_FAILED_TAKEOVERS);
    }
    process_kill(run->process);
    return NULL;
}
