/* SPDX-License-Identifier: Apache-2.0
 *
 * The parts of a client loop's service. Everything here runs on that loop alone.
 *
 *   on_call ──► unpack, check ──┬─ write ──► propose ─────► waiting ──answer──► reply
 *                               ├─ read ───► read index ──► waiting ──answer──► ready ┐
 *                               └─ serializable read ─────────────────────────► ready ┤
 *                                                                                     ▼
 *        one view a turn:  ready ──► finished: reply;  long: going ──slice by slice──► reply
 */
#ifndef SR_NODE_API_CORE_INTERNAL_H
#define SR_NODE_API_CORE_INTERNAL_H

#include "base/alloc.h"
#include "base/list.h"
#include "base/log.h"
#include "node/api/api.h"
#include "node/api/core/service.h"
#include "node/cluster/safety_rules.h"
#include "proto/auth.pb-c.h"
#include "proto/command.pb-c.h"
#include "proto/lease.pb-c.h"
#include "proto/limits.h"
#include "proto/rpc.pb-c.h"
#include "proto/strongroom.pb-c.h"
#include "storage/mvcc/view.h"
#include "storage/state/auth/users.h"

/* Larger answers are not copied, and their memory is counted (sr_call_reserve). */
#define API_COPIED_BYTES_MAX ((size_t)64 * 1024)

/* protobuf-c takes no const pointers, but writes nothing to what it packs. */
static inline void *api_unconst(const void *pointer)
{
    union {
        const void *in;
        void *out;
    } cast = {.in = pointer};
    return cast.out;
}

/* ---- pending.c ---- */

void api_pending_init(struct sr_api *api);
void api_pending_close(struct sr_api *api);
/* A slot for @call, which must not have one; NULL when SR_CALLS_WAITING_MAX wait already. */
struct api_pending *api_pending_add(struct sr_api *api, struct sr_call *call,
                                    enum api_pending_kind kind);
/* The slot of the call with this sequence. NULL: the call is gone. */
struct api_pending *api_pending_find(struct sr_api *api, uint64_t sequence);
/* Free the slot. The call must be answered afterwards, unless it is gone. */
void api_pending_drop(struct sr_api *api, struct api_pending *pending);
/* Copy what a Range asks for into its slot. */
void api_pending_copy_range(struct api_pending *pending, const Etcdserverpb__RangeRequest *request);
/* Consensus is done with the call: let it read in the next turn. It no longer expires. */
void api_pending_read(struct sr_api *api, struct api_pending *pending);
/* Whether it has begun to read. */
bool api_pending_read_started(const struct api_pending *pending);
/* Forget what has been read, but keep the request. */
void api_pending_restart(struct sr_api *api, struct api_pending *pending);
/* Free the slot and answer with @error. */
void api_pending_fail(struct sr_api *api, struct api_pending *pending, enum sr_api_error error);
/* Free the slot and call its @then. */
void api_pending_resume(struct sr_api *api, struct api_pending *pending, struct sr_result *result);
/* Fail all calls whose time is up at @now_ns. */
void api_pending_expire(struct sr_api *api, uint64_t now_ns);
/* Fail all calls with @error. Those that were proposed get SR_API_OUTCOME_UNKNOWN, since this node
 * will not learn whether they take effect. */
void api_pending_fail_all(struct sr_api *api, enum sr_api_error error);

/* ---- response.c: answers ---- */

void api_header_init(struct sr_api *api);
/* Append field 1 of every response, its header. */
void api_header_append(const struct sr_api *api, struct sr_buf *buf, int64_t revision,
                       uint64_t term);
/* Begin field 1 of a message that has another message of @size bytes there. */
void api_message_begin(struct sr_buf *buf, size_t size);
/* Append a number field whose first byte is @tag, unless @value is 0. */
void api_number_append(struct sr_buf *buf, uint8_t tag, uint64_t value);
/* Answer @call with a header and @body, a packed response without one. */
void api_reply_body(struct sr_api *api, struct sr_call *call, int64_t revision, uint64_t term,
                    struct sr_bytes body);
/* The same. But a large @body is not copied: it is taken over, and the header is appended to it. */
void api_reply_with(struct sr_api *api, struct sr_call *call, int64_t revision, uint64_t term,
                    struct sr_buf *body);
/* The same with @response, whose header is not set. */
void api_reply(struct sr_api *api, struct sr_call *call, int64_t revision,
               const ProtobufCMessage *response);
/* Append @response with its header to @buf. */
void api_pack(struct sr_api *api, struct sr_buf *buf, int64_t revision,
              const ProtobufCMessage *response);
/* An empty buffer for an answer, to give to sr_call_reply. */
struct sr_buf *api_reply_buffer(struct sr_api *api);

/* ---- Methods ----
 * They answer the call, or put it into a slot. @message lives until they return. */

/* write.c */
/* Propose @command for @call. Its operation must be set, all else is filled in here. NULL: refused,
 * and the call has been answered. */
struct api_pending *api_propose(struct sr_api *api, struct sr_call *call,
                                Strongroom__Command *command, enum api_pending_kind kind);
/* Whether this node's disk has room for puts: in its database and in its log. */
bool api_has_space(const struct sr_api_env *env);
/* Whether, besides, the alarms say that more than half of the voters' disks have room. */
bool api_accepts_puts(const struct sr_api *api);
void api_put(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_compact(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
/* Propose a delete that is valid, and was weighed if the node has little memory. */
void service_propose_delete(struct sr_api *api, struct sr_call *call,
                            Etcdserverpb__DeleteRangeRequest *request);
/* Propose a transaction that is valid, and was weighed if it looks at ranges. */
void api_propose_txn(struct sr_api *api, struct sr_call *call,
                     const Etcdserverpb__TxnRequest *request);
void api_write_on_result(struct sr_api *api, struct api_pending *pending, struct sr_result *result);

/* read.c */
void api_range(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_delete_range(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_txn(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
/* Ask for a read index for @pending, or fail it. */
void api_read_index(struct sr_api *api, struct api_pending *pending);
void api_read_on_result(struct sr_api *api, struct api_pending *pending,
                        const struct sr_result *result);
/* Read for one turn, and ask for another one if there is more. */
void api_reads_poll(struct sr_api *api);
/* Ask for another turn. */
void api_schedule_poll(struct sr_api *api);

/* range_stream.c */
void api_range_stream(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
/* The read index of a RangeStream has been reached: it may read. */
void api_range_stream_start(struct sr_api *api, struct api_pending *pending);
/* Whether a RangeStream can go on. */
bool api_range_streams_ready(const struct sr_api *api);
/* Read a slice for each of the first RangeStreams, and send what is complete. */
void api_range_streams_read(struct sr_api *api, struct sr_view *view, uint64_t term);

/* members_view.c */
/* The cluster record. Free it with strongroom__membership__free_unpacked(record, NULL). While
 * there is none, this makes one from the configuration, with epoch 0. */
Strongroom__Membership *api_membership(const struct sr_api *api);
const Strongroom__MemberInfo *api_membership_find(const Strongroom__Membership *membership,
                                                  uint64_t id);
/* Get how far the members are. False: nothing recent is known. */
bool api_progress(const struct sr_api *api, struct sr_member_progress *out, size_t *ret_count);
/* The member @id in @list. NULL: it is not there. */
const struct sr_member_progress *api_progress_find(const struct sr_member_progress *list,
                                                   size_t count, uint64_t id);
/* Get the members of @membership as the rules of node/cluster want them. The texts stay in
 * @membership. False: nothing recent is known. */
bool api_zone_members(const struct sr_api *api, const Strongroom__Membership *membership,
                      struct sr_zone_member out[SR_MEMBERS_MAX]);
/* Find out whether this node is a learner. */
void api_members_view_tick(struct sr_api *api);

/* member_changes.c: changes of the members, for etcd's API and for strongroom.v1 */
/* The cluster record, as from api_membership, if members can be changed now. NULL: they cannot, and
 * the call has been answered. */
Strongroom__Membership *api_change_open(struct sr_api *api, struct sr_call *call);
/* Refuse @call with @error, since the record lacks something or has it already. This node may be
 * behind. So it first applies what the cluster has, and runs the call again. */
void api_reject_after_catch_up(struct sr_api *api, struct sr_call *call, enum sr_api_error error);
/* Whether the rules of node/cluster allow @action on @target. @forced overrides them, and is
 * logged. False: refused, as by api_reject_after_catch_up; a drain at once. */
bool api_change_validate(struct sr_api *api, struct sr_call *call,
                         const Strongroom__Membership *membership, enum sr_rule_action action,
                         uint64_t target, const char *target_zone, bool forced);
/* Propose @change, whose content must be set, at the epoch of @membership. @params has finish,
 * member, and if it settles, the role. If the epoch has changed meanwhile, the whole call runs
 * again. */
void api_change(struct sr_api *api, struct sr_call *call, const Strongroom__Membership *membership,
                Strongroom__ClusterChange *change, const struct api_change *params);
void api_change_on_result(struct sr_api *api, struct api_pending *pending,
                          struct sr_result *result);
/* Answer the changes that have settled, or have waited long enough. */
void api_changes_check(struct sr_api *api, uint64_t now_ns);
/* Free what a change keeps in its slot. */
void api_change_clear(struct api_pending *pending);

/* pending_txn.c */
/* Set pending->txn from the call's message. False: memory is short. */
bool service_unpack_txn(struct api_pending *pending);
/* Free @pending, which was weighed, and propose its request. */
void service_propose_weighed(struct sr_api *api, struct api_pending *pending);

/* address.c */
/* Whether @address can be proposed as the new one of @member. False: the call has been answered, or
 * it waits for the member to answer there, and runs again then. */
bool api_address_check(struct sr_api *api, struct sr_call *call,
                       const Strongroom__Membership *membership, uint64_t member,
                       const char *address, bool forced);
void api_address_on_result(struct sr_api *api, struct api_pending *pending,
                           const struct sr_result *result);

/* members.c: etcd's */
/* A random id for a new member, never 0. */
uint64_t api_generate_id(void);
/* SR_API_NONE if @id is a learner that has caught up, or else the reason why it cannot vote yet. */
enum sr_api_error api_check_promotion(const struct sr_api *api,
                                      const Strongroom__Membership *membership, uint64_t id);
void api_member_add(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_member_remove(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_member_update(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_member_promote(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);

/* member_list.c */
void api_member_list(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_members_on_result(struct sr_api *api, struct api_pending *pending);

/* status.c */
void api_status(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
/* alarm.c */
/* The alarms of the record, and this member's own NOSPACE. */
#define API_ALARMS_MAX (SR_ALARMS_MAX + 1)
/* Get all alarms of @type (NONE: of any type). Returns how many. */
size_t api_alarms(const struct sr_api *api, Etcdserverpb__AlarmType type,
                  Etcdserverpb__AlarmMember out[API_ALARMS_MAX]);
void api_alarm(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);

/* move_leader.c */
void api_move_leader(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
/* Answer the calls whose member leads by now. */
void api_leader_transfers_check(struct sr_api *api);

/* health.c */
void api_health(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_health_watch(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);

/* watch.c */
void api_watch(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_watches_init(struct sr_api *api);
void api_watches_close(struct sr_api *api);
/* @msg may be that of the bell, which says that there is something new. */
bool api_watches_on_msg(struct sr_api *api, const struct sr_msg *msg);
/* Let those go on whose clients take messages again. */
void api_watches_unblock(struct sr_api *api);
/* Deliver events for one turn, and ask for another one if there are more. */
void api_watches_poll(struct sr_api *api);
/* Send the last events and progress notifications before the streams are closed. */
void api_watches_drain(struct sr_api *api);

/* lease.c: etcd's Lease */
void api_lease_grant(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_lease_revoke(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_lease_time_to_live(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_lease_leases(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_propose_lease(struct sr_api *api, struct sr_call *call, Strongroom__LeaseChange *change);
/* Ask for a read index for @pending, and the leader for leases. False: the call has failed. */
bool api_leases_read_index(struct sr_api *api, struct api_pending *pending, const int64_t *ids,
                           size_t count, bool renews);
/* keepalive.c */
void api_lease_keep_alive(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_keepalive_on_result(struct sr_api *api, struct api_pending *pending,
                             const struct sr_result *result);

/* streams.c: calls that go on */
/* @call becomes a stream of @kind. From now on sr_call_send sends its messages. */
void api_stream_open(struct sr_api *api, struct api_stream *stream, struct sr_call *call,
                     const struct api_stream_kind *kind);
/* End the call, well or with @error, and free the stream. */
void api_stream_end(struct sr_api *api, struct api_stream *stream);
void api_stream_fail(struct sr_api *api, struct api_stream *stream, enum sr_api_error error);
/* The call is gone, or is answered by who calls this: free the stream. */
void api_stream_cancel(struct sr_api *api, struct api_stream *stream);
/* End all streams with @error; those that serve always, only with SR_API_STOPPED. */
void api_streams_fail_all(struct sr_api *api, enum sr_api_error error);
void api_streams_tick(struct sr_api *api, uint64_t now_ns);
/* SR_API_NO_LEADER if the stream @call requires a leader, and began without one or has had none for
 * three seconds. @arg is the service. */
enum sr_api_error api_stream_leader_error(void *arg, const struct sr_call *call, uint64_t now_ns);
void api_streams_poll(struct sr_api *api);

/* etcd_snapshot.c: etcd's Maintenance/Snapshot */
void api_etcd_snapshot(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);

/* hash.c */
void api_hash(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_hash_kv(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);

/* maintenance.c */
void api_defragment(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_downgrade(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);

/* subrequest.c */
/* Run the steps that are due. */
void api_subrequests_poll(struct sr_api *api);
void api_subrequests_close(struct sr_api *api);

/* lock.c, election.c, observe.c */
void api_lock(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_unlock(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_campaign(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_proclaim(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_resign(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_leader(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);
void api_observe(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message);

/* worker.c */
/* Free the jobs whose threads have ended. With @all, wait for the others. */
void api_workers_reap(struct sr_api *api, bool all);

/* administrator.c */
/* Whether the client of @call may change the cluster and stop its nodes, by its certificate. */
bool api_is_administrator(struct sr_api *api, const struct sr_call *call);
/* Whether cluster.administrators has its name. */
bool api_is_listed_admin(const struct sr_api *api, const struct sr_call *call);

/* dispatch.c */
/* Run @call again from its start. It has run @tries times before. */
void api_call_retry(struct sr_api *api, struct sr_call *call, unsigned tries);
/* Forget @call: whoever made it is gone. */
void api_call_cancel(struct sr_api *api, struct sr_call *call);
/* Run a call again that api_reject_after_catch_up has held back. This node has caught up. */
void api_call_retry_caught_up(struct sr_api *api, struct api_pending *pending);
/* The request of @call, unpacked again into service->arena, which the caller resets. NULL: memory
 * is short. */
ProtobufCMessage *api_unpack_request(struct sr_api *api, const struct sr_call *call);
/* Whether a replica check has found that this node's state differs. Then it must not serve it. */
bool api_is_quarantined(const struct sr_api *api);
/* Whether the store has failed for good. Logs the reason, once. */
bool api_store_failed(struct sr_api *api);

/* loop.c */
/* Take the mail in @list, and go on with the calls that waited for it. @arg: the service. */
void api_on_msg(void *arg, struct sr_msg *list);
/* Do what is due at @now_ns. @arg: the service. */
void api_on_tick(void *arg, uint64_t now_ns);

#endif
