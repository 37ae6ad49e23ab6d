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
#include "proto/command.h"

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

/* Proposes @command, from SR_COMMAND, on behalf of @actor. Waits until this node has
 * applied it, it is rejected, or @timeout_ms has passed (TIMED_OUT: outcome unknown). Calls are
 * serialized. Returns STOPPED before sr_proposer_start. Any thread except an event loop. */
enum sr_api_error sr_proposer_propose(struct sr_proposer *proposer, Strongroom__Command command,
                                      const char *actor, unsigned timeout_ms);
/* The same for @count @commands, in order, which can share a commit. Returns the first error. */
enum sr_api_error sr_proposer_propose_all(struct sr_proposer *proposer,
                                          const Strongroom__Command *commands, size_t count,
                                          const char *actor, unsigned timeout_ms);
/* Records an audit event with an @operation such as "node.unseal" and a @detail that contains no
 * secrets. Also returns NONE while auditing is off. */
enum sr_api_error sr_proposer_audit(struct sr_proposer *proposer, const char *operation,
                                    const char *detail, const char *actor, unsigned timeout_ms);

#endif
