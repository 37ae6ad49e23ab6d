/* SPDX-License-Identifier: Apache-2.0
 *
 * A fake node for the admin port. It implements the functions that node/admin calls in other
 * modules, backed by one struct.
 */
#ifndef SR_TESTS_UNIT_NODE_ADMIN_FAKES_H
#define SR_TESTS_UNIT_NODE_ADMIN_FAKES_H

#include "node/admin/admin.h"

struct fake_node {
    struct sr_consensus_info info;
    struct sr_consensus_metrics consensus;
    struct sr_raftlog_metrics log;
    struct sr_store_metrics store;
    struct sr_cluster_overview overview;
    unsigned alarms; /* the SR_ALARM_ bits that are in effect */
    struct sr_peer_metrics peers[3];
    struct sr_rpc_metrics rpc;
    struct sr_watch_metrics watches;
    struct sr_stage_metrics stages;
    struct sr_snapshot_sender_metrics snapshot_sender;
    struct sr_snapshot_receiver_metrics snapshot_receiver;
    struct sr_member_progress progress[3];
    size_t progress_count;
    bool has_membership; /* membership: n1, n2, n3 in zones a, b, c, with an alarm for n3 */
    int store_status;
    bool has_space;
    atomic_bool stopping;
};

extern struct fake_node fake;

/* Resets the node to a healthy follower in a cluster of three. */
void fake_reset(void);
struct sr_admin_options fake_options(void);

#endif
