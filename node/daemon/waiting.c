/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens the peer port and the admin port of a node that has no usable data. The client port stays
 * closed, so that clients go to another node at once.
 */
#include "node/daemon/waiting.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "node/admin/port_tls.h"
#include "node/daemon/systemd.h"
#include "node/seal/sealed.h"
#include "storage/encryption/aead.h"

#define REMIND_MS 60000

static void explain(void *arg, struct sr_buf *page)
{
    struct sr_waiting *waiting = arg;
    pthread_mutex_lock(&waiting->mutex);
    sr_buf_append(page, waiting->status, strlen(waiting->status));
    pthread_mutex_unlock(&waiting->mutex);
    sr_buf_append(page, "\n", 1);
}

static int open_admin_port(struct sr_waiting *waiting, const struct sr_config *config,
                           struct sr_err *err)
{
    struct sr_tls_files tls = {.port = sr_certificates_port(waiting->certificates, SR_PORT_ADMIN)};
    struct sr_admin_options options = {.listen = config->admin.listen,
                                       .loopback_listen = config->admin.loopback_listen,
                                       .tls = tls.port == NULL ? NULL : &tls,
                                       .unauthenticated_probes =
                                           config->admin.unauthenticated_probes,
                                       .node_name = config->name,
                                       .zone = sr_config_self(config)->zone,
                                       .cluster_name = config->cluster.name,
                                       .explain_bootstrap = explain,
                                       .arg = waiting};
    sr_sealed_close_port();
    SR_TRY_PREFIX(sr_admin_start(&options, &waiting->admin, err), err, "admin port");
    return SR_OK;
}

int sr_waiting_open(struct sr_waiting *waiting, const struct sr_config *config, int lock_fd,
                    Strongroom__Repair__Cause cause, const atomic_bool *stop, struct sr_err *err)
{
    struct sr_tls_bundle *bundles[SR_PORT_COUNT];
    SR_TRY(sr_port_tls_load(config, bundles, err));
    waiting->certificates = sr_certificates_new(bundles);
    waiting->peer_tls.port = sr_certificates_port(waiting->certificates, SR_PORT_PEER);
    waiting->shared.join_nonce = sr_random_id();
    struct sr_joiner_options joiner = {.config = config,
                                       .tls = waiting->peer_tls,
                                       .stop = stop,
                                       .lock_fd = lock_fd,
                                       .nonce = waiting->shared.join_nonce,
                                       .cause = cause};
    SR_TRY(sr_joiner_new(&joiner, &waiting->joiner, err));
    SR_TRY(
        sr_bootstrap_port_open(config, &waiting->peer_tls, &waiting->shared, &waiting->port, err));
    SR_TRY(open_admin_port(waiting, config, err));
    sr_certificates_start(waiting->certificates, &(struct sr_certificates_owner){0});
    return SR_OK;
}

void sr_waiting_close(struct sr_waiting *waiting)
{
    sr_joiner_free(waiting->joiner);
    sr_certificates_stop(waiting->certificates);
    sr_bootstrap_port_close(waiting->port);
    sr_admin_stop(waiting->admin);
    sr_certificates_free(waiting->certificates);
}

bool sr_waiting_set_status(struct sr_waiting *waiting, const char *text)
{
    char message[SR_WAITING_STATUS_BYTES + 8];
    if (strcmp(waiting->status, text) == 0 &&
        sr_clock_monotonic_ms() - waiting->reported_ms < REMIND_MS) {
        return false;
    }
    pthread_mutex_lock(&waiting->mutex);
    (void)snprintf(waiting->status, sizeof(waiting->status), "%s", text);
    pthread_mutex_unlock(&waiting->mutex);
    waiting->reported_ms = sr_clock_monotonic_ms();
    (void)snprintf(message, sizeof(message), "STATUS=%s", text);
    sr_systemd_notify(message);
    /* The operator may start the next member only after this start or unseal has returned. */
    sr_sealed_respond(NULL);
    sr_systemd_ready();
    return true;
}

int sr_waiting_join(struct sr_waiting *waiting, enum sr_join_outcome *ret,
                    struct sr_err *ret_reason, struct sr_err *err)
{
    struct sr_bootstrap_caller callers[SR_MEMBERS_MAX];
    size_t count = sr_bootstrap_port_take_callers(waiting->port, callers);
    for (size_t i = 0; i < count; i++) {
        sr_joiner_add_caller(waiting->joiner, callers[i].name, callers[i].address);
    }
    return sr_joiner_attempt(waiting->joiner, ret, ret_reason, err);
}
