/* SPDX-License-Identifier: Apache-2.0
 *
 * Decides, on the member that receives it, whether to admit a request for a repair (decision 0366).
 */
#ifndef SR_NODE_CLUSTER_REPAIR_ADMISSION_H
#define SR_NODE_CLUSTER_REPAIR_ADMISSION_H

#include "node/consensus/consensus.h"
#include "node/peer/bulk.h"

/* All pointers are borrowed. */
struct sr_repair_admission {
    const char *data_dir; /* of the receiver */
    struct sr_store *store;
    const struct sr_consensus *consensus;
    const struct sr_tls_files *tls; /* of the peer port */
    uint64_t cluster_id;            /* the original one */
    const Strongroom__Membership *membership;
    const Strongroom__MemberInfo *member;   /* for whose name the node has a certificate */
    const Strongroom__JoinRequest *request; /* has a RepairRequest */
    const struct sr_bulk *bulk;             /* on which it has arrived */
};

/* Checks everything but the certificate, and on success fills in @ret, which the caller proposes at
 * the membership's epoch. Blocks for a probe, on the thread of the connection. SR_KEY: the request
 * has no proof. SR_REJECTED: waiting does not help. SR_AGAIN: not now, or not through this node. */
int sr_repair_admit(const struct sr_repair_admission *admission, Strongroom__Repair *ret,
                    struct sr_err *err);

/* Returns the disk space that a node needs for a copy of @store. Any thread. */
uint64_t sr_repair_copy_bytes(struct sr_store *store);

/* Checks only the proof of the master key, for a request that was admitted before. SR_KEY,
 * SR_REJECTED, SR_AGAIN. */
int sr_repair_check_proofs(const struct sr_repair_admission *admission, struct sr_err *err);

#endif
