/* SPDX-License-Identifier: Apache-2.0
 *
 * Gets the facts that differ between members, for a node that builds a report. That node cannot use
 * its caller's certificate, and must not forward a token, so it calls as a member.
 *
 * On a bulk connection with the purpose QUERY, requests and responses alternate:
 *
 *   request:  the method's gRPC path, a NUL, and the packed request
 *   response: the gRPC code (u8), and the packed response or the error's text
 *
 * Only the methods below are served. A member has its own copy of the audit log and of the
 * permissions, and the rest describes keys and certificates without revealing a secret.
 */
#include "node/api/review/peer_query.h"

#include <string.h>

#include "base/clock.h"
#include "node/config/config.h"
#include "node/net/certificates.h"
#include "proto/member.h"
#include "storage/state/cluster/cluster.h"

#define CONNECT_TIMEOUT_MS 3000
/* A member without a quorum needs its request timeout to report that. */
#define RESPONSE_TIMEOUT_MS (2 * SR_REQUEST_TIMEOUT_MS)
#define IDLE_TIMEOUT_MS     60000
#define REQUEST_BYTES_MAX   ((size_t)128 * 1024)

/* Returns the largest plausible response, or 0 if members may not query @method. */
static size_t response_bytes_max(enum sr_method_id method)
{
    switch (method) {
    case SR_METHOD_AUDIT_READ:
    case SR_METHOD_POLICY_DESCRIBE_ACCESS:
        return (size_t)SR_PEER_FRAME_BYTES_MAX;
    case SR_METHOD_AUDIT_STATUS:
    case SR_METHOD_NODE_TLS_STATUS:
        return (size_t)512 * 1024;
    case SR_METHOD_ENCRYPTION_LIST:
        return (size_t)64 * 1024;
    default:
        return 0;
    }
}

/* ---- The requesting node ---- */

static int connect_to(struct api_peer *peer, struct sr_err *err)
{
    const struct sr_api_env *env = peer->env;
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(env->store);
    const Strongroom__MemberInfo *member = sr_cluster_member(membership, peer->member);
    if (member == NULL) {
        return sr_err_set(err, SR_NOT_FOUND, "it is no longer a member");
    }
    struct sr_tls_files tls = {.port = sr_certificates_port(env->certificates, SR_PORT_PEER)};
    struct sr_bulk_options options = {
        .cluster_id = env->cluster_id,
        .self = env->member_id,
        .target = member->id,
        .target_name = member->name,
        .address = sr_config_peer_address(env->config, member->name, member->peer_address),
        .purpose = STRONGROOM__HELLO__PURPOSE__QUERY,
        .feature_level = env->config->cluster.max_feature_level,
        .connect_ms = CONNECT_TIMEOUT_MS,
        .tls = &tls,
        .stop = peer->stop};
    return sr_bulk_connect(&options, &peer->bulk, err);
}

static int exchange(struct api_peer *peer, enum sr_method_id method, struct sr_bytes request,
                    struct sr_buf *out, struct sr_err *err)
{
    if (peer->bulk == NULL || sr_clock_monotonic_ms() - peer->used_ms > IDLE_TIMEOUT_MS / 2) {
        sr_bulk_close(SR_TAKE(peer->bulk));
        SR_TRY(connect_to(peer, err));
    }
    peer->used_ms = sr_clock_monotonic_ms();
    SR_AUTO(sr_buf_close) struct sr_buf message = {0};
    sr_buf_append_text(&message, sr_method(method)->path);
    sr_buf_append_u8(&message, 0);
    sr_buf_append(&message, request.data, request.size);
    SR_TRY(sr_bulk_send_bytes(peer->bulk, sr_buf_bytes(&message), err));
    return sr_bulk_receive_bytes(peer->bulk, response_bytes_max(method), RESPONSE_TIMEOUT_MS, out,
                                 err);
}

enum sr_grpc_code api_peer_query(struct api_peer *peer, enum sr_method_id method,
                                 struct sr_bytes request, struct sr_buf *out)
{
    if (peer->failure.status == SR_OK) {
        peer->failure.status = exchange(peer, method, request, out, &peer->failure);
    }
    if (peer->failure.status != SR_OK) {
        sr_buf_clear(out);
        sr_buf_append_text(out, peer->failure.text);
        return SR_GRPC_UNAVAILABLE;
    }
    enum sr_grpc_code code =
        out->data[0] < SR_RPC_CODES ? (enum sr_grpc_code)out->data[0] : SR_GRPC_UNKNOWN;
    sr_buf_consume(out, 1);
    return code;
}

/* ---- The queried member ---- */

static bool is_member(struct sr_store *store, uint64_t id)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(store);
    return sr_cluster_member(membership, id) != NULL;
}

static int respond(struct api_queries *queries, struct sr_bulk *bulk, struct sr_bytes request,
                   struct sr_err *err)
{
    const char *path = (const char *)request.data;
    size_t used = strnlen(path, request.size) + 1;
    const struct sr_method *method = used <= request.size ? sr_method_find(path) : NULL;
    SR_AUTO(sr_buf_wipe) struct sr_buf outcome = {0};
    SR_AUTO(sr_buf_wipe) struct sr_buf response = {0};
    enum sr_grpc_code code = SR_GRPC_PERMISSION_DENIED;
    if (method == NULL || response_bytes_max(method->id) == 0) {
        sr_buf_append_text(&outcome, "members may not query this method");
    } else {
        code = api_query(queries, method->id,
                         (struct sr_bytes){request.data + used, request.size - used},
                         sr_bulk_stop_flag(bulk), &outcome);
    }
    sr_buf_append_u8(&response, (uint8_t)code);
    sr_buf_append(&response, outcome.data, outcome.size);
    return sr_bulk_send_bytes(bulk, sr_buf_bytes(&response), err);
}

void api_peer_serve(const struct sr_api *api, struct sr_store *store, struct sr_bulk *bulk,
                    uint64_t member)
{
    /* The table of states is constant while the loop runs, so this thread may read it. */
    struct api_queries *queries = api_state(api, &api_query_service);
    SR_AUTO(sr_buf_close) struct sr_buf request = {0};
    struct sr_err err = {0};
    while (sr_bulk_receive_bytes(bulk, REQUEST_BYTES_MAX, IDLE_TIMEOUT_MS, &request, &err) ==
           SR_OK) {
        /* A removed member could otherwise keep its connection, and go on reading the audit log. */
        if (!is_member(store, member) ||
            respond(queries, bulk, sr_buf_bytes(&request), &err) != SR_OK) {
            return;
        }
    }
}
