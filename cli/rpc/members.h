/* SPDX-License-Identifier: Apache-2.0
 *
 * Fetches the members of the cluster, looks them up by name or ID, and prints them.
 */
#ifndef SR_CLI_RPC_MEMBERS_H
#define SR_CLI_RPC_MEMBERS_H

#include "cli/rpc/remote.h"
#include "node/report/statuses.h"
#include "proto/strongroom.pb-c.h"

/* Fetches the members, sorted by name, into the remote's arena. Returns NULL and sets @err if no
 * endpoint responds. */
const Members *members_fetch(struct sr_remote *remote, struct sr_err *err);
/* The same, with the findings of the node that responds, and optionally its busiest identities. */
const Members *members_fetch_findings(struct sr_remote *remote, bool with_busiest,
                                      struct sr_err *err);
/* Returns the member with this name or hexadecimal ID, or NULL. */
const Member *members_find(const Members *members, const char *name_or_id);
/* The same. If there is none, @err lists the existing members. */
const Member *members_require(const Members *members, const char *name_or_id, struct sr_err *err);
const Member *members_by_id(const Members *members, uint64_t id);
/* Fetches the members again until the leader reports @name_or_id as down, which takes a moment
 * after a stop, or an election. Resets the remote's arena. Returns the members at that point or at
 * the remote's timeout. NULL: no node responds, or @members is NULL. */
const Members *members_await_down(struct sr_remote *remote, const Members *members,
                                  const char *name_or_id, struct sr_err *err);
/* Stops calling @member, which is about to stop. Uses the other endpoints or, if there are none,
 * the client URLs of the other members. */
void members_exclude_endpoint(struct sr_remote *remote, const Members *members,
                              const Member *member);
/* Removes @member from the cluster, and prints the result. */
int members_remove(struct sr_remote *remote, const Member *member, bool force, struct sr_err *err);
/* Returns "voter", "learner", "standby", "voter-to-be", or "standby-to-be". The role is in
 * parentheses if the member is not in the Raft configuration. */
const char *member_role(const Member *member);

/* Returns the state of @member when no leader reports it. May use @out. */
typedef const char *(*member_state_cb)(const void *arg, const Member *member,
                                       char out[OUTPUT_CELL_BYTES]);
/* Prints all members on standard output. @own_state may be NULL. */
void members_print_table(const Members *members, member_state_cb own_state, const void *arg);
/* Prints the state of the cluster, one field per line. */
void members_print_summary(const Members *members);
/* Returns a new JSON object that reports what was @done to a member. */
json_t *member_change_json(const char *done, const char *name, uint64_t id);

#endif
