/* SPDX-License-Identifier: Apache-2.0
 *
 * Orders the clusters that have held one store (decision 0200).
 *
 * A restore, a recovery, and a promotion each create a cluster, and the old one may return. Descent
 * cannot decide between them, because two restores of one backup are siblings. So each cluster has
 * a generation, and the highest is current, whatever it descends from.
 *
 * All functions are pure.
 */
#ifndef SR_PROTO_GENERATION_H
#define SR_PROTO_GENERATION_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/cluster.pb-c.h"

/* Numbers stay below this, so that adding one cannot overflow, and they fit a JSON number. */
#define SR_GENERATION_NUMBER_MAX (UINT64_C(1) << 53)
/* A restore or a recovery gets the next multiple of this, and a promotion the next number. So it
 * also supersedes later promotions of the old standbys, which it may have no CA to verify (decision
 * 0212). */
#define SR_GENERATION_RESTORE_STEP 100
#define SR_GENERATION_TEXT_BYTES   64

/* Returns the generation of the cluster @cluster_id, which is the first of its store. */
Strongroom__Generation sr_generation_first(uint64_t cluster_id);
/* Returns the number of a restore or a recovery that has seen none above @highest. */
uint64_t sr_generation_restored_number(uint64_t highest);
/* Returns the generation of the cluster that @promotion creates. */
Strongroom__Generation sr_generation_of_promotion(const Strongroom__Promotion *promotion);
/* Returns the generation of the last takeover in the valid @lineage, which may be NULL. Its number
 * is 0 if there is none. */
Strongroom__Generation sr_generation_of_lineage(const Strongroom__Lineage *lineage);
/* Returns the generation of the cluster @cluster_id, which has @membership. @lineage is that of the
 * membership, or that of the node's data directory, which can be ahead of it. */
Strongroom__Generation sr_generation_of(const Strongroom__Membership *membership,
                                        const Strongroom__Lineage *lineage, uint64_t cluster_id);

/* Whether @generation, which may be NULL, is present and within its limits. */
bool sr_generation_is_valid(const Strongroom__Generation *generation);
/* Whether @restored, which may be NULL, is absent or within its limits. Verifies no signature. */
bool sr_signed_generation_is_valid(const Strongroom__SignedGeneration *restored);
bool sr_generation_equals(const Strongroom__Generation *a, const Strongroom__Generation *b);
/* Whether @a supersedes @b. Generations of different stores have no order. */
bool sr_generation_is_higher(const Strongroom__Generation *a, const Strongroom__Generation *b);

/* Formats "cluster ID (generation NUMBER)". Returns @out. */
const char *sr_generation_text(const Strongroom__Generation *generation,
                               char out[SR_GENERATION_TEXT_BYTES]);

#endif
