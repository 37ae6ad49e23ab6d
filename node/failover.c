/* SPDX-License-Identifier: Apache-2.0
 *
 * The running node's part in a promotion (decision 0119): it detaches, records a successor, and
 * restarts. The next start does the rest (node/failover/startup.h).
 */
#include <stdio.h>

#include "base/clock.h"
#include "node/failover/startup.h"
#include "node/node_internal.h"
#include "proto/lineage.h"

#define DETACH_TIMEOUT_MS 10000
#define POLL_MS           5

/* Survives the restart within the process. After a crash, the operator repeats the command. */
static struct sr_promotion_request requested;

int sr_node_resolve_lineage(struct sr_node *node, struct sr_err *err)
{
    struct sr_failover_storage storage = {node->store, node->log, &node->log_state};
    int status =
        sr_failover_start(&node->dir, &storage, requested.cluster_id != 0 ? &requested : NULL, err);
    if (status != SR_NO_SPACE) {
        requested = (struct sr_promotion_request){0};
    }
    node->is_detached = node->dir.lineage->detached;
    return status;
}

/* The caller holds the failover mutex. */
static int write_file(struct sr_node *node, bool is_detached, struct sr_err *err)
{
    Strongroom__V1__LineageFile file = STRONGROOM__V1__LINEAGE_FILE__INIT;
    file.lineage = node->dir.lineage->lineage;
    file.detached = is_detached;
    file.successor = node->successor;
    return sr_lineage_file_write(node->dir.path, &file, err);
}

/* ---- Detaching ---- */

/* Waits until the log and the state are final and durable, so that a crash changes neither. */
static int await_final_position(struct sr_node *node, struct sr_err *err)
{
    for (unsigned ms = 0; ms < DETACH_TIMEOUT_MS; ms += POLL_MS) {
        struct sr_consensus_info info;
        sr_consensus_info(node->consensus, &info);
        uint64_t applied = sr_store_applied_index(node->store);
        if (info.is_detached && sr_store_durable_index(node->store) == applied) {
            return SR_OK;
        }
        if (info.is_detached) {
            sr_consensus_flush(node->consensus, applied);
        }
        if (!sr_clock_sleep(POLL_MS, &node->stopping)) {
            break;
        }
    }
    return sr_err_set(err, SR_AGAIN, "the node has not finished writing its log and its state");
}

int sr_node_detach(void *arg, bool is_detached, const char *actor, struct sr_err *err)
{
    struct sr_node *node = arg;
    char detail[300];
    pthread_mutex_lock(&node->failover_mutex);
    if (node->stopping || node->restarting) { /* consensus may be gone: see sr_node_stop */
        pthread_mutex_unlock(&node->failover_mutex);
        return sr_err_set(err, SR_AGAIN, "the node is stopping or restarting");
    }
    bool is_change = node->is_detached != is_detached;
    int status = SR_OK;
    if (is_change && is_detached) {
        sr_consensus_detach(node->consensus, true);
        status = await_final_position(node, err);
    }
    status = status == SR_OK && is_change ? write_file(node, is_detached, err) : status;
    node->is_detached = status == SR_OK ? is_detached : node->is_detached;
    sr_consensus_detach(node->consensus, node->is_detached);
    pthread_mutex_unlock(&node->failover_mutex);
    if (status == SR_OK && is_change) {
        sr_log(SR_LOG_WARN, "failover",
               is_detached ? "detached from the cluster for a promotion"
                           : "promotion canceled; following the leader again",
               "actor=\"%s\"", actor);
        (void)snprintf(detail, sizeof(detail), "by %s", actor);
        sr_node_audit(node, is_detached ? "node.detach" : "node.attach", detail);
    }
    return status;
}

/* ---- Restarting ---- */

bool sr_node_promote(void *arg, const struct sr_promotion_request *request)
{
    struct sr_node *node = arg;
    if (pthread_mutex_trylock(&node->failover_mutex) != 0) {
        return false;
    }
    bool is_accepted = node->is_detached && !atomic_exchange(&node->restarting, true);
    if (is_accepted) {
        requested = *request;
    }
    pthread_mutex_unlock(&node->failover_mutex);
    sem_post(&node->wake);
    return is_accepted;
}

void sr_node_on_successor(void *arg, const Strongroom__Lineage *lineage)
{
    struct sr_node *node = arg;
    node->successor = sr_lineage_copy(lineage);
}

int sr_node_record_successor(struct sr_node *node, struct sr_err *err)
{
    atomic_store(&node->stopping, true); /* ends a wait in sr_node_detach */
    pthread_mutex_lock(&node->failover_mutex);
    int status = write_file(node, node->is_detached, err);
    pthread_mutex_unlock(&node->failover_mutex);
    return status;
}
