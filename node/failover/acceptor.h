/* SPDX-License-Identifier: Apache-2.0
 *
 * A node's part in deciding on a promotion (decision 0138). It is an acceptor of single-decree
 * Paxos that does not trust the proposer, so each request proves its step with signed statuses:
 *
 *    call     a majority has          the node
 *    Detach   responded               stores the proposal, and freezes its log
 *    Decide   stored the proposal     accepts it
 *    Promote  accepted a promotion    records the successor, and restarts
 *    Attach   accepted a cancellation follows its leader again
 */
#ifndef SR_NODE_FAILOVER_ACCEPTOR_H
#define SR_NODE_FAILOVER_ACCEPTOR_H

#include "node/consensus/core/info.h"
#include "node/failover/statement.h"
#include "storage/mvcc/store.h"

enum sr_failover_method {
    SR_FAILOVER_DETACH,
    SR_FAILOVER_DECIDE,
    SR_FAILOVER_PROMOTE,
    SR_FAILOVER_ATTACH,
};

struct sr_failover_call {
    enum sr_failover_method method;
    const sr_failover_request *request; /* untrusted */
    const char *actor;                  /* an authenticated failover operator */
    uint64_t revocation_id;             /* of that operator's certificate */
    ProtobufCBinaryData client;         /* as in a Command */
};

/* Sets all of @status but its header and time (set those first), membership, heartbeat, ready
 * voters, and signature. It then points into @file, which must have been read before @info. Any
 * thread. */
void sr_failover_describe(const Strongroom__V1__LineageFile *file,
                          const struct sr_consensus_info *info, struct sr_store *store,
                          sr_failover_status *status);

/* Checks @call at the node that has @file and the status @own, and returns its next file, which the
 * caller frees. The caller must store that before it reports another status, and if the file is
 * detached, freeze the log first. Pure. SR_KEY: the call needs a second certificate. SR_REJECTED.
 */
int sr_failover_accept(const Strongroom__V1__LineageFile *file, const sr_failover_status *own,
                       const struct sr_verifier *verifier, const struct sr_failover_call *call,
                       Strongroom__V1__LineageFile **ret, struct sr_err *err);

#endif
