/* SPDX-License-Identifier: Apache-2.0
 *
 * Maintains the membership, the list of members and alarms, as a system record: replicated state
 * other than user data (storage/mvcc/system_record.h). It also checks other commands against the
 * alarms. This header is for the code that opens a store and applies its log. Readers use
 * cluster.h.
 */
#ifndef SR_STORAGE_STATE_CLUSTER_MEMBERSHIP_H
#define SR_STORAGE_STATE_CLUSTER_MEMBERSHIP_H

#include "proto/command.pb-c.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/core/change.h"

/* A callback of struct sr_system_record_type: unpacks @system_record, and sets its epoch and its
 * cached fields. SR_CORRUPT: the membership is malformed. Commands copy its lists into arrays of a
 * fixed size, so such a one must not be loaded. The cached fields are the feature level and the
 * alarm bits, which each command needs. One of those bits depends on the member ID of @store. */
int sr_membership_check(const struct sr_store *store, struct sr_system_record *system_record,
                        struct sr_err *err);
/* Another callback: passes the alarms to other threads when @system_record becomes visible. They
 * then get them with one atomic read, and not before the log entry that has changed them is
 * visible. */
void sr_membership_published(struct sr_store *store, const struct sr_system_record *system_record);

/* Apply thread: makes a copy of @packed the membership, and adds it to the state hash. Members
 * compare that hash to detect divergence. SR_CORRUPT: @packed is malformed, and nothing has
 * changed. SR_CRYPTO: hashing has failed. Either stops the node, so first validate a membership
 * that depends on a command. That command would otherwise stop every member, and again at each
 * restart. This is public for the code of promotions, which builds its membership itself. */
int sr_membership_install(struct sr_store *store, struct sr_statehash *hash, struct sr_bytes packed,
                          struct sr_err *err);

/* Apply thread: executes @command, which belongs to the entry being applied, and appends etcd's
 * response to @reply if that is open. Returns SR_COMMAND_REJECTED with the API error in @err if the
 * command is not allowed, and the membership is then unchanged. Any other error means that the
 * store has failed. A reply is open only if a client waits on this node, or if the result is stored
 * for retries. */
int sr_cluster_apply(struct sr_store *store, struct sr_statehash *hash,
                     const Strongroom__ClusterChange *command, struct sr_reply *reply,
                     struct sr_err *err);
/* Apply thread: returns SR_API_CORRUPT or SR_API_NO_SPACE if an alarm forbids @command, or else
 * SR_API_NONE. A check before the proposal would miss an alarm that is raised in between. This one
 * uses the membership at the command's position in the log, so all members agree. A lack of space
 * does not forbid deletes and compactions, which free space. Commands that an operator needs to
 * respond, such as logins, revocations, and membership changes, are never forbidden. */
enum sr_api_error sr_cluster_check_alarms(const struct sr_store *store,
                                          const Strongroom__Command *command);

#endif
