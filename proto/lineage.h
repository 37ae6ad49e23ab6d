/* SPDX-License-Identifier: Apache-2.0
 *
 * Provides the lineage of a cluster: the promotions that led to it (decision 0119). All functions
 * are pure, and treat NULL as an empty lineage.
 */
#ifndef SR_PROTO_LINEAGE_H
#define SR_PROTO_LINEAGE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/cleanup.h"
#include "proto/cluster.pb-c.h"
#include "proto/limits.h"

/* A promoted cluster's log begins with two entries: the promotion, and a Raft configuration. */
#define SR_PROMOTION_ENTRIES 2

/* Whether @promotion, which is not NULL, is within its limits. Does not verify its signature. */
bool sr_promotion_is_valid(const Strongroom__Promotion *promotion);
/* Whether @lineage is within its limits, and each promotion continues the one before it. */
bool sr_lineage_is_valid(const Strongroom__Lineage *lineage);
/* Returns the newest promotion, or NULL. */
Strongroom__Promotion *sr_lineage_last(const Strongroom__Lineage *lineage);
/* Returns the promotion that superseded the cluster @cluster_id, or NULL. */
const Strongroom__Promotion *sr_lineage_successor(const Strongroom__Lineage *lineage,
                                                  uint64_t cluster_id);
/* Returns @lineage with @restored, which may be NULL. The result borrows from both. */
Strongroom__Lineage sr_lineage_with(const Strongroom__Lineage *lineage,
                                    Strongroom__SignedGeneration *restored);
/* Returns the term of the newest promotion, which orders the lineages of one cluster; 0: none. */
uint64_t sr_lineage_term(const Strongroom__Lineage *lineage);
/* Whether @member took part in @promotion. */
bool sr_promotion_has_voter(const Strongroom__Promotion *promotion, uint64_t member);
/* Returns a copy, or NULL for NULL. Free it with sr_lineage_free, which accepts NULL. */
Strongroom__Lineage *sr_lineage_copy(const Strongroom__Lineage *lineage);
void sr_lineage_free(Strongroom__Lineage *lineage);
SR_DEFINE_AUTO_PTR(sr_lineage_free, Strongroom__Lineage *);

/* Whether members of this cluster can be promoted: it has a standby, or was promoted before. */
bool sr_membership_allows_promotion(const Strongroom__Membership *membership);

#endif
