/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates member names and addresses. The same rules apply to node configurations, requests, and
 * the membership. All functions are pure and take NUL-terminated strings.
 */
#ifndef SR_PROTO_MEMBER_H
#define SR_PROTO_MEMBER_H

#include <stdbool.h>
#include <stddef.h>

#include "proto/cluster.pb-c.h"

#define SR_NAME_BYTES_MAX    63  /* of a DNS label (RFC 1035) */
#define SR_HOST_BYTES_MAX    253 /* of a DNS name */
#define SR_ADDRESS_BYTES_MAX 261 /* a host in brackets, ':' and a port */
#define SR_URL_BYTES_MAX     (SR_ADDRESS_BYTES_MAX + 8)

/* Whether @text is a valid member, zone, or cluster name: a-z, 0-9 and '-', the first and last not
 * '-'. */
bool sr_is_name(const char *text);
/* Get the host of "host:port" or "[v6]:port", with a port from 1 to 65535. False if @text is
 * neither. */
bool sr_split_address(const char *text, char ret_host[SR_HOST_BYTES_MAX + 1]);
bool sr_is_address(const char *text);
/* https://host:port, without a path. */
bool sr_is_client_url(const char *text);
/* Returns the address in an etcd-style peer URL (http:// or https://), or NULL if @text is invalid.
 * Peer links always use TLS, regardless of the scheme. */
const char *sr_peer_url_address(const char *text);

/* Returns whether @member is valid for the membership. If @vacant, the name and zone may be empty,
 * as in a member slot that no node has claimed yet. A standby has a region, and is not a voter. */
bool sr_is_member(const Strongroom__MemberInfo *member, bool vacant);

/* Returns the member with @id, which belongs to @membership, or NULL. */
const Strongroom__MemberInfo *sr_cluster_member(const Strongroom__Membership *membership,
                                                uint64_t id);

/* "NOSPACE" or "CORRUPT", as in etcd; "UNKNOWN" for an alarm that this version does not know. */
const char *sr_alarm_name(int alarm);

/* Whether the member has an alarm of that etcdserverpb.AlarmType. */
bool sr_cluster_has_alarm(const Strongroom__Membership *membership, uint64_t member, uint32_t type);
/* Returns that alarm, which belongs to @membership, or NULL. */
const Strongroom__AlarmInfo *sr_cluster_alarm(const Strongroom__Membership *membership,
                                              uint64_t member, uint32_t type);

/* Returns the member with the non-empty @name, which belongs to @membership, or NULL. */
const Strongroom__MemberInfo *sr_cluster_member_named(const Strongroom__Membership *membership,
                                                      const char *name);

/* The limits of MemberInfo.repairs, and the size of MemberInfo.repair_key. */
#define SR_REPAIRS_MAX      16
#define SR_REPAIR_KEY_BYTES 32

/* Returns the repair that gave @member its ID, or NULL. */
const Strongroom__Repair *sr_member_last_repair(const Strongroom__MemberInfo *member);
/* Returns the listed repair of @member that replaced the ID @removed, or NULL. */
const Strongroom__Repair *sr_member_find_repair(const Strongroom__MemberInfo *member,
                                                uint64_t removed);
/* Whether @member has a new copy of the data that is not verified yet. */
bool sr_member_is_under_repair(const Strongroom__MemberInfo *member);
/* Empties the repair keys in a private copy of a @membership, except that of the member @kept (0:
 * none). A node recognizes its cluster by its key (node/cluster/join.c), so no outsider may learn
 * it. */
void sr_membership_hide_repair_keys(Strongroom__Membership *membership, uint64_t kept);
/* Returns a static name, such as "empty". */
const char *sr_repair_cause_name(Strongroom__Repair__Cause cause);

#endif
