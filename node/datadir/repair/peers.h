/* SPDX-License-Identifier: Apache-2.0
 *
 * Manages DIR/repair-peers, which lists the other members, and states whether this one may repair
 * itself. A node that is corrupt or sealed cannot read that from its state. All functions block;
 * any thread.
 */
#ifndef SR_NODE_DATADIR_REPAIR_PEERS_H
#define SR_NODE_DATADIR_REPAIR_PEERS_H

#include <stdbool.h>

#include "base/err.h"
#include "proto/peer.pb-c.h"

/* Stores the members of @membership other than @self, or removes the file if there are none. SR_IO,
 * SR_NO_SPACE. */
int sr_repair_peers_write(const char *dir, const Strongroom__Membership *membership, uint64_t self,
                          bool is_repairable, struct sr_err *err);
/* Reads them, unvalidated. Free @ret with sr_message_free. SR_NOT_FOUND, SR_CORRUPT, SR_IO. */
int sr_repair_peers_read(const char *dir, Strongroom__RepairPeersFile **ret, struct sr_err *err);
/* Whether the member could be repaired when it last ran, according to that file. */
bool sr_repair_is_expected(const char *dir);

#endif
