/* SPDX-License-Identifier: Apache-2.0
 *
 * The members of the cluster. A command fetches them once, finds some of them by name or id, and
 * prints them.
 */
#ifndef SR_CLIENT_CLI_RPC_MEMBERS_H
#define SR_CLIENT_CLI_RPC_MEMBERS_H

#include "client/cli/rpc/remote.h"
#include "proto/strongroom.pb-c.h"

typedef Strongroom__V1__MemberStatusResponse Members;
typedef Strongroom__V1__Member Member;

/* Ask the cluster for its members, and sort them by name. The result lives in the remote's arena.
 * NULL: no endpoint has answered, and @err says why. */
const Members *members_fetch(struct sr_remote *remote, struct sr_err *err);
/* The member with this name, or with this id in hexadecimal. NULL: there is none. */
const Member *members_find(const Members *members, const char *name_or_id);
/* The same. If there is none, @err lists the members that there are. */
const Member *members_require(const Members *members, const char *name_or_id, struct sr_err *err);
const Member *members_by_id(const Members *members, uint64_t id);
/* Do not ask @member any more, since it is about to stop. Use the other endpoints, or if there are
 * none, the client URLs of the other members. */
void members_exclude_endpoint(struct sr_remote *remote, const Members *members,
                              const Member *member);
/* Remove @member from the cluster, and print that. */
int members_remove(struct sr_remote *remote, const Member *member, bool force, struct sr_err *err);
/* Its role now, and the one that it will get: "voter", "learner", "voter-to-be". In brackets when
 * Raft's configuration does not have the member. */
const char *member_role(const Member *member);
/* Its name, or "(not taken)" for a place without a node. */
const char *member_name(const Member *member);

/* Print all members on standard output. */
void members_print_table(const Members *members);
void members_print_json(const Members *members);
/* Print facts about the cluster, one on each line. */
void members_print_summary(const Members *members);
/* A new object that tells programs what was @done to a member. */
json_t *member_change_json(const char *done, const char *name, uint64_t id);

#endif
