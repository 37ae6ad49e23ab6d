/* SPDX-License-Identifier: Apache-2.0
 *
 * Applies the commands that create, drop, and build indexes, which find records by a field of their
 * values. Scanning all records in one command would stall apply. So a request only starts the work,
 * and the leader proposes bounded steps until it is complete.
 *
 * Apply thread. A status is SR_OK, SR_COMMAND_REJECTED, or a failure of the store
 * (step_internal.h).
 */
#ifndef SR_STORAGE_STATE_POLICY_CHANGE_INDEX_COMMAND_H
#define SR_STORAGE_STATE_POLICY_CHANGE_INDEX_COMMAND_H

#include "base/buf.h"
#include "base/err.h"
#include "proto/policy.pb-c.h"

struct sr_policy_step;
struct sr_store;

/* Starts to build the index of @request. An index reveals facts about its records, such as
 * duplicates. So if they are protected, and the caller may not read them, the request becomes a
 * pending action, which waits for a second administrator. The next state
 * borrows @request. SR_OK does not mean that the index is ready. Repeating a definition succeeds,
 * so that a client can retry, unless that index is being dropped. Another definition under an
 * existing index's name is rejected. */
int sr_index_request_create(struct sr_policy_step *step,
                            Strongroom__V1__IndexCreateRequest *request);
/* Appends the end of the error's text for a @request that was rejected with INDEX_INVALID: its
 * invalid member, and for a path the position. */
void sr_index_describe_invalid(const Strongroom__V1__IndexCreateRequest *request,
                               struct sr_buf *detail);
/* Starts to drop the index of @request. For a unique index that is ready, that is a pending action,
 * because duplicates that are written without the index would stay. Any other index guarantees
 * nothing about the records, and can be built again. */
int sr_index_request_drop(struct sr_policy_step *step,
                          const Strongroom__V1__IndexDropRequest *request);
/* Continues a build or a drop by @cost units of work, at most SR_INDEX_STEP_COST. It is rejected if
 * that exceeds the work limit of its Raft log entry. It gets no audit entry, because the request
 * has one. It names no index, because apply selects the next one, drops first, since they free
 * space. The steps pass through the log because an index can reject a put, so all members must
 * agree on how far it is built. */
int sr_index_continue(struct sr_policy_step *step, size_t cost);
/* Any thread. For pacing, these return how long the last such step took on this node, and whether
 * it has nearly filled the memtable while the previous one is still being flushed. */
uint64_t sr_index_step_ns(const struct sr_store *store);
bool sr_index_awaits_flush(const struct sr_store *store);

/* These add a pending @action to the audit entry, and carry it out. The indexes may have changed
 * since the request, so carrying it out can be rejected. Describing is separate because a
 * cancellation is audited too, and has only the action's ID. Carrying out only marks the index, and
 * leaves the whole scan to the leader's steps, because that command has not been charged for
 * one. */
void sr_index_describe_create(const struct sr_policy_step *step,
                              const Strongroom__V1__PendingAction *action);
int sr_index_carry_out_create(struct sr_policy_step *step, Strongroom__V1__PendingAction *action);
void sr_index_describe_drop(const struct sr_policy_step *step,
                            const Strongroom__V1__PendingAction *action);
int sr_index_carry_out_drop(struct sr_policy_step *step, Strongroom__V1__PendingAction *action);

#endif
