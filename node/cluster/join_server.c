/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves a join request: finds the member slot, claims it through the log, and replies. A node
 * without a slot may get a repair instead. If the membership changes in the meantime, the steps are
 * retried. A sealed node uses the same connection to have its repair key withdrawn.
 */
#include "node/cluster/join_server.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "node/cluster/join_match.h"
#include "node/cluster/member_health.h"
#include "node/cluster/repair/admission.h"
#include "node/peer/frame.h"
#include "proto/command.h"
#include "proto/limits.h"
#include "proto/member.h"
#include "proto/message.h"
#include "storage/encryption/aead.h"
#include "storage/state/cluster/cluster.h"
#include "storage/state/policy/policy_state.h"

#define TRIES_MAX        5
#define POLL_INTERVAL_MS 100
/* For all attempts together. The joining node disconnects after 20 s without data, and retries. */
#define TIMEOUT_MS 15000

/* Serves one request at a time. Each has its own origin, so no claim waits for another. */
struct claimer {
    bool is_busy; /* protected by the server's mutex; other fields belong to the using thread */
    uint64_t origin;
    uint64_t sequence;
    struct sr_mailbox mailbox;
};

struct sr_join_server {
    const char *data_dir;
    struct sr_store *store;
    _Atomic(struct sr_consensus *) consensus;
    uint64_t cluster_id;
    struct sr_tls_files tls;
    pthread_mutex_t mutex;
    struct sr_log_rate rejections; /* any client with a certificate can cause rejections */
    struct claimer claimers[SR_PEER_BULK_MAX];
};

struct request {
    struct sr_join_server *server;
    struct claimer *claimer;
    struct sr_bulk *bulk;
    char *name;                             /* that the node claims */
    const Strongroom__JoinRequest *message; /* NULL for the notice of a seal */
    struct sr_join_client client;
    uint8_t key[SR_TOKEN_KEY_BYTES]; /* of its certificate */
    uint64_t deadline_ms;
};

static struct claimer *acquire_claimer(struct sr_join_server *server)
{
    struct claimer *idle = NULL;
    pthread_mutex_lock(&server->mutex);
    for (size_t i = 0; i < SR_PEER_BULK_MAX && idle == NULL; i++) {
        if (!server->claimers[i].is_busy) {
            idle = &server->claimers[i];
        }
    }
    sr_check(idle != NULL); /* there is one for each possible bulk connection */
    idle->is_busy = true;
    pthread_mutex_unlock(&server->mutex);
    return idle;
}

static void release_claimer(struct sr_join_server *server, struct claimer *claimer)
{
    pthread_mutex_lock(&server->mutex);
    claimer->is_busy = false;
    pthread_mutex_unlock(&server->mutex);
}

/* ---- Claiming ---- */

/* Returns NULL if the command is too large. */
static struct sr_proposal *make_proposal(struct claimer *claimer, char *actor,
                                         Strongroom__ClusterChange change)
{
    Strongroom__Command command = SR_COMMAND(CLUSTER, cluster, &change);
    command.origin = claimer->origin;
    command.sequence = ++claimer->sequence;
    command.actor = actor;
    command.wall_ms = sr_clock_wall_ms();
    struct sr_proposal *proposal = sr_zalloc(sizeof(*proposal));
    proposal->origin = command.origin;
    proposal->sequence = command.sequence;
    if (sr_command_pack(&command, &proposal->command) == SR_API_NONE) {
        return proposal;
    }
    sr_proposal_free(proposal);
    return NULL;
}

/* Takes the result of the latest claim, and drops earlier results. */
static bool take_result(struct claimer *claimer, enum sr_api_error *ret)
{
    bool found = false;
    struct sr_msg *list = sr_mailbox_take(&claimer->mailbox);
    while (list != NULL) {
        struct sr_result *result = sr_container(list, struct sr_result, msg);
        list = list->next;
        if (result->sequence == claimer->sequence) {
            *ret = result->error;
            found = true;
        }
        sr_result_free(result);
    }
    return found;
}

static enum sr_api_error propose(const struct request *request, uint64_t epoch,
                                 Strongroom__ClusterChange change)
{
    enum sr_api_error error = SR_API_TIMED_OUT;
    struct claimer *claimer = request->claimer;
    change.expected_epoch = epoch;
    struct sr_proposal *proposal = make_proposal(claimer, request->name, change);
    if (proposal == NULL) {
        return SR_API_MEMBER_INVALID;
    }
    if (!sr_consensus_propose(atomic_load(&request->server->consensus), proposal)) {
        sr_proposal_free(proposal);
        return SR_API_TOO_MANY_REQUESTS;
    }
    while (sr_clock_monotonic_ms() < request->deadline_ms && !sr_bulk_is_stopped(request->bulk)) {
        sr_mailbox_wait(&claimer->mailbox, POLL_INTERVAL_MS);
        if (take_result(claimer, &error)) {
            return error;
        }
    }
    return error;
}

/* ---- Replying ---- */

static int send_reply(struct sr_bulk *bulk, Strongroom__JoinReply *reply, struct sr_err *err)
{
    Strongroom__Envelope envelope = SR_ENVELOPE(JOIN_REPLY, join_reply, reply);
    return sr_bulk_send(bulk, &envelope, (struct sr_bytes){NULL, 0}, err);
}

static void reject_request(struct sr_join_server *server, struct sr_bulk *bulk, const char *name,
                           bool retryable, const char *reason)
{
    unsigned suppressed = 0;
    char text[SR_ERR_TEXT_MAX];
    Strongroom__JoinReply reply = STRONGROOM__JOIN_REPLY__INIT;
    snprintf(text, sizeof(text), "%s", reason);
    reply.rejection = text;
    reply.retryable = retryable;
    if (sr_log_rate_allows(&server->rejections, &suppressed)) {
        sr_log(SR_LOG_WARN, "join", retryable ? "join request deferred" : "join request rejected",
               "name=%.64s address=%s reason=\"%s\" suppressed=%u", name, sr_bulk_address(bulk),
               text, suppressed);
    }
    (void)send_reply(bulk, &reply, NULL);
}

static void accept_request(struct sr_join_server *server, struct sr_bulk *bulk, uint64_t member)
{
    struct sr_err err = {0};
    /* The policy is read first, so that any later membership comes with at least this policy. */
    SR_SHARED const Strongroom__V1__PolicyState *policy = sr_store_policy(server->store);
    SR_SHARED const Strongroom__Membership *current = sr_store_membership(server->store);
    SR_SHARED Strongroom__Membership *membership = sr_shared_copy(&current->base);
    for (size_t i = 0; i < membership->n_members; i++) {
        membership->members[i]->token_hash.len = 0; /* the memory is still freed with the copy */
    }
    Strongroom__JoinReply reply = STRONGROOM__JOIN_REPLY__INIT;
    sr_membership_hide_repair_keys(membership, member);
    reply.cluster_id = server->cluster_id;
    reply.member_id = member;
    reply.membership = membership;
    reply.policy_epoch = policy->epoch;
    reply.revoked = policy->revoked;
    reply.n_revoked = policy->n_revoked;
    if (send_reply(bulk, &reply, &err) == SR_OK) {
        sr_log(SR_LOG_INFO, "join", "join request accepted", "member=%016" PRIx64 " address=%s",
               member, sr_bulk_address(bulk));
    } else {
        sr_log(SR_LOG_WARN, "join", "failed to send the join reply",
               "member=%016" PRIx64 " reason=\"%s\"", member, err.text);
    }
}

static enum sr_api_error claim_slot(struct request *request, uint64_t epoch,
                                    const Strongroom__MemberInfo *slot)
{
    const Strongroom__JoinRequest *message = request->message;
    Strongroom__MemberInfo own = STRONGROOM__MEMBER_INFO__INIT;
    own.id = slot->id;
    own.name = message->name;
    own.zone = message->zone;
    own.region = message->region;
    own.peer_address = slot->peer_address;
    own.client_urls = message->client_urls;
    own.n_client_urls = message->n_client_urls;
    own.feature_level = message->feature_level;
    own.token_hash = (ProtobufCBinaryData){SR_TOKEN_HASH_BYTES, request->client.claim};
    enum sr_api_error error = propose(request, epoch, SR_CLUSTER_CHANGE(CLAIM, claim, &own));
    if (error != SR_API_NONE && error != SR_API_MEMBERSHIP_CHANGED) {
        bool is_final = error == SR_API_MEMBER_CLAIMED || error == SR_API_MEMBER_INVALID ||
                        error == SR_API_MEMBER_NAME_EXISTS || error == SR_API_MEMBER_NOT_FOUND;
        reject_request(request->server, request->bulk, message->name, !is_final,
                       sr_api_error_text(error));
    }
    return error;
}

/* ---- Repairs ---- */

static void reject_repair(const struct request *request, struct sr_err *reason)
{
    if (reason->status == SR_KEY) { /* a normal step, which is not worth a line in the log */
        Strongroom__JoinReply reply = STRONGROOM__JOIN_REPLY__INIT;
        reply.rejection = reason->text;
        reply.needs_proof = true;
        (void)send_reply(request->bulk, &reply, NULL);
        return;
    }
    bool is_final = reason->status == SR_REJECTED;
    if (is_final) {
        (void)sr_err_prefix(
            reason, "a node has already joined as this member, and a repair is not possible");
    }
    reject_request(request->server, request->bulk, request->message->name, !is_final, reason->text);
}

/* Replaces @member. The results are those of try_once. */
static enum sr_api_error repair_member(const struct request *request,
                                       const Strongroom__Membership *membership,
                                       const Strongroom__MemberInfo *member, uint64_t *ret_member)
{
    struct sr_join_server *server = request->server;
    struct sr_err err = {0};
    uint8_t nonce[sizeof(uint64_t)];
    uint8_t hash[SR_TOKEN_HASH_BYTES];
    sr_put_u64(nonce, request->message->repair->nonce);
    sr_token_claim(request->key, (const char *)nonce, sizeof(nonce), hash);
    bool is_repeated =
        sr_bytes_equal(sr_bytes_from(member->token_hash), (struct sr_bytes){hash, sizeof(hash)});
    Strongroom__Repair repair = STRONGROOM__REPAIR__INIT;
    struct sr_repair_admission admission = {.data_dir = server->data_dir,
                                            .store = server->store,
                                            .consensus = atomic_load(&server->consensus),
                                            .tls = &server->tls,
                                            .cluster_id = server->cluster_id,
                                            .membership = membership,
                                            .member = member,
                                            .request = request->message,
                                            .bulk = request->bulk};
    if ((is_repeated ? sr_repair_check_proofs(&admission, &err)
                     : sr_repair_admit(&admission, &repair, &err)) != SR_OK) {
        reject_repair(request, &err);
        return SR_API_MEMBER_CLAIMED;
    }
    if (is_repeated) { /* the reply to an earlier attempt was lost */
        *ret_member = member->id;
        return SR_API_NONE;
    }
    Strongroom__MemberRepair command = STRONGROOM__MEMBER_REPAIR__INIT;
    command.id = *ret_member = sr_random_id();
    command.name = member->name;
    command.token_hash = (ProtobufCBinaryData){sizeof(hash), hash};
    command.repair = &repair;
    enum sr_api_error error =
        propose(request, membership->epoch, SR_CLUSTER_CHANGE(REPAIR, repair, &command));
    if (error == SR_API_NONE) {
        sr_log(SR_LOG_WARN, "repair", "admitted a member for a repair",
               "name=%s cause=%s removed=%016" PRIx64 " member=%016" PRIx64, member->name,
               sr_repair_cause_name(repair.cause), member->id, command.id);
    } else if (error != SR_API_MEMBERSHIP_CHANGED) {
        reject_request(server, request->bulk, member->name, true, sr_api_error_text(error));
    }
    return error;
}

/* Returns the member whose repair the node requests with a fitting certificate and version, or
 * NULL. */
static const Strongroom__MemberInfo *member_to_repair(const struct request *request,
                                                      const Strongroom__Membership *membership)
{
    const Strongroom__JoinRequest *message = request->message;
    const Strongroom__MemberInfo *member = sr_cluster_member_named(membership, message->name);
    bool fits = message->repair != NULL && request->client.has_name &&
                message->feature_level >= sr_cluster_feature_level(membership);
    return fits && member != NULL && member->feature_level > 0 ? member : NULL;
}

/* ---- Seals ---- */

static bool is_up(struct sr_consensus *consensus, uint64_t id)
{
    struct sr_member_progress progress[SR_MEMBERS_MAX];
    size_t count = sr_consensus_progress(consensus, progress, &(uint64_t){0});
    const struct sr_member_progress *one = sr_member_progress_find(progress, count, id);
    return one != NULL && one->up;
}

/* Succeeds if the member that @notice is about then has no repair key. */
static int withdraw_repair_key(const struct request *request, const Strongroom__SealNotice *notice,
                               struct sr_err *err)
{
    struct sr_consensus *consensus = atomic_load(&request->server->consensus);
    struct sr_consensus_info info;
    sr_consensus_info(consensus, &info);
    SR_SHARED const Strongroom__Membership *membership =
        sr_store_membership(request->server->store);
    const Strongroom__MemberInfo *member = sr_cluster_member_named(membership, notice->name);
    /* Another member may not have applied the last registration of the key. */
    if (!info.is_leader) {
        return sr_err_set(err, SR_AGAIN, "only the leader records a seal");
    }
    /* The machine of a removed member must not keep its successor from being repaired. */
    if (!request->client.has_name || member == NULL ||
        (notice->member_id != 0 && notice->member_id != member->id &&
         sr_member_find_repair(member, notice->member_id) == NULL)) {
        return sr_err_set(err, SR_REJECTED, "the node is no member");
    }
    /* It would register its key again, so its certificate could fill the audit log. */
    if (is_up(consensus, member->id)) {
        return sr_err_set(err, SR_AGAIN, "the member is running");
    }
    if (member->repair_key.len == 0) {
        return SR_OK;
    }
    Strongroom__MemberRepairKey empty = STRONGROOM__MEMBER_REPAIR_KEY__INIT;
    empty.id = member->id;
    enum sr_api_error error =
        propose(request, membership->epoch, SR_CLUSTER_CHANGE(REPAIR_KEY, repair_key, &empty));
    return error == SR_API_NONE ? SR_OK : sr_err_set(err, SR_AGAIN, "%s", sr_api_error_text(error));
}

static void serve_seal_notice(const struct request *request, const Strongroom__SealNotice *notice)
{
    struct sr_err err = {0};
    Strongroom__JoinReply reply = STRONGROOM__JOIN_REPLY__INIT;
    if (withdraw_repair_key(request, notice, &err) != SR_OK) {
        reply.rejection = err.text;
    }
    (void)send_reply(request->bulk, &reply, NULL);
}

/* ---- Serving ---- */

/* SR_API_NONE: the node is now @ret_member. MEMBERSHIP_CHANGED: retry. Otherwise: rejected. */
static enum sr_api_error try_once(struct request *request, uint64_t *ret_member)
{
    struct sr_err err = {0};
    const char *name = request->message->name;
    SR_SHARED const Strongroom__Membership *membership =
        sr_store_membership(request->server->store);
    enum sr_api_error error = SR_API_MEMBER_NOT_FOUND;
    Strongroom__MemberInfo *slots[2 * SR_MEMBERS_MAX];
    Strongroom__Membership all = sr_join_slots(membership, sr_clock_wall_ms(), slots);
    size_t at = sr_join_match(&all, request->message, &request->client, &err);
    const Strongroom__MemberInfo *member = member_to_repair(request, membership);
    /* A repaired member is no slot. Its nonce is not secret, and must not pass for a token. */
    if ((request->message->repair != NULL && request->message->repair->excludes_slots) ||
        (at < all.n_members && slots[at]->n_repairs > 0)) {
        at = all.n_members;
        sr_err_set(&err, SR_REJECTED, "the node's name, certificate, and version match no member");
    }
    /* A member that replays the past would find slots and members that are long gone. */
    if (!sr_store_has_applied_join(request->server->store)) {
        reject_request(request->server, request->bulk, name, true,
                       "the cluster membership is not initialized yet");
    } else if (at == all.n_members && member != NULL) {
        error = repair_member(request, membership, member, ret_member);
    } else if (at == all.n_members) {
        reject_request(request->server, request->bulk, name, false, err.text);
    } else {
        *ret_member = slots[at]->id;
        error = claim_slot(request, membership->epoch, slots[at]);
    }
    return error;
}

static void serve(struct request *request)
{
    enum sr_api_error error = SR_API_MEMBERSHIP_CHANGED;
    uint64_t member = 0;
    for (int i = 0; i < TRIES_MAX && error == SR_API_MEMBERSHIP_CHANGED; i++) {
        error = try_once(request, &member);
    }
    if (error == SR_API_NONE) {
        accept_request(request->server, request->bulk, member);
    } else if (error == SR_API_MEMBERSHIP_CHANGED) {
        reject_request(request->server, request->bulk, request->message->name, true,
                       "the membership is changing");
    }
}

static int receive_frame(struct sr_bulk *bulk, struct sr_frame *frame, struct sr_err *err)
{
    SR_TRY(sr_bulk_receive(bulk, frame, err));
    if (frame->envelope->message_case != STRONGROOM__ENVELOPE__MESSAGE_JOIN_REQUEST &&
        frame->envelope->message_case != STRONGROOM__ENVELOPE__MESSAGE_SEAL_NOTICE) {
        return sr_err_set(err, SR_INVALID, "expected a join request, but received message type %d",
                          (int)frame->envelope->message_case);
    }
    return SR_OK;
}

/* Receives a join request or the notice of a seal. Returns NULL on an error or any other message.
 */
static const Strongroom__Envelope *receive(struct sr_join_server *server, struct sr_bulk *bulk)
{
    unsigned suppressed = 0;
    struct sr_err err = {0};
    struct sr_frame frame;
    int status = receive_frame(bulk, &frame, &err);
    if (status != SR_OK && sr_log_rate_allows(&server->rejections, &suppressed)) {
        sr_log(SR_LOG_WARN, "join", "failed to receive a join request",
               "address=%s reason=\"%s\" suppressed=%u", sr_bulk_address(bulk), err.text,
               suppressed);
    }
    if (status != SR_OK) {
        return NULL;
    }
    return frame.envelope;
}

void sr_join_server_serve(struct sr_join_server *server, struct sr_bulk *bulk)
{
    uint8_t key[SR_TOKEN_KEY_BYTES];
    const Strongroom__Envelope *envelope = receive(server, bulk);
    if (envelope == NULL) {
        return;
    }
    bool is_join = envelope->message_case == STRONGROOM__ENVELOPE__MESSAGE_JOIN_REQUEST;
    char *name = is_join ? envelope->join_request->name : envelope->seal_notice->name;
    if (!sr_is_name(name) || !sr_bulk_peer_key(bulk, key)) {
        reject_request(server, bulk, "?", false, "invalid member name");
        return;
    }
    if (atomic_load(&server->consensus) == NULL) {
        reject_request(server, bulk, name, true, "this member is starting");
        return;
    }
    struct request request = {.server = server,
                              .claimer = acquire_claimer(server),
                              .bulk = bulk,
                              .name = name,
                              .client.has_name = sr_bulk_peer_is_member(bulk, name),
                              .deadline_ms = sr_clock_monotonic_ms() + TIMEOUT_MS};
    if (is_join) {
        request.message = envelope->join_request;
        sr_token_claim(key, (const char *)request.message->token.data, request.message->token.len,
                       request.client.claim);
        memcpy(request.key, key, sizeof(key));
        serve(&request);
    } else {
        serve_seal_notice(&request, envelope->seal_notice);
    }
    release_claimer(server, request.claimer);
}

/* ---- Public interface ---- */

struct sr_join_server *sr_join_server_new(struct sr_origins *origins, struct sr_store *store,
                                          const struct sr_datadir *dir, struct sr_tls_files tls)
{
    struct sr_join_server *server = sr_zalloc(sizeof(*server));
    server->store = store;
    server->data_dir = dir->path;
    server->cluster_id = dir->cluster_id;
    server->tls = tls;
    sr_check(pthread_mutex_init(&server->mutex, NULL) == 0);
    for (size_t i = 0; i < SR_PEER_BULK_MAX; i++) {
        struct claimer *claimer = &server->claimers[i];
        sr_mailbox_init(&claimer->mailbox, NULL, NULL);
        claimer->origin = sr_origins_add(origins, &claimer->mailbox);
    }
    return server;
}

void sr_join_server_set_consensus(struct sr_join_server *server, struct sr_consensus *consensus)
{
    sr_check(atomic_load(&server->consensus) == NULL); /* only once */
    atomic_store(&server->consensus, consensus);
}

void sr_join_server_free(struct sr_join_server *server)
{
    if (server == NULL) {
        return;
    }
    for (size_t i = 0; i < SR_PEER_BULK_MAX; i++) {
        enum sr_api_error ignored = SR_API_NONE;
        (void)take_result(&server->claimers[i], &ignored);
        sr_mailbox_close(&server->claimers[i].mailbox);
    }
    pthread_mutex_destroy(&server->mutex);
    sr_free(server);
}
