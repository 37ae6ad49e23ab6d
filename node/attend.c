/* SPDX-License-Identifier: Apache-2.0
 *
 * What the main thread does while the node runs: it reloads at SIGHUP, and tells the audit of
 * seals, unseals and reloads.
 */
#include <stdio.h>
#include <time.h>

#include "node/datadir/unrecorded.h"
#include "node/node_internal.h"
#include "node/reload.h"
#include "node/seal/seal.h"

#define RECORD_TIMEOUT_MS 3000

void sr_node_ask_stop(struct sr_node *node)
{
    atomic_store(&node->is_stop_asked, true);
    sem_post(&node->wake);
}

void sr_node_ask_reload(struct sr_node *node)
{
    atomic_store(&node->is_reload_asked, true);
    sem_post(&node->wake);
}

void sr_node_audit(struct sr_node *node, const char *operation, const char *text)
{
    char now[SR_UNRECORDED_TIME_BYTES];
    char detail[1024];
    struct sr_err err = {0};
    (void)snprintf(detail, sizeof(detail), "%s: %s", sr_unrecorded_now(now), text);
    if (sr_unrecorded_add(node->dir.path, false, operation, detail, &err) != SR_OK) {
        sr_log(SR_LOG_ERROR, "node", "the audit will lack an entry", "operation=%s reason=\"%s\"",
               operation, err.text);
    }
    sem_post(&node->wake);
}

static bool record(void *arg, const char *operation, const char *detail)
{
    struct sr_node *node = arg;
    struct sr_consensus_info info;
    sr_consensus_info(node->consensus, &info);
    return info.leader != 0 && !node->is_stop_asked &&
           sr_proposer_audit(node->proposer, operation, detail, node->pages.node_name,
                             RECORD_TIMEOUT_MS) == SR_API_NONE;
}

static void wait_a_second(sem_t *wake)
{
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec++;
    (void)sem_clockwait(wake, CLOCK_MONOTONIC, &until);
}

void sr_node_attend(struct sr_node *node)
{
    while (!node->is_stop_asked && !node->restarting && !node->reencrypted &&
           node->failure != FAILURE_KNOWN) {
        if (atomic_exchange(&node->is_reload_asked, false)) {
            struct sr_config_changes changes = {0};
            (void)sr_node_reload(node, &changes, &(struct sr_err){0}); /* it logs */
        }
        bool is_drained = sr_unrecorded_drain(node->dir.path, record, node);
        const char *seal = sr_seal_unrecorded();
        if (is_drained && seal != NULL && record(node, "node.seal", seal)) {
            sr_seal_set_recorded();
        }
        if (is_drained) {
            (void)sem_wait(&node->wake);
        } else {
            wait_a_second(&node->wake);
        }
    }
}
