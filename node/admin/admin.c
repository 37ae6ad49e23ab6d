/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs one HTTP server for admin.listen and one for admin.loopback_listen, and checks access to
 * their pages (decision 0096).
 */
#include "node/admin/admin.h"

#include <string.h>
#include <strings.h>

#include "base/alloc.h"
#include "node/admin/home_page.h"
#include "node/admin/pages.h"

#define CONNECTIONS          64
#define LOOPBACK_CONNECTIONS 16

struct sr_admin {
    struct sr_admin_options options;
    struct sr_rpc *rpc;
    bool has_tls;
    struct sr_admin_history history;
    char policy[SR_HOME_POLICY_BYTES];
    struct sr_admin *loopback; /* the server for loopback_listen, or NULL */
};

/* Whether a web page may have pointed the name in @host at this port (DNS rebinding). It cannot do
 * that with an IP address or with localhost. The port number is ignored, because a tunnel changes
 * it. */
static bool is_foreign_host(const char *host)
{
    static const char localhost[] = "localhost";
    if (host == NULL || host[0] == '[') { /* not from a browser, or an IPv6 address */
        return false;
    }
    size_t size = strcspn(host, ":");
    bool is_ipv4 = strspn(host, "0123456789.") == size;
    bool is_localhost = size == strlen(localhost) && strncasecmp(host, localhost, size) == 0;
    return !is_ipv4 && !is_localhost;
}

/* On a TLS port, a client without a certificate gets at most the status code of a probe. */
static bool on_page(void *arg, struct sr_rpc_page *page)
{
    static const char denial[] = "a client certificate of the CA in admin.tls.ca is required\n";
    const struct sr_admin *admin = arg;
    /* With TLS, a browser itself rejects a name that the node's certificate lacks. Prometheus can
     * verify one name and send another, so a check there would only stop monitoring. */
    if (!admin->has_tls && is_foreign_host(page->host)) {
        page->status = 403;
        sr_buf_append_text(&page->body, "the Host header must be localhost or an IP address\n");
        return true;
    }
    bool is_unauthenticated = admin->has_tls && page->is_anonymous;
    bool is_probe = strcmp(page->path, "/livez") == 0 || strcmp(page->path, "/readyz") == 0;
    if (is_unauthenticated && !(is_probe && admin->options.unauthenticated_probes)) {
        page->status = 403;
        sr_buf_append(&page->body, denial, strlen(denial));
        return true;
    }
    bool found = sr_admin_page(&admin->options, &admin->history, page);
    if (is_unauthenticated) {
        sr_buf_clear(&page->body);
    }
    return found;
}

static void on_tick(void *arg, uint64_t now_ns)
{
    struct sr_admin *admin = arg;
    if (sr_admin_is_running(&admin->options)) {
        sr_admin_history_tick(&admin->history, &admin->options, now_ns / 1000000);
    }
}

static int start_server(const struct sr_admin_options *options, bool is_loopback,
                        struct sr_admin **ret, struct sr_err *err)
{
    struct sr_admin *admin = sr_zalloc(sizeof(*admin));
    struct sr_rpc_admin_options server = {
        .listen = is_loopback ? options->loopback_listen : options->listen,
        .tls = is_loopback ? NULL : options->tls,
        .accepts_anonymous = options->unauthenticated_probes,
        .connections_max = is_loopback ? LOOPBACK_CONNECTIONS : CONNECTIONS,
        .policy = admin->policy,
        .handler = {.on_page = on_page, .on_tick = on_tick, .arg = admin},
    };
    admin->options = *options;
    admin->options.tls = NULL; /* valid only during this call */
    admin->has_tls = server.tls != NULL;
    sr_home_policy(admin->policy);
    int status = sr_rpc_open_admin(&server, &admin->rpc, err);
    if (status != SR_OK) {
        sr_free(admin);
        return status;
    }
    sr_rpc_start(admin->rpc);
    *ret = admin;
    return SR_OK;
}

int sr_admin_start(const struct sr_admin_options *options, struct sr_admin **ret,
                   struct sr_err *err)
{
    struct sr_admin *admin = NULL;
    SR_TRY(start_server(options, false, &admin, err));
    int status = SR_OK;
    if (options->loopback_listen != NULL) {
        status = start_server(options, true, &admin->loopback, err);
    }
    if (status != SR_OK) {
        sr_admin_stop(admin);
        return status;
    }
    *ret = admin;
    return SR_OK;
}

unsigned sr_admin_port(const struct sr_admin *admin)
{
    return sr_rpc_port(admin->rpc);
}

void sr_admin_stop(struct sr_admin *admin)
{
    if (admin != NULL) {
        sr_admin_stop(admin->loopback);
        sr_rpc_stop(admin->rpc);
        sr_rpc_free(admin->rpc);
        sr_free(admin);
    }
}
