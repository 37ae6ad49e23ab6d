/* SPDX-License-Identifier: Apache-2.0
 *
 * The services of the client API: etcd's KV, Cluster and Maintenance, strongroom.v1, and gRPC
 * health. They check requests, propose writes, read, and answer. Each client loop has its own
 * struct sr_api, which owns the calls that wait.
 */
#ifndef SR_NODE_API_API_H
#define SR_NODE_API_API_H

#include "node/api/auth/passwords.h"
#include "node/api/core/env.h"
#include "node/backup/scheduler.h"
#include "node/cluster/initial_members.h"
#include "node/cluster/probe.h"
#include "node/config/merge.h"
#include "node/consensus/consensus.h"
#include "node/consensus/core/progress.h"
#include "node/encryption/key_list.h"
#include "node/rpc/rpc.h"
#include "proto/audit.pb-c.h"
#include "proto/users.pb-c.h"
#include "storage/mvcc/store.h"
#include "storage/state/watch/events.h"

struct sr_api;

/* @mailbox is that of the client loop, and @origin its number (node/consensus/result.h). Answers
 * come there. The service also posts to it itself, to go on with a long read in a later turn. */
struct sr_api *sr_api_new(const struct sr_api_env *env, uint64_t origin,
                          struct sr_mailbox *mailbox);
/* Call it after sr_rpc_free, which delivers all mail. NULL is fine. */
void sr_api_free(struct sr_api *api);
/* The callbacks for sr_rpc_set_handler. */
struct sr_rpc_handler sr_api_handler(struct sr_api *api);

#endif
