/* SPDX-License-Identifier: Apache-2.0
 *
 * What the main thread does while the node runs.
 */
#include "node/node_internal.h"
#include "node/reload.h"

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

void sr_node_attend(struct sr_node *node)
{
    while (!node->is_stop_asked && !node->restarting && node->failure != FAILURE_KNOWN) {
        if (atomic_exchange(&node->is_reload_asked, false)) {
            struct sr_config_changes changes = {0};
            (void)sr_node_reload(node, &changes, &(struct sr_err){0}); /* it logs */
        }
        (void)sem_wait(&node->wake);
    }
}
