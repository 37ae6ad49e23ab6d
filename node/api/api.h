/* SPDX-License-Identifier: Apache-2.0
 *
 * The client API: etcd's v3 services, strongroom.v1, and gRPC health checks. Each client event loop
 * has its own struct sr_api.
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

/* Results for @origin (node/consensus/result.h) arrive in @mailbox, the client loop's mailbox. */
struct sr_api *sr_api_new(const struct sr_api_env *env, uint64_t origin,
                          struct sr_mailbox *mailbox);
/* Waits for the threads of @api. Call it between sr_rpc_stop and sr_rpc_free, because they wake the
 * loop's mailbox. Accepts NULL. */
void sr_api_stop(struct sr_api *api);
/* Frees @api. Call it after sr_rpc_free, which delivers the remaining messages. Accepts NULL. */
void sr_api_free(struct sr_api *api);
/* The callbacks for sr_rpc_set_handler. */
struct sr_rpc_handler sr_api_handler(struct sr_api *api);
/* Returns the latest policy that this node has applied. Call it from a callback of the loop of
 * @api, and use the result only until that returns. */
const struct sr_policy *sr_api_policy(struct sr_api *api);

#endif
