/* SPDX-License-Identifier: Apache-2.0
 *
 * What the reads of any member (reads.c) share with the leader's round (reads_leader.c).
 */
#ifndef SR_NODE_CONSENSUS_CORE_READS_INTERNAL_H
#define SR_NODE_CONSENSUS_CORE_READS_INTERNAL_H

#include "node/consensus/core/internal.h"

/* ---- reads.c ---- */

/* Assigns @index to all reads of the round. @reply is the leader's, or NULL on the leader. */
void sr_core_reads_set_index(struct sr_core *core, uint64_t index,
                             const Strongroom__ReadIndexReply *reply);
/* Requeues the reads of a failed round. */
void sr_core_reads_abort_round(struct sr_core *core);

/* ---- reads_leader.c ---- */

/* Rejects request @round of @peer. */
void sr_core_reads_reject(struct sr_core *core, struct sr_core_peer *peer, uint64_t round);
/* Probes the voters that have not confirmed the term in this round, unless they are skipped. */
void sr_core_reads_probe(struct sr_core *core);
/* Rejects the pending requests of all peers. */
void sr_core_reads_reject_peers(struct sr_core *core);
/* On the leader: finishes a confirmed round, and starts one if reads are waiting. */
void sr_core_reads_leader_step(struct sr_core *core);

#endif
