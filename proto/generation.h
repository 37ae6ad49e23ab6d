/* SPDX-License-Identifier: Apache-2.0
 *
 * Orders the clusters that have held one store (decision 0200). A store is a first cluster and all
 * clusters that have taken over from it, and has the ID of that first cluster.
 *
 * There are three kinds of takeovers: a restore from backups, a recovery from disks, and a
 * promotion of standbys. Each creates a cluster, and the old one may return. Descent cannot decide
 * between them, because two restores of one backup are siblings. So each cluster has a generation:
 * a number, a start time, and its ID, compared in that order. The highest is current, whatever it
 * descends from, and a lower one stops for good when it learns of that.
 *
 * A lineage records the takeovers that led to a cluster. A signed generation is that of a restore
 * or a recovery, with the operator's signatures, without which it stops no cluster.
 *
 * All functions are pure. They return messages by value, which need not be freed.
 */
#ifndef SR_PROTO_GENERATION_H
#define SR_PROTO_GENERATION_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/cluster.pb-c.h"

/* Numbers stay below this, so that adding one cannot overflow, and they fit a JSON number. */
#define SR_GENERATION_NUMBER_MAX (UINT64_C(1) << 53)
/* A restore or a recovery gets the next multiple of this, and a promotion the next number. So a
 * restore also supersedes later promotions of the old standbys, as long as their numbers stay below
 * that multiple. The restored cluster may have no CA to verify such a promotion, so both would
 * serve if the promotion were higher (decision 0212). */
#define SR_GENERATION_RESTORE_STEP 100
#define SR_GENERATION_TEXT_BYTES   64

/* Returns the generation of the cluster @cluster_id, which is the first of its store. */
Strongroom__Generation sr_generation_first(uint64_t cluster_id);
/* Returns the number of a restore or a recovery that has seen none above @highest. */
uint64_t sr_generation_restored_number(uint64_t highest);
/* Returns the generation of the cluster that @promotion creates. A rehearsal becomes the first
 * generation of another store, so that an exercise cannot stop production. */
Strongroom__Generation sr_generation_of_promotion(const Strongroom__Promotion *promotion);
/* Returns the generation of the last takeover in the valid @lineage, which may be NULL. Its number
 * is 0 if there is none. */
Strongroom__Generation sr_generation_of_lineage(const Strongroom__Lineage *lineage);
/* Returns the generation of the cluster @cluster_id, which has @membership. @lineage is that of the
 * membership, or that of the node's data directory, which can be ahead of it. That happens when the
 * node has followed a promotion, but has not applied its log entry yet. */
Strongroom__Generation sr_generation_of(const Strongroom__Membership *membership,
                                        const Strongroom__Lineage *lineage, uint64_t cluster_id);

/* Whether @generation, which may be NULL, is present and within its limits. */
bool sr_generation_is_valid(const Strongroom__Generation *generation);
/* Whether @restored is within its limits. NULL is valid, because a cluster that was never restored
 * has none. Signatures are verified in storage/backup/takeover/takeover_key.h, which relies on the
 * sizes that are checked here. */
bool sr_signed_generation_is_valid(const Strongroom__SignedGeneration *restored);
bool sr_generation_equals(const Strongroom__Generation *a, const Strongroom__Generation *b);
/* Whether @a supersedes @b. Generations of different stores have no order. The result is then false
 * in both directions, so that unrelated clusters never stop each other. */
bool sr_generation_is_higher(const Strongroom__Generation *a, const Strongroom__Generation *b);

/* Formats "cluster ID (generation NUMBER)". Returns @out. */
const char *sr_generation_text(const Strongroom__Generation *generation,
                               char out[SR_GENERATION_TEXT_BYTES]);

#endif
