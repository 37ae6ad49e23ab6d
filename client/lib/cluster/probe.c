/* SPDX-License-Identifier: Apache-2.0
 *
 * Probes nodes. A probe is a background call that is bound to one connection. Its response:
 *
 * 1. verifies that the node belongs to the client's cluster. The first response of all binds the
 *    client to a cluster;
 * 2. updates the node's term, role, and revision, from which rpc/health.c derives its health;
 * 3. adds the endpoints of new members, and marks those of former ones for removal.
 *
 * A Strongroom node reports everything through MemberStatus. etcd is recognized by not implementing
 * that method, and is queried with Status and MemberList. MemberList is also used for a node that
 * requires a login first.
 *
 * PINGs are sent only with probes, because etcd disconnects a client that sends PINGs while it is
 * receiving no responses.
 *
 * Invariants:
 * 1. An endpoint has at most one probe, and drops it when it fails. So the endpoint of a step still
 *    exists, and has the connection on which the response arrived.
 * 2. A step first clears endpoint.probe, or endpoint_fail would drop the call that is running.
 * 3. `node.id` is set only for a node of the client's own cluster.
 *
 * The steps run in the loop, with the mutex.
 */
#include "client/lib/cluster/probe.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "client/lib/cluster/successor.h"
#include "client/lib/rpc/attempt.h"
#include "client/lib/rpc/auth.h"
#include "client/lib/rpc/endpoint.h"
#include "client/lib/rpc/health.h"
#include "proto/strongroom.pb-c.h"

#define INTERVAL_ALERT_MS  40 /* during the first seconds of an alert */
#define LONG_ALERT_MS      3000
#define INTERVAL_BUSY_MS   200  /* later, and for a node with pending calls or no leader */
#define INTERVAL_STREAM_MS 1000 /* nodes with streams, and the leader, to detect their lag */
#define INTERVAL_IDLE_MS   5000
#define DEAD_MS            10000 /* beyond silence_ms */

static void send_probe(struct call *call, enum sr_method_id method, call_step *then)
{
    struct endpoint *endpoint = call->task;
    sr_check(endpoint->probe == NULL && call->is_background);
    endpoint->probe = call;
    call_send_empty(call, method, CALL_PROBE | CALL_LONG, then);
    /* A probe bypasses routing, which would choose a node that is already known to be good. */
    if (call->state == CALL_QUEUED) {
        attempt_send(endpoint, call);
    }
}

/* Returns the endpoint of @call if its node responded, even with an error. Otherwise NULL. */
static struct endpoint *responding_endpoint(struct call *call)
{
    struct endpoint *endpoint = call->task;
    sr_check(endpoint->probe == call);
    endpoint->probe = NULL;
    if (call_is_ok(call) || call->result.grpc_code != 0) {
        return endpoint;
    }
    if (connection_accepts_streams(
            &endpoint->connection)) { /* a draining node still completes its calls */
        endpoint_fail(endpoint,
                      call->result.code == STRONGROOM_TIMEOUT ? "not responding" : call->message);
    }
    return NULL;
}

static void update_revision(struct endpoint *endpoint, int64_t revision)
{
    struct strongroom *client = endpoint->client;
    struct node *node = &endpoint->node;
    if (revision == 0) { /* MemberList has none */
        return;
    }
    client->revision = revision > client->revision ? revision : client->revision;
    /* Under load, a follower is always behind. It is stuck only if it also makes no progress. */
    if (revision > node->revision || revision == client->revision) {
        node->lagging_since_ms = 0;
    } else if (node->lagging_since_ms == 0) {
        node->lagging_since_ms = node->probed_ms;
    }
    node->revision = revision;
    node->is_stuck = node->lagging_since_ms != 0 &&
                     node->probed_ms >= node->lagging_since_ms + client->silence_ms;
}

/* False: the endpoint has failed. */
static bool check_header(struct endpoint *endpoint, const Etcdserverpb__ResponseHeader *header)
{
    struct strongroom *client = endpoint->client;
    char reason[128] = "the response has no header";
    if (header != NULL && (client->cluster_id == 0 || client->cluster_id == header->cluster_id)) {
        client->bound_ms = client->cluster_id == 0 ? client->now_ms : client->bound_ms;
        client->cluster_id = header->cluster_id;
        endpoint->other_cluster_id = 0;
        endpoint->was_member = true;
        endpoint->node.id = header->member_id;
        update_revision(endpoint, header->revision);
        return true;
    }
    if (header != NULL) {
        snprintf(reason, sizeof(reason),
                 "belongs to another cluster: %016" PRIx64 ", expected %016" PRIx64,
                 header->cluster_id, client->cluster_id);
    }
    endpoint_fail(endpoint, reason);
    /* endpoint_fail clears this. It is the evidence for a replacement, and must outlast the
     * connection. */
    endpoint->other_cluster_id = header != NULL ? header->cluster_id : 0;
    return false;
}

static void update_leader(struct endpoint *endpoint, uint64_t leader, uint64_t term)
{
    struct strongroom *client = endpoint->client;
    struct node *node = &endpoint->node;
    /* An election is over. It explains the calls that were slow here, and those that are delayed
     * can succeed now. */
    if (leader != 0 && (term > node->term || node->is_leaderless)) {
        node->avoid_until_ms = 0;
        node->waiting_since_ms = 0;
        call_wake_delayed(client);
    }
    node->term = term;
    node->is_leader = leader == node->id;
    node->is_leaderless = leader == 0;
    if (leader != 0 && term > client->term) { /* a partitioned etcd increments its term alone */
        client->term = term;
    }
}

static void end_probe(struct endpoint *endpoint)
{
    /* The node has just become usable. */
    if (!endpoint->node.is_probed) {
        call_wake_delayed(endpoint->client);
    }
    endpoint->node.is_probed = true;
    endpoint->failures = 0;
}

static bool is_foreign(const struct strongroom *client, const Etcdserverpb__ResponseHeader *header)
{
    return header != NULL && client->cluster_id != 0 && header->cluster_id != client->cluster_id;
}

/* Keeps the connection to a node of another cluster that is or may be a successor. Its node is not
 * verified, so it receives only probes and logins. */
static void keep_foreign(struct endpoint *endpoint, uint64_t cluster_id)
{
    if (endpoint->node.id != 0) { /* the connection may have calls */
        endpoint_fail(endpoint, "its cluster ID has changed");
    } else {
        end_probe(endpoint);
    }
    endpoint->other_cluster_id = cluster_id;
}

/* ---- Members ---- */

/* The member list of a standby or an unhealthy node may be stale, so it can add endpoints but not
 * remove them. */
static void mark_all_unlisted(const struct endpoint *reporter)
{
    const struct strongroom *client = reporter->client;
    bool is_current = health_is_good(reporter) && !reporter->node.is_standby;
    for (size_t i = 0; i < client->endpoint_count && is_current; i++) {
        client->endpoints[i]->is_unlisted = !client->endpoints[i]->is_configured;
    }
}

static void add_member_endpoints(struct strongroom *client, uint64_t id, char *const *urls,
                                 size_t count)
{
    /* A member that a configured endpoint reaches needs no second connection. Its advertised
     * address may not even be reachable from here. */
    bool is_reached = client->only_endpoints;
    for (size_t i = 0; i < client->endpoint_count; i++) {
        is_reached |= client->endpoints[i]->is_configured && client->endpoints[i]->node.id == id;
    }
    for (size_t i = 0; i < count && !is_reached; i++) {
        struct address address;
        /* A server must not be able to move a client from TLS to plain text. */
        bool is_valid = address_parse(urls[i], strlen(urls[i]), &address) &&
                        address.is_plain == client->is_plain;
        struct endpoint *endpoint = is_valid ? endpoint_add(client, &address) : NULL;
        if (endpoint != NULL) {
            endpoint->was_member |= endpoint->other_cluster_id == 0;
            endpoint->is_unlisted = false;
        }
    }
}

static void on_member_list(struct call *call)
{
    struct endpoint *endpoint = responding_endpoint(call);
    const Etcdserverpb__MemberListResponse *list = call_is_ok(call) ? call->response : NULL;
    /* Only MemberStatus has the generation, and the node has rejected the token for that. */
    if (endpoint != NULL && list != NULL && is_foreign(call->client, list->header) &&
        endpoint->was_member && call->client->replacement.follows_takeovers) {
        keep_foreign(endpoint, list->header->cluster_id);
        return;
    }
    /* If the node has rejected the list too, it stays unverified, but can get a login. */
    if (endpoint == NULL || (list != NULL && !check_header(endpoint, list->header))) {
        return;
    }
    end_probe(endpoint);
    if (list != NULL) {
        mark_all_unlisted(endpoint);
        for (size_t i = 0; i < list->n_members; i++) {
            const Etcdserverpb__Member *member = list->members[i];
            add_member_endpoints(call->client, member->id, member->clienturls,
                                 member->n_clienturls);
        }
    }
}

static void list_members_if_due(struct call *call, struct endpoint *endpoint)
{
    struct node *node = &endpoint->node;
    if (!call_is_ok(call)) { /* the previously reported state can no longer be refreshed */
        node->term = 0;
        node->is_leaderless = false;
        node->is_stuck = false;
    }
    /* Probes can be 40 ms apart, and the members change far less often. */
    if (!node->is_probed || node->id == 0 ||
        node->probed_ms - node->listed_ms >= INTERVAL_IDLE_MS) {
        node->listed_ms = node->probed_ms;
        send_probe(call, SR_METHOD_ETCD_CLUSTER_MEMBER_LIST, on_member_list);
    }
}

/* ---- Status ---- */

static void on_status(struct call *call)
{
    struct endpoint *endpoint = responding_endpoint(call);
    const Etcdserverpb__StatusResponse *status = call_is_ok(call) ? call->response : NULL;
    if (endpoint == NULL || (status != NULL && !check_header(endpoint, status->header))) {
        return;
    }
    if (status != NULL) {
        endpoint->node.is_learner = status->islearner;
        update_leader(endpoint, status->leader, status->raftterm);
    }
    list_members_if_due(call, endpoint);
}

static void update_role(struct endpoint *endpoint, const Strongroom__V1__Member *member)
{
    const struct strongroom *client = endpoint->client;
    struct node *node = &endpoint->node;
    node->is_in_zone = client->zone[0] != 0 && strcmp(member->zone, client->zone) == 0;
    node->is_in_region = client->region[0] != 0 && strcmp(member->region, client->region) == 0;
    node->is_learner = member->role != STRONGROOM__V1__ROLE__VOTER;
    /* During a switchover, a member serves calls for as long as it votes. */
    node->is_standby = node->is_learner && member->desired_role == STRONGROOM__V1__ROLE__STANDBY;
}

static void apply_member_status(struct endpoint *endpoint,
                                const Strongroom__V1__MemberStatusResponse *status)
{
    struct strongroom *client = endpoint->client;
    if (is_foreign(client, status->header) && successor_check(endpoint, status)) {
        keep_foreign(endpoint, status->header->cluster_id);
        return;
    }
    /* The node has accepted the token. */
    client->renewal.probe_rejection[0] = 0;
    /* This is no successor. check_header sets the flag again if it is our own cluster. */
    endpoint->was_member = false;
    if (!check_header(endpoint, status->header)) {
        return;
    }
    successor_record_own(client, status);
    update_leader(endpoint, status->leader, status->header->raft_term);
    end_probe(endpoint);
    /* A node of 0.9.0 that omits itself is replaying the cluster's past. */
    for (size_t i = 0; i < status->n_members; i++) {
        if (status->members[i]->id == endpoint->node.id) {
            update_role(endpoint, status->members[i]);
            mark_all_unlisted(endpoint);
        }
    }
    for (size_t i = 0; i < status->n_members; i++) {
        const Strongroom__V1__Member *member = status->members[i];
        add_member_endpoints(client, member->id, member->client_urls, member->n_client_urls);
    }
}

static void on_member_status(struct call *call)
{
    struct endpoint *endpoint = responding_endpoint(call);
    if (endpoint == NULL) {
        return;
    }
    if (call_is_ok(call)) {
        apply_member_status(endpoint, call->response);
    } else if (call->result.grpc_code == SR_GRPC_UNIMPLEMENTED) {
        endpoint->node.is_etcd = true;
        send_probe(call, SR_METHOD_MAINTENANCE_STATUS, on_status);
    } else if (endpoint->node.is_probed || call->error.reason[0] != 0) {
        /* Strongroom has rejected the probe, typically for lack of a login. The node must still
         * become usable, or that login could not be sent. */
        list_members_if_due(call, endpoint);
    } else { /* may be a proxy in front of etcd, which does not support request IDs */
        endpoint_fail(endpoint, call->message);
    }
}

static uint64_t period_ms(struct endpoint *endpoint)
{
    const struct strongroom *client = endpoint->client;
    /* No call can use the connection before its first probe. */
    if (!endpoint->node.is_probed) {
        return 0;
    }
    if (client->now_ms < client->alert_until_ms) {
        return client->now_ms - client->alert_since_ms < LONG_ALERT_MS ? INTERVAL_ALERT_MS
                                                                       : INTERVAL_BUSY_MS;
    }
    bool is_idle = !endpoint_has_calls_except(endpoint, CALL_STREAM) && health_is_good(endpoint) &&
                   client->now_ms >= endpoint->node.avoid_until_ms;
    /* The calls may be waiting for a switchover to make this node a voter. */
    if (!is_idle || (endpoint->node.is_standby && !sr_list_is_empty(&client->delayed))) {
        return INTERVAL_BUSY_MS;
    }
    bool has_streams = !sr_list_is_empty(&endpoint->calls);
    return has_streams || (endpoint->node.is_leader && client->stream_count > 0)
               ? INTERVAL_STREAM_MS
               : INTERVAL_IDLE_MS;
}

void probe_tick(struct endpoint *endpoint)
{
    struct strongroom *client = endpoint->client;
    /* Without its token, a probe would be made with the rights of the certificate. */
    if (endpoint->probe != NULL || auth_lacks_token(client) ||
        client->now_ms - endpoint->node.probed_ms < period_ms(endpoint) ||
        !connection_accepts_streams(&endpoint->connection)) {
        return;
    }
    struct call *call = call_new(client, endpoint);
    if (call == NULL) {
        return;
    }
    /* Calls leave a silent node after silence_ms. Its connection is kept much longer, because the
     * node may only be paused. */
    call->deadline_ms = client->now_ms + client->silence_ms + DEAD_MS;
    endpoint->node.probed_ms = client->now_ms;
    connection_ping(&endpoint->connection, client->now_ms);
    if (endpoint->node.is_etcd) {
        send_probe(call, SR_METHOD_MAINTENANCE_STATUS, on_status);
    } else {
        send_probe(call, SR_METHOD_CLUSTER_MEMBER_STATUS, on_member_status);
    }
}

void probe_all_again(struct strongroom *client)
{
    for (size_t i = 0; i < client->endpoint_count; i++) {
        struct endpoint *endpoint = client->endpoints[i];
        if (endpoint->node.term == 0 && !endpoint->node.is_etcd) { /* it may be a standby */
            /* A probe that is under way has the old token. Calls wait until a new one has shown the
             * role of this node. */
            call_drop(endpoint->probe);
            endpoint->probe = NULL;
            endpoint->node.is_probed = false;
        }
        endpoint->node.probed_ms = 0;
        probe_tick(endpoint);
    }
}
