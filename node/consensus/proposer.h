/* SPDX-License-Identifier: Apache-2.0
 *
 * Changes that a node proposes on its own account, and whose outcome it waits for: of the cluster
 * record, and of the backup catalogue. For threads that may block, never for a loop.
 */
#ifndef SR_NODE_CONSENSUS_PROPOSER_H
#define SR_NODE_CONSENSUS_PROPOSER_H

#include "node/consensus/consensus.h"
#include "node/consensus/result.h"
#include "proto/api_error.h"
#include "proto/audit.pb-c.h"
#include "proto/backup.pb-c.h"
#include "proto/cluster.pb-c.h"
#include "proto/subjects.pb-c.h"

struct sr_proposer;

/* Call it before consensus starts, since it adds an origin. */
struct sr_proposer *sr_proposer_new(struct sr_origins *origins);
/* Call it after consensus has stopped: until then, answers may come. NULL is fine. */
void sr_proposer_free(struct sr_proposer *proposer);

/* Call it once, when consensus runs. */
void sr_proposer_start(struct sr_proposer *proposer, struct sr_consensus *consensus);
/* Call it before consensus stops. Whoever waits gets STOPPED, and so does each later call. */
void sr_proposer_stop(struct sr_proposer *proposer);

/* Propose @change in the name of @actor, which the command records. Wait until this node has
 * applied it, or it is refused, or @timeout_ms are over (TIMED_OUT: outcome unknown). Callers take
 * turns. Before the start it returns STOPPED. Any thread but a loop. */
enum sr_api_error sr_proposer_change(struct sr_proposer *proposer,
                                     const Strongroom__ClusterChange *change, const char *actor,
                                     unsigned timeout_ms);

/* The same for the backup catalogue. */
enum sr_api_error sr_proposer_backup(struct sr_proposer *proposer,
                                     const Strongroom__BackupChange *change, const char *actor,
                                     unsigned timeout_ms);
/* The same for the record of erasures. */
enum sr_api_error sr_proposer_erasure(struct sr_proposer *proposer,
                                      const Strongroom__ErasureChange *change, const char *actor,
                                      unsigned timeout_ms);
/* The same for a sample of the revision-to-time index. */
enum sr_api_error sr_proposer_revision_time(struct sr_proposer *proposer, int64_t revision,
                                            uint64_t time_ms, const char *actor,
                                            unsigned timeout_ms);
/* The same for a compaction to @revision, as a client asks for it. */
enum sr_api_error sr_proposer_compact(struct sr_proposer *proposer, int64_t revision,
                                      const char *actor, unsigned timeout_ms);
/* The same for the audit log. */
enum sr_api_error sr_proposer_audit_change(struct sr_proposer *proposer,
                                           const Strongroom__V1__AuditChange *change,
                                           const char *actor, unsigned timeout_ms);
/* Put an event into the audit log: @operation as "node.unseal", and a @detail without secrets. NONE
 * also while the audit is off. */
enum sr_api_error sr_proposer_audit(struct sr_proposer *proposer, const char *operation,
                                    const char *detail, const char *actor, unsigned timeout_ms);

#endif
