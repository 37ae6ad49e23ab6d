/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes the next membership from the current one, a command, and the index of its log entry. The
 * result depends on nothing else, so it is the same on every node.
 *
 * The membership is the replicated list of members and alarms. These functions do not touch the
 * store, and may run on any thread. They cannot know which members are reachable, so the proposer
 * checks whether a change endangers the quorum, and names the epoch of the membership that it has
 * checked. membership.c installs the result.
 */
#ifndef SR_STORAGE_STATE_CLUSTER_CLUSTER_COMMAND_H
#define SR_STORAGE_STATE_CLUSTER_CLUSTER_COMMAND_H

#include <stdbool.h>

#include "base/buf.h"
#include "proto/api_error.h"
#include "proto/cluster.pb-c.h"
#include "proto/member.h"

/* Applies @command, from the log entry @index, to @membership. Appends the packed new membership to
 * @ret_packed, which must be empty and stays empty on an error or if nothing changes. The epoch
 * then stays the same, so a repeated command does not invalidate the checks of other proposers.
 * Returns the API error with which to reject the command, such as SR_API_MEMBERSHIP_CHANGED if its
 * expected epoch has passed. Without that check, two removals that are each safe could together
 * cost the quorum. The expected epoch 0 skips it.
 *
 * @membership must be valid, or empty with the epoch 0. The result is packed because the store
 * keeps and hashes it in that form. The caller validates it before installing it. @index is
 * recorded in a new alarm that names no entry itself. That lets the status show at which point of
 * the log the problem was found. */
enum sr_api_error sr_cluster_execute(const Strongroom__Membership *membership,
                                     const Strongroom__ClusterChange *command, uint64_t index,
                                     struct sr_buf *ret_packed);

/* Appends etcd's response to @command, packed without its header, to @body: MemberAddResponse or
 * similar, or an AlarmResponse with the alarm that was raised or cleared. @before and @membership
 * are the membership before and after the command. The former is needed because, as in etcd,
 * clearing an alarm that was not active lists none. Call it only if the command has succeeded. It
 * appends nothing for a command that etcd's API lacks. The API adds the header later. */
void sr_cluster_pack_response(const Strongroom__Membership *before,
                              const Strongroom__Membership *membership,
                              const Strongroom__ClusterChange *command, struct sr_buf *body);

/* Whether @id is a standby, a learner in another region. False if it is no member. A standby has no
 * vote, so callers exempt it from some rules. For example, its CORRUPT alarm does not block the
 * cluster's writes. */
bool sr_cluster_is_standby(const Strongroom__Membership *membership, uint64_t id);

/* Whether @membership is well-formed: members and alarms are valid, sorted, and unique, there is a
 * voter, and no list is too long. sr_cluster_execute relies on that, because it copies the lists
 * into arrays of a fixed size. Without a voter, the cluster could not commit even the command that
 * adds one. */
bool sr_membership_is_valid(const Strongroom__Membership *membership);

/* Whether @alarm is a known alarm type; and the order of alarms in a membership. Commands and
 * validation share these two, or a command could produce a membership that is rejected. Validation
 * relies on the order to exclude duplicates. */
bool sr_cluster_is_alarm(uint32_t alarm);
bool sr_cluster_alarm_is_before(const Strongroom__AlarmInfo *a, const Strongroom__AlarmInfo *b);

#endif
