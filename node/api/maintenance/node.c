/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom.v1.Node: operations on this node alone, which need no leader.
 */
#include <string.h>

#include "node/api/auth/auth.h"
#include "node/api/cluster/cluster.h"
#include "node/api/core/worker.h"
#include "node/api/maintenance/maintenance.h"
#include "node/config/merge.h"
#include "node/net/certificates.h"

#define REASON_BYTES_MAX 200

/* The console port verifies clients as the client port does, but never accepts a password. */
static void describe_console_port(const struct sr_certificates *certificates,
                                  struct sr_arena *arena, Strongroom__V1__TlsPort *ret)
{
    sr_tls_port_describe(sr_certificates_port(certificates, SR_PORT_CLIENT), arena, ret);
    ret->client_certificate_optional = false;
    ret->unreplicated = 0; /* the client port reports them */
    struct sr_tls_port *port = sr_certificates_port(certificates, SR_PORT_CONSOLE);
    if (port != NULL) {
        Strongroom__V1__TlsPort own = STRONGROOM__V1__TLS_PORT__INIT;
        sr_tls_port_describe(port, arena, &own);
        ret->chain = own.chain;
        ret->n_chain = own.n_chain;
    }
}

static void handle_tls_status(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const struct sr_config *config = api->env->config;
    char *listen[SR_PORT_COUNT] = {config->client.listen, config->peer.listen, config->admin.listen,
                                   config->console.listen};
    Strongroom__V1__TlsStatusResponse response = STRONGROOM__V1__TLS_STATUS_RESPONSE__INIT;
    Strongroom__V1__TlsPort ports[SR_PORT_COUNT];
    Strongroom__V1__TlsPort *pointers[SR_PORT_COUNT];
    struct sr_arena arena;
    (void)message;
    sr_arena_init(&arena, SIZE_MAX / 2);
    for (enum sr_port i = 0; i < SR_PORT_COUNT; i++) {
        if (listen[i] == NULL) {
            continue;
        }
        struct sr_tls_port *port = sr_certificates_port(api->env->certificates, i);
        strongroom__v1__tls_port__init(&ports[i]);
        ports[i].name = sr_unconst(sr_port_name(i));
        ports[i].listen = listen[i];
        pointers[response.n_ports++] = &ports[i];
        if (i == SR_PORT_CONSOLE) {
            describe_console_port(api->env->certificates, &arena, &ports[i]);
        } else if (port != NULL) {
            sr_tls_port_describe(port, &arena, &ports[i]);
        }
    }
    response.ports = pointers;
    response.administrators = api_policy(api)->cluster.administrators;
    response.n_administrators = api_policy(api)->cluster.administrators_count;
    api_reply(api, call, 0, &response.base);
    sr_arena_close(&arena);
}

struct addresses {
    Strongroom__V1__NodeAddress all[SR_MEMBERS_MAX];
    Strongroom__V1__NodeAddress *pointers[SR_MEMBERS_MAX];
};

/* Returns the number of addresses. The strings point into @membership. */
static size_t list_addresses(const Strongroom__Membership *membership, struct addresses *out)
{
    size_t count = 0;
    for (size_t i = 0; i < membership->n_members; i++) {
        const Strongroom__MemberInfo *from = membership->members[i];
        Strongroom__V1__NodeAddress *to = out->pointers[count] = &out->all[count];
        strongroom__v1__node_address__init(to);
        to->id = from->id;
        to->name = from->name;
        to->client_urls = from->client_urls;
        to->n_client_urls = from->n_client_urls;
        count += from->n_client_urls > 0; /* skips members that have not started */
    }
    return count;
}

/* ---- Seal ---- */

/* Uses only the certificate and this node's copy of the policy, because a login needs a quorum. */
static bool can_seal(const struct sr_api *api, const struct sr_call *call)
{
    const struct sr_policy *policy = api_policy(api);
    return policy->cluster.sealers_count == 0
               ? api_is_listed_admin(api, call)
               : sr_policy_lists(policy->cluster.sealers, policy->cluster.sealers_count,
                                 call->actor) &&
                     !api_has_identity_token(api, call);
}

static void handle_seal(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    const char *reason = ((const Strongroom__V1__SealRequest *)message)->reason;
    if (api_is_joining(api)) {
        sr_call_fail_api(call, SR_API_POLICY_UNKNOWN);
        return;
    }
    if (!can_seal(api, call)) {
        sr_call_fail_api(call, SR_API_SEAL_DENIED);
        return;
    }
    if (strlen(reason) > REASON_BYTES_MAX) {
        sr_call_fail_api(call, SR_API_SEAL_REASON_TOO_LONG);
        return;
    }
    if (!atomic_load(api->env->sealing)) { /* the CLI repeats the call until the port is closed */
        (void)api->hooks->audit(api, call, message, SR_AUDITED_ASYNC);
    }
    api->env->seal(api->env->arg, call->actor, reason);
    Strongroom__V1__SealResponse response = STRONGROOM__V1__SEAL_RESPONSE__INIT;
    SR_SHARED const Strongroom__Membership *membership = api_membership(api);
    struct addresses addresses;
    response.n_members = list_addresses(membership, &addresses);
    response.members = addresses.pointers;
    api_reply(api, call, 0, &response.base);
}

/* ---- Reload ---- */

struct reload_worker {
    struct api_worker worker;
    const struct sr_api_env *env;
    struct sr_config_changes changes; /* this and err are valid once the thread has exited */
    struct sr_err err;
};

static void run_reload(struct api_worker *worker)
{
    struct reload_worker *task = sr_container(worker, struct reload_worker, worker);
    if (task->env->reload(task->env->arg, &task->changes, &task->err) == SR_OK) {
        task->err.text[0] = '\0';
    }
}

static size_t list_settings(struct sr_settings *settings, char **out)
{
    for (size_t i = 0; i < settings->count; i++) {
        out[i] = settings->names[i];
    }
    return settings->count;
}

static void poll_reload(struct sr_api *api, struct api_stream *stream)
{
    struct reload_worker *task = sr_container(stream, struct reload_worker, worker.stream);
    if (!atomic_load(&task->worker.exited)) {
        return;
    }
    struct sr_call *call = stream->call;
    Strongroom__V1__ReloadResponse response = STRONGROOM__V1__RELOAD_RESPONSE__INIT;
    SR_SHARED const Strongroom__Membership *membership = api_membership(api);
    struct addresses addresses;
    char *names[2][SR_SETTINGS_MAX];
    response.n_members = list_addresses(membership, &addresses);
    response.members = addresses.pointers;
    response.rejection = task->err.text;
    response.n_changed = list_settings(&task->changes.applied, names[0]);
    response.changed = names[0];
    response.n_needs_restart = list_settings(&task->changes.need_restart, names[1]);
    response.needs_restart = names[1];
    api_stream_cancel(api, stream);
    api_reply(api, call, 0, &response.base);
}

static void free_reload(struct api_worker *worker)
{
    sr_free(sr_container(worker, struct reload_worker, worker));
}

static void handle_reload(struct sr_api *api, struct sr_call *call, ProtobufCMessage *message)
{
    static const struct api_worker_kind kind = {
        .stream = {.poll = poll_reload, .free = api_worker_cancel},
        .name = "sr-reload",
        .run = run_reload,
        .free = free_reload};
    struct reload_worker *task = sr_zalloc(sizeof(*task));
    (void)message;
    task->env = api->env;
    if (!api_worker_start(api, &task->worker, call, &kind)) {
        sr_free(task);
    }
}

static const struct api_method methods[] = {
    {SR_METHOD_NODE_SEAL, handle_seal, .flags = IGNORES_REQUEST_ID | OPEN | ALWAYS},
    {SR_METHOD_NODE_RELOAD, handle_reload, .flags = ON_ANY | ADMIN_ONLY},
    {SR_METHOD_NODE_TLS_STATUS, handle_tls_status, .flags = ON_ANY | ADMIN_ONLY | READS_AUDIT},
    {0},
};

const struct api_service api_node_service = {.methods = methods};
