/* SPDX-License-Identifier: Apache-2.0
 *
 * What the reads of any member (reads.c) share with the leader's round (reads_leader.c).
 */
#ifndef SR_NODE_CONSENSUS_CORE_READS_INTERNAL_H
#define SR_NODE_CONSENSUS_CORE_READS_INTERNAL_H

#include "node/consensus/core/internal.h"

/* ---- reads.c ---- */

/* The round has found @index for all reads in it. @reply: of the leader; NULL: we lead. */
void sr_core_reads_set_index(struct sr_core *core, uint64_t index,
                             const Strongroom__ReadIndexReply *reply);
/* The round has failed: its reads wait for the next one. */
void sr_core_reads_abort_round(struct sr_core *core);

/* ---- reads_leader.c ---- */

/* Refuse the question @round of @peer. */
void sr_core_reads_reject(struct sr_core *core, struct sr_core_peer *peer, uint64_t round);
/* Ask the voters that have not confirmed our term in this round, unless they are spared. */
void sr_core_reads_probe(struct sr_core *core);
/* Refuse all peers that wait for an index. */
void sr_core_reads_reject_peers(struct sr_core *core);
/* One turn on the leader: begin a round if anybody waits, and finish one that is confirmed. */
void sr_core_reads_leader_step(struct sr_core *core);

#endif
