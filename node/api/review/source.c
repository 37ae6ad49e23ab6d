/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements a source of the report with queries of this node and of its peers.
 *
 * All sources of one member share a connection, because a member accepts only a few. A response can
 * be hostile, so its size and its lists are limited before the report turns it into rows.
 */
#include "node/api/review/source.h"

#include "base/clock.h"
#include "node/api/review/peer_query.h"
#include "node/encryption/key_list.h"
#include "proto/audit.pb-c.h"
#include "proto/encryption.pb-c.h"
#include "proto/member.h"
#include "proto/message.h"
#include "proto/node.pb-c.h"
#include "storage/state/cluster/cluster.h"

/* The items of all lists in a member's response. Real ones have far fewer. */
#define LISTED_ITEMS_MAX 2048
#define IDENTITIES_MAX   100000

/* The time budget of each peer, for all of its responses. A long audit log needs more, so each page
 * of this node's own copy adds a time for the network, and a multiple of what it has taken here.
 * The peer's pages add nothing, or it could stall a report with many small ones. */
#define PEER_BUDGET_MS    10000
#define PAGE_TRANSFER_MS  1000
#define PAGE_SLOWDOWN_MAX 4

struct connections {
    const struct sr_api_env *env;
    struct api_queries *queries;
    const atomic_bool *stop;
    struct api_peer peers[SR_PEERS_MAX]; /* a report lists the members more than once */
    size_t peer_count;
    uint64_t peer_budget_ms;
};

struct node_source {
    struct report_source base;
    struct connections *connections;
    bool owns_connections;
    uint64_t member;
    char *name;
    struct sr_arena responses;
    struct sr_arena page;
};

/* Returns NULL if the members have changed so often that there is no space. */
static struct api_peer *peer_of(struct connections *all, uint64_t member)
{
    for (size_t i = 0; i < all->peer_count; i++) {
        if (all->peers[i].member == member) {
            return &all->peers[i];
        }
    }
    if (all->peer_count == (size_t)SR_PEERS_MAX) {
        return NULL;
    }
    all->peers[all->peer_count] =
        (struct api_peer){.env = all->env, .stop = all->stop, .member = member};
    return &all->peers[all->peer_count++];
}

static enum sr_grpc_code send_query(struct node_source *source, enum sr_method_id method,
                                    struct sr_bytes request, struct sr_buf *out)
{
    struct connections *all = source->connections;
    if (atomic_load(all->stop)) {
        sr_buf_append_text(out, "the call was canceled");
        return SR_GRPC_CANCELLED;
    }
    uint64_t started_ms = sr_clock_monotonic_ms();
    if (source->member == all->env->member_id) {
        enum sr_grpc_code code = api_query(all->queries, method, request, all->stop, out);
        if (method == SR_METHOD_AUDIT_READ) {
            all->peer_budget_ms +=
                PAGE_TRANSFER_MS + PAGE_SLOWDOWN_MAX * (sr_clock_monotonic_ms() - started_ms);
        }
        return code;
    }
    struct api_peer *peer = peer_of(all, source->member);
    if (peer == NULL) {
        sr_buf_append_text(out, "the members have changed");
        return SR_GRPC_UNAVAILABLE;
    }
    if (peer->failure.status == SR_OK && peer->waited_ms > all->peer_budget_ms) {
        (void)sr_err_set(&peer->failure, SR_LIMIT, "it responds too slowly");
    }
    enum sr_grpc_code code = api_peer_query(peer, method, request, out);
    peer->waited_ms += sr_clock_monotonic_ms() - started_ms;
    return code;
}

static bool has_plausible_ports(const Strongroom__V1__TlsStatusResponse *status)
{
    size_t count = status->n_ports;
    for (size_t i = 0; i < status->n_ports; i++) {
        const Strongroom__V1__TlsPort *port = status->ports[i];
        count += port->n_chain + port->n_cas + port->n_revocation_lists + port->n_versions +
                 port->n_suites;
    }
    return count <= LISTED_ITEMS_MAX;
}

static bool has_plausible_privileges(const Strongroom__V1__DescribeAccessResponse *access)
{
    size_t count = access->n_privileges;
    size_t identities = 0;
    for (size_t i = 0; i < access->n_privileges; i++) {
        count += access->privileges[i]->n_methods;
        identities += access->privileges[i]->n_identities;
    }
    return count <= LISTED_ITEMS_MAX && identities <= IDENTITIES_MAX;
}

/* An item of two bytes can become a row and a finding of kilobytes. */
static bool is_plausible(enum sr_method_id method, const void *response)
{
    switch (method) {
    case SR_METHOD_AUDIT_STATUS:
        return ((const Strongroom__V1__AuditStatusResponse *)response)->n_targets <=
               SR_BACKUP_TARGETS_MAX;
    case SR_METHOD_ENCRYPTION_LIST:
        return ((const Strongroom__V1__KeyListResponse *)response)->n_keys <= SR_KEYS_LISTED_MAX;
    case SR_METHOD_NODE_TLS_STATUS:
        return has_plausible_ports(response);
    case SR_METHOD_POLICY_DESCRIBE_ACCESS:
        return has_plausible_privileges(response);
    default:
        return true;
    }
}

static const void *call(struct report_source *base, enum sr_method_id method,
                        const ProtobufCMessage *request, enum sr_grpc_code *ret_code,
                        struct sr_err *err)
{
    struct node_source *source = (struct node_source *)base;
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf outcome = {0};
    if (request != NULL) {
        sr_message_append(&packed, request); /* first, because it can point into the last page */
    }
    *ret_code = send_query(source, method, sr_buf_bytes(&packed), &outcome);
    if (*ret_code != SR_GRPC_OK) {
        sr_buf_append_u8(&outcome, 0);
        (void)sr_err_set(err, SR_REJECTED, "%s", (const char *)outcome.data);
        return NULL;
    }
    struct sr_arena *arena = &source->responses;
    if (method == SR_METHOD_AUDIT_READ || method == SR_METHOD_POLICY_LIST_HOLDS ||
        method == SR_METHOD_ERASURE_LIST_DUE || method == SR_METHOD_ERASURE_LIST_CLOSED) {
        arena = &source->page;
        sr_arena_reset(arena);
    }
    const void *response =
        sr_message_unpack(sr_method(method)->response, arena, outcome.data, outcome.size, err);
    if (response != NULL && !is_plausible(method, response)) {
        (void)sr_err_set(err, SR_LIMIT, "the response lists too many items");
        response = NULL;
    }
    *ret_code = response != NULL ? SR_GRPC_OK : SR_GRPC_INTERNAL;
    return response;
}

static struct node_source *new_source(struct report_source base, struct connections *all,
                                      uint64_t id)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(all->env->store);
    const Strongroom__MemberInfo *member = sr_cluster_member(membership, id);
    struct node_source *source = sr_zalloc(sizeof(*source));
    *source = (struct node_source){.base = base,
                                   .connections = all,
                                   .member = id,
                                   .name = sr_strdup(member != NULL ? member->name : "(unknown)")};
    sr_arena_init(&source->responses, (size_t)SR_UNPACK_BYTES_MAX);
    sr_arena_init(&source->page, (size_t)SR_UNPACK_BYTES_MAX);
    return source;
}

static struct report_source *open_member(struct report_source *base, uint64_t id, char *const *urls,
                                         size_t url_count)
{
    (void)urls;
    (void)url_count;
    return &new_source(*base, ((struct node_source *)base)->connections, id)->base;
}

static struct report_source *open_responder(struct report_source *base)
{
    return open_member(base, ((struct node_source *)base)->member, NULL, 0);
}

static const char *name_of(const struct report_source *base)
{
    return ((const struct node_source *)base)->name;
}

static void close_source(struct report_source *base)
{
    struct node_source *source = (struct node_source *)base;
    if (source->owns_connections) {
        for (size_t i = 0; i < source->connections->peer_count; i++) {
            sr_bulk_close(source->connections->peers[i].bulk);
        }
        sr_free(source->connections);
    }
    sr_arena_close(&source->responses);
    sr_arena_close(&source->page);
    sr_free(source->name);
    sr_free(source);
}

struct report_source *api_source_open(const struct sr_api_env *env, struct api_queries *queries,
                                      const atomic_bool *stop)
{
    static const struct report_source_operations operations = {.call = call,
                                                               .open_member = open_member,
                                                               .open_responder = open_responder,
                                                               .name = name_of,
                                                               .close = close_source};
    struct connections *all = sr_zalloc(sizeof(*all));
    *all = (struct connections){
        .env = env, .queries = queries, .stop = stop, .peer_budget_ms = PEER_BUDGET_MS};
    struct node_source *source =
        new_source((struct report_source){&operations}, all, env->member_id);
    source->owns_connections = true;
    return &source->base;
}
