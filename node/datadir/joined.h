/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads and writes DIR/joined, which stores the cluster's response to this node's join request.
 *
 * An initial member derives its IDs from the configuration. A later one gets them from the cluster,
 * and needs them and its peers' addresses at every start, before it can open any state.
 * node/cluster/join.c writes the file after a join. create.c writes one for the first member of a
 * restored, recovered, or imported cluster, whose IDs are random.
 */
#ifndef SR_NODE_DATADIR_JOINED_H
#define SR_NODE_DATADIR_JOINED_H

#include "node/config/config.h"
#include "proto/peer.pb-c.h"

/* Validates @joined: it needs IDs, and a well-formed membership that includes the joining member.
 * SR_INVALID. */
int sr_joined_check(const Strongroom__JoinReply *joined, struct sr_err *err);
/* Reads and validates @dir/joined. Free the result with sr_message_free. Errors: SR_NOT_FOUND,
 * SR_CORRUPT, SR_IO. */
int sr_joined_read(const char *dir, Strongroom__JoinReply **ret, struct sr_err *err);
/* Creates @dir if it is missing, and writes and syncs the file. */
int sr_joined_write(const char *dir, const Strongroom__JoinReply *joined, struct sr_err *err);
/* Copies the IDs and members of the valid @joined into @config. The node's own addresses stay as
 * configured, because they may have changed since the join. SR_REJECTED: @joined belongs to a
 * member with another name. */
int sr_joined_apply(struct sr_config *config, const Strongroom__JoinReply *joined,
                    struct sr_err *err);

#endif
