/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes the next membership from the current one, a command, and the index of its log entry. The
 * result depends on nothing else, so it is the same on every node.
 */
#ifndef SR_STORAGE_STATE_CLUSTER_CLUSTER_COMMAND_H
#define SR_STORAGE_STATE_CLUSTER_CLUSTER_COMMAND_H

#include <stdbool.h>

#include "base/buf.h"
#include "proto/api_error.h"
#include "proto/cluster.pb-c.h"
#include "proto/member.h"

/* Applies @command, from the log entry @index, to @membership. Appends the packed new membership to
 * @ret_packed, which must be empty and stays empty on an error or if nothing changes. */
enum sr_api_error sr_cluster_execute(const Strongroom__Membership *membership,
                                     const Strongroom__ClusterChange *command, uint64_t index,
                                     struct sr_buf *ret_packed);

/* Appends etcd's response to @command, packed without its header, to @body: MemberAddResponse or
 * similar, or an AlarmResponse with the alarm that was raised or cleared. @before and @membership
 * are the membership before and after the command. */
void sr_cluster_pack_response(const Strongroom__Membership *before,
                              const Strongroom__Membership *membership,
                              const Strongroom__ClusterChange *command, struct sr_buf *body);

bool sr_cluster_is_standby(const Strongroom__Membership *membership, uint64_t id);

/* Whether commands can produce @membership: members and alarms are valid, sorted, and unique, there
 * is a voter, and no list is too long. */
bool sr_membership_is_valid(const Strongroom__Membership *membership);

/* Whether @alarm is a known alarm type; and the order of alarms in a membership. */
bool sr_cluster_is_alarm(uint32_t alarm);
bool sr_cluster_alarm_is_before(const Strongroom__AlarmInfo *a, const Strongroom__AlarmInfo *b);

#endif
