/* SPDX-License-Identifier: Apache-2.0
 *
 * DIR/joined stores the cluster's response to this node's join request. node/cluster/join.c reads
 * and writes this file. node/datadir writes one for the first member of a new cluster.
 */
#ifndef SR_NODE_DATADIR_JOINED_H
#define SR_NODE_DATADIR_JOINED_H

#include "node/config/config.h"
#include "proto/peer.pb-c.h"

/* Validates @joined: it needs IDs, and a well-formed membership that includes the joining member.
 * SR_INVALID. */
int sr_joined_check(const Strongroom__JoinReply *joined, struct sr_err *err);
/* Read and check @dir/joined. Free the result with strongroom__join_reply__free_unpacked.
 * SR_NOT_FOUND, SR_CORRUPT, SR_IO. */
int sr_joined_read(const char *dir, Strongroom__JoinReply **ret, struct sr_err *err);
/* Create @dir if it is missing, and write the file. Synced when it returns. */
int sr_joined_write(const char *dir, const Strongroom__JoinReply *joined, struct sr_err *err);
/* Copies the IDs and members into @config. SR_REJECTED: @joined belongs to a member with another
 * name. */
int sr_joined_apply(struct sr_config *config, const Strongroom__JoinReply *joined,
                    struct sr_err *err);

#endif
