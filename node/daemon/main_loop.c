/* SPDX-License-Identifier: Apache-2.0
 *
 * The main thread's loop while the node runs. It reloads on SIGHUP, and records seals, unseals, and
 * reloads in the audit log.
 */
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "node/cluster/repair/reports.h"
#include "node/daemon/node_internal.h"
#include "node/daemon/reload.h"
#include "node/datadir/audit_spool.h"
#include "node/seal/seal.h"

#define RECORD_TIMEOUT_MS 3000

void sr_node_request_stop(struct sr_node *node)
{
    atomic_store(&node->stop_requested, true);
    sem_post(&node->wake);
}

void sr_node_request_reload(struct sr_node *node)
{
    atomic_store(&node->reload_requested, true);
    sem_post(&node->wake);
}

void sr_node_audit(struct sr_node *node, const char *operation, const char *text)
{
    char now[SR_AUDIT_SPOOL_TIME_BYTES];
    char detail[1024];
    struct sr_err err = {0};
    (void)snprintf(detail, sizeof(detail), "%s: %s", sr_audit_spool_now(now), text);
    if (sr_audit_spool_add(node->dir.path, false, operation, detail, &err) != SR_OK) {
        sr_log(SR_LOG_ERROR, "node",
               "failed to spool audit event; it will be missing from the audit log",
               "operation=%s reason=\"%s\"", operation, err.text);
    }
    sem_post(&node->wake);
}

static bool propose_audit(void *arg, const char *operation, const char *detail)
{
    struct sr_node *node = arg;
    struct sr_consensus_info info;
    sr_consensus_info(node->consensus, &info);
    if (info.leader == 0 || node->stop_requested || node->is_detached) {
        return false;
    }
    /* The event stays in the spool until both steps are done, also across a restart. */
    if (strcmp(operation, SR_AUDIT_SPOOL_UNSEAL) == 0 &&
        !sr_repair_withdraw_keys(&node->repair_options)) {
        return false;
    }
    return sr_proposer_audit(node->proposer, operation, detail, node->pages.node_name,
                             RECORD_TIMEOUT_MS) == SR_API_NONE;
}

static void wait_one_second(sem_t *wake)
{
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec++;
    (void)sem_clockwait(wake, CLOCK_MONOTONIC, &until);
}

void sr_node_main_loop(struct sr_node *node)
{
    while (!node->stop_requested && !node->restarting && !node->reencrypted &&
           node->repair_cause == STRONGROOM__REPAIR__CAUSE__UNKNOWN &&
           node->failure != FAILURE_KNOWN) {
        if (atomic_exchange(&node->reload_requested, false)) {
            struct sr_config_changes changes = {0};
            (void)sr_node_reload(node, &changes, &(struct sr_err){0}); /* logs its result */
        }
        bool is_drained = sr_audit_spool_drain(node->dir.path, propose_audit, node);
        const char *seal = sr_seal_pending_audit();
        if (is_drained && seal != NULL && propose_audit(node, "node.seal", seal)) {
            sr_seal_set_audited();
        }
        if (is_drained) {
            (void)sem_wait(&node->wake);
        } else {
            wait_one_second(&node->wake);
        }
    }
}
