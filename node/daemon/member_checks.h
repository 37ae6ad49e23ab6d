/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks with the other members whether a node may start.
 */
#ifndef SR_NODE_DAEMON_MEMBER_CHECKS_H
#define SR_NODE_DAEMON_MEMBER_CHECKS_H

#include "node/config/config.h"
#include "node/datadir/datadir.h"
#include "storage/mvcc/store.h"

/* Returns SR_REMOVED if @store, or a majority of the other members, shows that the stopped member
 * of @dir was removed. Blocks for a few seconds for each member that does not respond. */
int sr_removal_check(const struct sr_config *config, const struct sr_datadir *dir,
                     struct sr_store *store, struct sr_err *err);

/* Returns SR_EXISTS if this is the first start of a restored, recovered, or imported cluster, and a
 * node for which it has reserved a slot runs in another one. Clients would then write to both. The
 * peer port must be open, so that of two such nodes at least one sees the other. Blocks likewise.
 */
int sr_first_member_check(const struct sr_config *config, const struct sr_datadir *dir,
                          struct sr_store *store, struct sr_err *err);

#endif
