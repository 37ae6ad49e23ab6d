/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements a node's part in deciding on a promotion, which makes the standbys of a region a new
 * cluster (decision 0138). If the command alone chose the standby whose log continues, a rerun or a
 * second operator could split the region into two clusters.
 *
 * So the standbys agree on one decision with single-decree Paxos. Each is an acceptor, and stores
 * its promises in DIR/lineage. It does not trust the command, which is the proposer, so each
 * request proves its step with statuses that the standbys have signed:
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
    /* A Promote call must be signed under this name. An approval must have another, or one person
     * could give both signatures. */
    const char *actor; /* an authenticated failover operator */
    /* These identify the operator's certificate and its key. A standby may have missed a revocation
     * or a binding, so the daemon also compares them with those in the backups. */
    uint64_t revocation_id;
    const uint8_t *key_fingerprint; /* as in proto/identity.h */
    /* Describes the connection for the audit log, as in a Command. Promote stores it, because the
     * audit entry is written only after the restart. */
    ProtobufCBinaryData client;
};

/* Fills in @status from @file, @info, and @store. The caller sets its header and time before, and
 * is responsible for its membership, heartbeat, ready voters, and signature. @status then points
 * into @file. Any thread.
 *
 * Read @file before @info. Otherwise the status could show a detached node, whose position counts
 * as final, with a position from before it detached. */
void sr_failover_describe(const Strongroom__V1__LineageFile *file,
                          const struct sr_consensus_info *info, struct sr_store *store,
                          sr_failover_status *status);

/* Checks @call at the node that has @file and the status @own, and returns its next file, which the
 * caller frees. The function does no I/O, so the simulator runs the same rules.
 *
 * The caller must store the file before it reports another status, because other nodes rely on that
 * status as a promise. If the file is detached, the caller must first freeze the log, because the
 * decision names the exact position at which the new cluster continues.
 *
 * Returns SR_KEY if the call has an invalid second certificate, or lacks one that it needs, and
 * SR_REJECTED if it breaks another rule. The command gives up after the first, and tries again
 * after the second. An error leaves @ret unset, and promises nothing. A second person must approve
 * a call without a majority, or against a running cluster, so that one stolen certificate is not
 * enough for those. */
int sr_failover_accept(const Strongroom__V1__LineageFile *file, const sr_failover_status *own,
                       const struct sr_verifier *verifier, const struct sr_failover_call *call,
                       Strongroom__V1__LineageFile **ret, struct sr_err *err);

#endif
