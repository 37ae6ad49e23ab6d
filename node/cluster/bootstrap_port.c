/* SPDX-License-Identifier: Apache-2.0
 *
 * Serves the peer port during bootstrap. It runs node/peer without other members, so that the
 * limits on pending handshakes apply here too.
 */
#include "node/cluster/bootstrap_port.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/log.h"
#include "base/thread.h"
#include "node/net/wake.h"
#include "node/peer/peers.h"
#include "storage/policy/diff.h"

struct sr_bootstrap_port {
    const struct sr_config *config;
    struct sr_bootstrap_shared *shared;
    uv_loop_t loop;
    struct sr_wake stop;
    struct sr_peers *peers;
    pthread_t thread;
    pthread_mutex_t mutex; /* protects the callers */
    struct sr_bootstrap_caller callers[SR_MEMBERS_MAX];
    size_t caller_count;
};

static void note_caller(struct sr_bootstrap_port *port, const Strongroom__PeerAddress *sender)
{
    pthread_mutex_lock(&port->mutex);
    size_t at = 0;
    while (at < port->caller_count && strcmp(port->callers[at].address, sender->address) != 0) {
        at++;
    }
    if (at < SR_MEMBERS_MAX) {
        struct sr_bootstrap_caller *caller = &port->callers[at];
        (void)snprintf(caller->name, sizeof(caller->name), "%s", sender->name);
        (void)snprintf(caller->address, sizeof(caller->address), "%s", sender->address);
        port->caller_count += at == port->caller_count;
    }
    pthread_mutex_unlock(&port->mutex);
}

size_t sr_bootstrap_port_take_callers(struct sr_bootstrap_port *port,
                                      struct sr_bootstrap_caller ret[SR_MEMBERS_MAX])
{
    pthread_mutex_lock(&port->mutex);
    size_t count = port->caller_count;
    memcpy(ret, port->callers, count * sizeof(ret[0]));
    port->caller_count = 0;
    pthread_mutex_unlock(&port->mutex);
    return count;
}

static void respond(void *arg, const char *address, const Strongroom__Hello *request,
                    Strongroom__Hello *response)
{
    static char rejection[] = "its data directory is empty or unusable; if it does not join soon, "
                              "see its log for instructions";
    struct sr_bootstrap_port *port = arg;
    uint64_t none = 0;
    if (request->cluster_id != 0 &&
        atomic_compare_exchange_strong(&port->shared->dialed_by, &none, request->cluster_id)) {
        sr_log(SR_LOG_INFO, "bootstrap", "existing cluster detected: one of its members connected",
               "cluster=%016" PRIx64 " address=%s", request->cluster_id, address);
    }
    if (request->sender != NULL) {
        note_caller(port, request->sender);
    }
    if (request->purpose == STRONGROOM__HELLO__PURPOSE__PROBE && request->member_id == 0) {
        response->cluster_id = port->shared->cluster_id;
        response->incarnation = port->shared->incarnation;
        response->join_nonce = port->shared->join_nonce;
        response->config_id = port->config->cluster.id;
        response->policy_id = sr_policy_id(&port->config->policy);
    } else {
        response->rejection_code = STRONGROOM__HELLO__REJECTION__BUSY;
        response->rejection = rejection;
    }
}

static void on_closed(void *arg)
{
    (void)arg; /* the loop returns when its last handle is closed */
}

static void on_stop(void *arg)
{
    struct sr_bootstrap_port *port = arg;
    if (port->peers != NULL) {
        sr_peers_close(port->peers, on_closed, NULL);
    }
    sr_wake_close(&port->stop);
}

static void *run(void *arg)
{
    struct sr_bootstrap_port *port = arg;
    (void)uv_run(&port->loop, UV_RUN_DEFAULT);
    return NULL;
}

static int listen_and_run(struct sr_bootstrap_port *port, const struct sr_tls_files *tls,
                          struct sr_err *err)
{
    const struct sr_config_member *self = sr_config_self(port->config);
    struct sr_peers_options options = {
        .loop = &port->loop,
        .self = self->id,
        .members = &(struct sr_peer_member){.id = self->id,
                                            .name = self->name,
                                            .address = self->peer_address},
        .member_count = 1,
        .listen = port->config->peer.listen,
        .tls = tls,
        .feature_level = port->config->cluster.max_feature_level,
        .events = {.respond = respond},
        .arg = port,
    };
    if (!sr_wake_open(&port->stop, &port->loop, on_stop, port)) {
        return sr_err_set(err, SR_LIMIT, "out of file descriptors");
    }
    int status = sr_peers_open(&options, &port->peers, err);
    int failed = status == SR_OK ? sr_thread_start(&port->thread, "sr-bootstrap", run, port) : 0;
    status = failed != 0 ? sr_err_errno(err, SR_LIMIT, failed, "start a thread") : status;
    if (status != SR_OK) {
        on_stop(port);
        run(port);
    }
    return status;
}

int sr_bootstrap_port_open(const struct sr_config *config, const struct sr_tls_files *tls,
                           struct sr_bootstrap_shared *shared, struct sr_bootstrap_port **ret,
                           struct sr_err *err)
{
    struct sr_bootstrap_port *port = sr_zalloc(sizeof(*port));
    port->config = config;
    port->shared = shared;
    port->mutex = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
    int failed = uv_loop_init(&port->loop);
    int status = failed != 0 ? sr_err_errno(err, SR_LIMIT, -failed, "create an event loop")
                             : listen_and_run(port, tls, err);
    if (status != SR_OK) {
        sr_check(failed != 0 || uv_loop_close(&port->loop) == 0);
        sr_free(port);
        return sr_err_prefix(err, "peer port");
    }
    *ret = port;
    return SR_OK;
}

void sr_bootstrap_port_close(struct sr_bootstrap_port *port)
{
    if (port == NULL) {
        return;
    }
    sr_wake_send(&port->stop);
    sr_check(pthread_join(port->thread, NULL) == 0);
    sr_check(uv_loop_close(&port->loop) == 0);
    sr_free(port);
}
