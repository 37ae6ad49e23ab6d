/* SPDX-License-Identifier: Apache-2.0
 *
 * The part of strongroomd --check that detects a removed member.
 */
#ifndef SR_NODE_REMOVAL_CHECK_H
#define SR_NODE_REMOVAL_CHECK_H

#include "node/config/config.h"
#include "node/datadir/datadir.h"
#include "storage/mvcc/store.h"

/* Returns SR_REMOVED if @store, or a majority of the other members, shows that the stopped member
 * of @dir was removed. Blocks for a few seconds for each member that does not respond. */
int sr_removal_check(const struct sr_config *config, const struct sr_datadir *dir,
                     struct sr_store *store, struct sr_err *err);

#endif
