/* SPDX-License-Identifier: Apache-2.0
 *
 * What the two files share that turn frames into messages of libraft.
 */
#ifndef SR_NODE_CONSENSUS_CORE_RAFT_DECODE_H
#define SR_NODE_CONSENSUS_CORE_RAFT_DECODE_H

#include "node/consensus/core/internal.h"

/* ---- raft_decode_append.c ---- */

/* Count a message of @peer that breaks a rule, and log @reason. */
void sr_core_reject_message(struct sr_core *core, const struct sr_core_peer *peer,
                            const char *reason);
/* Give @message to libraft, as one from @peer. */
void sr_core_deliver(struct sr_core *core, struct sr_core_peer *peer, struct raft_message *message);
/* Check @message, whose entries have their data in @payload, and deliver what libraft can take. */
void sr_core_decode_append(struct sr_core *core, struct sr_core_peer *peer,
                           const Strongroom__AppendEntries *message, struct sr_bytes payload);
/* The same for a follower's answer. */
void sr_core_decode_append_result(struct sr_core *core, struct sr_core_peer *peer,
                                  const Strongroom__AppendEntriesResult *message);

#endif
