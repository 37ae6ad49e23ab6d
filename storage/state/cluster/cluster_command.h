/* SPDX-License-Identifier: Apache-2.0
 *
 * Computes the next cluster record from the current one, a change, and the index of its log entry.
 * The result depends on these only, so it is the same on every node.
 */
#ifndef SR_STORAGE_STATE_CLUSTER_CLUSTER_COMMAND_H
#define SR_STORAGE_STATE_CLUSTER_CLUSTER_COMMAND_H

#include <stdbool.h>

#include "base/buf.h"
#include "proto/api_error.h"
#include "proto/cluster.pb-c.h"

/* Apply @command, from the log entry @index, to @membership. Appends the packed new record to
 * @ret_packed, which must be empty. It stays empty when nothing changes or when the result is an
 * error. */
enum sr_api_error sr_cluster_execute(const Strongroom__Membership *membership,
                                     const Strongroom__ClusterChange *command, uint64_t index,
                                     struct sr_buf *ret_packed);

/* Append the answer to @command, packed without its header, to @body. It is etcd's message:
 * MemberAddResponse and the like, or an AlarmResponse with the alarm that was raised or cleared.
 * @before is the record before the change, @membership the one after it. */
void sr_cluster_pack_response(const Strongroom__Membership *before,
                              const Strongroom__Membership *membership,
                              const Strongroom__ClusterChange *command, struct sr_buf *body);

const Strongroom__MemberInfo *sr_cluster_member(const Strongroom__Membership *membership,
                                                uint64_t id); /* NULL: none */

/* Whether @membership is one that changes can produce: members and alarms are valid, in order and
 * without duplicates, there is a voter, and no list is too long. */
bool sr_membership_is_valid(const Strongroom__Membership *membership);

/* Whether @alarm is a known alarm type; and the order of alarms in a record. */
bool sr_cluster_is_alarm(uint32_t alarm);
bool sr_cluster_alarm_is_before(const Strongroom__AlarmInfo *a, const Strongroom__AlarmInfo *b);

#endif
