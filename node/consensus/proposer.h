/* SPDX-License-Identifier: Apache-2.0
 *
 * Proposes commands on behalf of the node itself, such as changes to the membership or the backup
 * catalog, and waits for their result. The calls block, so they must not be made on an event loop.
 */
#ifndef SR_NODE_CONSENSUS_PROPOSER_H
#define SR_NODE_CONSENSUS_PROPOSER_H

#include "node/consensus/consensus.h"
#include "node/consensus/result.h"
#include "proto/api_error.h"
#include "proto/audit.pb-c.h"
#include "proto/backup.pb-c.h"
#include "proto/cluster.pb-c.h"
#include "proto/policy.pb-c.h"
#include "proto/subjects.pb-c.h"

struct sr_proposer;

/* Creates a proposer. Call before consensus starts, because it adds an origin. */
struct sr_proposer *sr_proposer_new(struct sr_origins *origins);
/* Frees @proposer. Call after consensus has stopped; results can arrive until then. Accepts
 * NULL. */
void sr_proposer_free(struct sr_proposer *proposer);

/* Enables proposals. Call once, when consensus is running. */
void sr_proposer_start(struct sr_proposer *proposer, struct sr_consensus *consensus);
/* Disables proposals. Call before consensus stops. Pending and later calls return STOPPED. */
void sr_proposer_stop(struct sr_proposer *proposer);

/* Proposes @change on behalf of @actor, which the command records. Waits until this node has
 * applied it, it is rejected, or @timeout_ms has passed (TIMED_OUT: outcome unknown). Calls are
 * serialized. Returns STOPPED before sr_proposer_start. Any thread except an event loop. */
enum sr_api_error sr_proposer_change(struct sr_proposer *proposer,
                                     const Strongroom__ClusterChange *change, const char *actor,
                                     unsigned timeout_ms);

/* The same for the backup catalog. */
enum sr_api_error sr_proposer_backup(struct sr_proposer *proposer,
                                     const Strongroom__BackupChange *change, const char *actor,
                                     unsigned timeout_ms);
/* The same for the erasure state. */
enum sr_api_error sr_proposer_erasure(struct sr_proposer *proposer,
                                      const Strongroom__ErasureChange *change, const char *actor,
                                      unsigned timeout_ms);
/* The same for the policy. */
enum sr_api_error sr_proposer_policy(struct sr_proposer *proposer,
                                     const Strongroom__V1__PolicyChange *change, const char *actor,
                                     unsigned timeout_ms);
/* The same for a compaction to @revision, as a client would request it. */
enum sr_api_error sr_proposer_compact(struct sr_proposer *proposer, int64_t revision,
                                      const char *actor, unsigned timeout_ms);
/* The same for the audit log. */
enum sr_api_error sr_proposer_audit_change(struct sr_proposer *proposer,
                                           const Strongroom__V1__AuditChange *change,
                                           const char *actor, unsigned timeout_ms);
/* Records an audit event with an @operation such as "node.unseal" and a @detail that contains no
 * secrets. Also returns NONE while auditing is off. */
enum sr_api_error sr_proposer_audit(struct sr_proposer *proposer, const char *operation,
                                    const char *detail, const char *actor, unsigned timeout_ms);

#endif
