/* SPDX-License-Identifier: Apache-2.0
 *
 * Proposes commands on behalf of the node itself, such as changes to the membership or the backup
 * catalog, and waits for their result. The calls block, so they must not be made on an event loop.
 *
 * Consensus delivers results asynchronously, to the mailbox of an *origin* (result.h). Background
 * threads have no event loop to receive them, so a proposer provides the origin and does the
 * waiting. It has one mailbox, so its callers take turns; a task that must not wait behind others
 * needs its own proposer.
 */
#ifndef SR_NODE_CONSENSUS_PROPOSER_H
#define SR_NODE_CONSENSUS_PROPOSER_H

#include "node/consensus/consensus.h"
#include "node/consensus/result.h"
#include "proto/api_error.h"
#include "proto/command.h"

struct sr_proposer;

/* Creates a proposer. Call before consensus starts, because it adds an origin. The origins are read
 * without a lock afterward. */
struct sr_proposer *sr_proposer_new(struct sr_origins *origins);
/* Frees @proposer. Call after consensus has stopped; results can arrive until then. Accepts
 * NULL. */
void sr_proposer_free(struct sr_proposer *proposer);

/* Enables proposals. Call once, when consensus is running. It is a separate step because the
 * proposer must exist before @consensus does. */
void sr_proposer_start(struct sr_proposer *proposer, struct sr_consensus *consensus);
/* Disables proposals. Call before consensus stops. Pending and later calls return STOPPED. It waits
 * for the current caller to return, so that no caller uses consensus after that is freed. A pending
 * command may still be applied. */
void sr_proposer_stop(struct sr_proposer *proposer);

/* Proposes @command, from SR_COMMAND, on behalf of @actor. Waits until this node has applied it, it
 * is rejected, or @timeout_ms has passed (TIMED_OUT: outcome unknown). Calls are serialized.
 * Returns the result of apply, an error of sr_consensus_propose (TOO_MANY_REQUESTS if its queue is
 * full), REQUEST_TOO_LARGE if it cannot be packed, or STOPPED before sr_proposer_start and after
 * sr_proposer_stop. Any thread except an event loop.
 *
 * After TIMED_OUT, the command is not withdrawn, so retry only one that is safe to apply twice.
 * @actor names the author in the audit log. The timeout excludes the wait for other callers.
 * @command is passed by value because its origin, sequence, actor, and time are filled in. */
enum sr_api_error sr_proposer_propose(struct sr_proposer *proposer, Strongroom__Command command,
                                      const char *actor, unsigned timeout_ms);
/* The same for @count @commands, which are submitted in order, and can share a commit. Returns the
 * first error, unless the wait itself ends in TIMED_OUT or STOPPED. They are not a transaction:
 * some may be applied although another fails, and a retry after a change of leader can reorder
 * them. */
enum sr_api_error sr_proposer_propose_all(struct sr_proposer *proposer,
                                          const Strongroom__Command *commands, size_t count,
                                          const char *actor, unsigned timeout_ms);
/* Records an audit event with an @operation such as "node.unseal" and a @detail that contains no
 * secrets, because readers of the audit log see it. The outcome is always "ok". Also returns NONE
 * while auditing is off. The audit log is replicated, so even an event on a single node must be
 * proposed. */
enum sr_api_error sr_proposer_audit(struct sr_proposer *proposer, const char *operation,
                                    const char *detail, const char *actor, unsigned timeout_ms);

#endif
