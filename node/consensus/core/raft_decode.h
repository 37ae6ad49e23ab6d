/* SPDX-License-Identifier: Apache-2.0
 *
 * What the two files share that turn frames into messages of libraft.
 */
#ifndef SR_NODE_CONSENSUS_CORE_RAFT_DECODE_H
#define SR_NODE_CONSENSUS_CORE_RAFT_DECODE_H

#include "node/consensus/core/internal.h"

/* ---- raft_decode_append.c ---- */

/* Counts an invalid message from @peer, and logs @reason. */
void sr_core_reject_message(struct sr_core *core, const struct sr_core_peer *peer,
                            const char *reason);
/* Passes @message from @peer to libraft. */
void sr_core_deliver(struct sr_core *core, struct sr_core_peer *peer, struct raft_message *message);
/* Validates @message, whose entry data is in @payload, and delivers what libraft can accept. */
void sr_core_decode_append(struct sr_core *core, struct sr_core_peer *peer,
                           const Strongroom__AppendEntries *message, struct sr_bytes payload);
/* The same for a follower's response. */
void sr_core_decode_append_result(struct sr_core *core, struct sr_core_peer *peer,
                                  const Strongroom__AppendEntriesResult *message);

#endif
