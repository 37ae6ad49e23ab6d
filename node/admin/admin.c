/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the page for a path and answers with it. One thread serves all requests (listener.c). Pages
 * are made from atomics and short copies, so that none waits for a busy node.
 */
#include "node/admin/admin.h"

#include <microhttpd.h>
#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "node/admin/admin_tls.h"
#include "node/admin/exposition.h"
#include "node/admin/health.h"
#include "node/admin/history.h"
#include "node/admin/home_page.h"
#include "node/admin/listener.h"
#include "node/admin/members_page.h"
#include "node/admin/members_view.h"
#include "node/admin/metrics_page.h"

#define CONNECTION_TIMEOUT_S 10
#define CONNECTION_BYTES_MAX (32 * 1024)
#define CONNECTIONS          64
#define LOOPBACK_CONNECTIONS 16
#define HTML                 "text/html; charset=utf-8"
#define JSON                 "application/json"
#define PLAIN                "text/plain; charset=utf-8"

struct sr_admin {
    struct sr_admin_options options;
    struct sr_admin_listener *listener;
    struct MHD_Daemon *daemon;
    bool has_tls;
    struct sr_admin_tls tls;
    struct sr_admin_history history;
    char policy[SR_HOME_POLICY_BYTES];
    struct sr_admin *loopback; /* the server for loopback_listen, or NULL */
};

/* ---- Pages ---- */

static bool has_query(struct MHD_Connection *connection, const char *name, const char *value)
{
    const char *given = MHD_lookup_connection_value(connection, MHD_GET_ARGUMENT_KIND, name);
    return given != NULL && strcmp(given, value) == 0;
}

static bool is_verbose(struct MHD_Connection *connection)
{
    /* "?verbose" has no value, "?verbose=" an empty one. */
    return MHD_lookup_connection_value_n(connection, MHD_GET_ARGUMENT_KIND, "verbose",
                                         strlen("verbose"), NULL, NULL) == MHD_YES;
}

static unsigned livez_page(const struct sr_admin *admin, struct MHD_Connection *connection,
                           struct sr_buf *page)
{
    struct sr_err err = {0};
    struct sr_health health = sr_admin_health(&admin->options, &err);
    return sr_health_livez(&health, is_verbose(connection), page);
}

static unsigned readyz_page(const struct sr_admin *admin, struct MHD_Connection *connection,
                            struct sr_buf *page)
{
    struct sr_err err = {0};
    struct sr_health health = sr_admin_health(&admin->options, &err);
    health.is_lagging =
        has_query(connection, "voter", "true") && !sr_admin_is_current_voter(&admin->options);
    unsigned status = sr_health_readyz(&health, is_verbose(connection), page);
    if (is_verbose(connection)) {
        sr_admin_certificate_warnings(&admin->options, page);
    }
    return status;
}

static unsigned health_page(const struct sr_admin *admin, struct MHD_Connection *connection,
                            struct sr_buf *page)
{
    struct sr_err err = {0};
    struct sr_health health = sr_admin_health(&admin->options, &err);
    return sr_health_health(&health, has_query(connection, "serializable", "true"),
                            has_query(connection, "exclude", "NOSPACE"), page);
}

static unsigned metrics_page(const struct sr_admin *admin, struct MHD_Connection *connection,
                             struct sr_buf *page)
{
    (void)connection;
    sr_metrics_page(&admin->options, page);
    return MHD_HTTP_OK;
}

static unsigned status_page(const struct sr_admin *admin, struct MHD_Connection *connection,
                            struct sr_buf *page)
{
    (void)connection;
    sr_status_page(&admin->options, page);
    return MHD_HTTP_OK;
}

static unsigned history_page(const struct sr_admin *admin, struct MHD_Connection *connection,
                             struct sr_buf *page)
{
    (void)connection;
    sr_admin_history_page(&admin->history, sr_clock_monotonic_ns() / 1000000, page);
    return MHD_HTTP_OK;
}

static unsigned home_page(const struct sr_admin *admin, struct MHD_Connection *connection,
                          struct sr_buf *page)
{
    (void)admin;
    (void)connection;
    sr_home_page(page);
    return MHD_HTTP_OK;
}

static const struct route {
    const char *path;
    const char *type;
    unsigned (*make)(const struct sr_admin *admin, struct MHD_Connection *connection,
                     struct sr_buf *page);
} routes[] = {
    {"/livez", PLAIN, livez_page},   {"/readyz", PLAIN, readyz_page},
    {"/health", PLAIN, health_page}, {"/metrics", SR_EXPOSITION_TYPE, metrics_page},
    {"/status", JSON, status_page},  {"/history", JSON, history_page},
    {"/", HTML, home_page},
};

static const struct route *find_route(const char *path)
{
    for (size_t i = 0; i < sizeof(routes) / sizeof(routes[0]); i++) {
        if (strcmp(routes[i].path, path) == 0) {
            return &routes[i];
        }
    }
    return NULL;
}

/* ---- Answering ---- */

static enum MHD_Result respond_page(struct MHD_Connection *connection, unsigned status,
                                    const char *type, const char *policy, const struct sr_buf *page)
{
    struct MHD_Response *response = MHD_create_response_from_buffer(
        page->size, page->size == 0 ? "" : (void *)page->data, MHD_RESPMEM_MUST_COPY);
    if (response == NULL) {
        return MHD_NO; /* closes the connection */
    }
    const char *const headers[][2] = {
        {"Content-Type", type},
        {"Content-Security-Policy", policy},
        {"X-Content-Type-Options", "nosniff"},
        {"Cache-Control", "no-store"},
        {"Allow", "GET, HEAD"},
    };
    enum MHD_Result result = MHD_YES;
    for (size_t i = 0; result == MHD_YES && i < sizeof(headers) / sizeof(headers[0]); i++) {
        result = MHD_add_response_header(response, headers[i][0], headers[i][1]);
    }
    if (result == MHD_YES) {
        result = MHD_queue_response(connection, status, response);
    }
    MHD_destroy_response(response);
    return result;
}

static enum MHD_Result respond_text(struct MHD_Connection *connection, unsigned status,
                                    const char *text)
{
    struct sr_buf page = {0};
    sr_buf_append(&page, text, strlen(text));
    enum MHD_Result result = respond_page(connection, status, PLAIN, "default-src 'none'", &page);
    sr_buf_close(&page);
    return result;
}

/* With TLS, a client needs a certificate of the CA. */
static bool is_authenticated(const struct sr_admin *admin, struct MHD_Connection *connection)
{
    if (!admin->has_tls) {
        return true;
    }
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_GNUTLS_SESSION);
    return info != NULL && sr_admin_tls_is_trusted(&admin->tls, info->tls_session);
}

/* libmicrohttpd wants these arguments. NOLINTNEXTLINE(readability-function-size) */
static enum MHD_Result on_request(void *arg, struct MHD_Connection *connection, const char *path,
                                  const char *method, const char *version, const char *body,
                                  size_t *body_size, void **state)
{
    (void)version;
    (void)body;
    static int seen;
    if (*state == NULL) { /* only the headers are here: the next call has the whole request */
        *state = &seen;
        return MHD_YES;
    }
    *body_size = 0;
    sr_admin_listener_reset_deadline(connection);
    const struct sr_admin *admin = arg;
    bool is_unauthenticated = !is_authenticated(admin, connection);
    bool is_probe = strcmp(path, "/livez") == 0 || strcmp(path, "/readyz") == 0;
    if (is_unauthenticated && !(is_probe && admin->options.unauthenticated_probes)) {
        return respond_text(connection, MHD_HTTP_FORBIDDEN,
                            "a client certificate of the CA in admin.tls.ca is required\n");
    }
    const struct route *route = find_route(path);
    if (route == NULL) {
        return respond_text(connection, MHD_HTTP_NOT_FOUND, "404 page not found\n");
    }
    if (strcmp(method, MHD_HTTP_METHOD_GET) != 0 && strcmp(method, MHD_HTTP_METHOD_HEAD) != 0) {
        return respond_text(connection, MHD_HTTP_METHOD_NOT_ALLOWED, "Method Not Allowed\n");
    }
    struct sr_buf page = {0};
    unsigned status = route->make == livez_page ? MHD_HTTP_OK : MHD_HTTP_SERVICE_UNAVAILABLE;
    bool has_page = sr_admin_is_running(&admin->options) || route->make == metrics_page;
    const char *type = has_page ? route->type : PLAIN;
    if (has_page) {
        status = route->make(admin, connection, &page);
    } else if (admin->options.is_sealed) {
        const char *text = *admin->options.unsealing ? "unsealing\n" : "sealed\n";
        sr_buf_append(&page, text, strlen(text));
    } else {
        admin->options.explain_bootstrap(admin->options.arg, &page);
    }
    if (is_unauthenticated) {
        sr_buf_clear(&page);
    }
    enum MHD_Result result = respond_page(connection, status, type, admin->policy, &page);
    sr_buf_close(&page);
    return result;
}

/* ---- Up and down ---- */

static void on_connection(void *arg, struct MHD_Connection *connection, void **state,
                          enum MHD_ConnectionNotificationCode what)
{
    const struct sr_admin *admin = arg;
    sr_admin_listener_notify(admin->listener, state, what);
    if (what != MHD_CONNECTION_NOTIFY_STARTED || !admin->has_tls) {
        return;
    }
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_GNUTLS_SESSION);
    if (info != NULL) {
        sr_admin_tls_request_certificate(info->tls_session, admin->options.unauthenticated_probes);
    }
}

/* What libmicrohttpd logs itself: failed handshakes and the like. */
static void on_log(void *arg, const char *format, va_list arguments)
    __attribute__((format(printf, 2, 0)));

static void on_log(void *arg, const char *format, va_list arguments)
{
    (void)arg;
    char text[256];
    vsnprintf(text, sizeof(text), format, arguments);
    for (char *c = text; *c != 0; c++) {
        if ((unsigned char)*c < ' ' || *c == '"') {
            *c = ' ';
        }
    }
    sr_log(SR_LOG_DEBUG, "admin", "http", "text=\"%s\"", text);
}

static void on_tick(void *arg, uint64_t now_ms)
{
    struct sr_admin *admin = arg;
    if (sr_admin_is_running(&admin->options)) {
        sr_admin_history_tick(&admin->history, &admin->options, now_ms);
    }
}

static int start_daemon(struct sr_admin *admin, struct sr_err *err)
{
    bool tls = admin->has_tls;
    unsigned flags = MHD_USE_EPOLL | MHD_USE_NO_LISTEN_SOCKET | MHD_USE_ERROR_LOG;
    flags |= tls ? MHD_USE_TLS : 0;
    static char priorities[] = SR_ADMIN_TLS_PRIORITIES;
    struct MHD_OptionItem tls_options[] = {{MHD_OPTION_HTTPS_MEM_CERT, 0, admin->tls.certificate},
                                           {MHD_OPTION_HTTPS_MEM_KEY, 0, admin->tls.private_key},
                                           {MHD_OPTION_HTTPS_MEM_TRUST, 0, admin->tls.ca},
                                           {MHD_OPTION_HTTPS_PRIORITIES, 0, priorities},
                                           {MHD_OPTION_END, 0, NULL}};
    admin->daemon = MHD_start_daemon(
        flags, 0, NULL, NULL, on_request, admin, MHD_OPTION_EXTERNAL_LOGGER, on_log, NULL,
        MHD_OPTION_CONNECTION_LIMIT, (unsigned)SR_ADMIN_CONNECTIONS_MAX,
        MHD_OPTION_CONNECTION_TIMEOUT, (unsigned)CONNECTION_TIMEOUT_S,
        MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)CONNECTION_BYTES_MAX,
        MHD_OPTION_NOTIFY_CONNECTION, on_connection, admin, MHD_OPTION_ARRAY,
        tls ? tls_options : &tls_options[4], MHD_OPTION_END);
    if (admin->daemon == NULL) {
        return sr_err_set(err, SR_NETWORK, "listen on %s: the HTTP server does not start",
                          admin->options.listen);
    }
    sr_admin_listener_serve(admin->listener, admin->daemon, on_tick, admin);
    return SR_OK;
}

/* Clients that connect now wait in the listener's queue for the next daemon. */
static void stop_daemon(struct sr_admin *admin)
{
    sr_admin_listener_stop(admin->listener);
    if (admin->daemon != NULL) {
        MHD_stop_daemon(admin->daemon);
        admin->daemon = NULL;
    }
}

/* Serve on @address, with @tls or plain HTTP. Close @admin also after a failure. */
static int open_server(struct sr_admin *admin, const char *address, const struct sr_tls_files *tls,
                       size_t connections, struct sr_err *err)
{
    admin->options.listen = address;
    admin->options.tls = NULL; /* not ours to keep */
    sr_home_policy(admin->policy);
    admin->has_tls = tls != NULL;
    int status = tls == NULL ? SR_OK : sr_admin_tls_read(tls, &admin->tls, err);
    if (status == SR_OK) {
        status = sr_admin_listener_open(address, connections, &admin->listener, err);
    }
    return status == SR_OK ? start_daemon(admin, err) : status;
}

int sr_admin_start(const struct sr_admin_options *options, struct sr_admin **ret,
                   struct sr_err *err)
{
    struct sr_admin *admin = sr_zalloc(sizeof(*admin));
    admin->options = *options;
    int status = open_server(admin, options->listen, options->tls, CONNECTIONS, err);
    if (status == SR_OK && options->loopback_listen != NULL) {
        admin->loopback = sr_zalloc(sizeof(*admin));
        admin->loopback->options = *options;
        status =
            open_server(admin->loopback, options->loopback_listen, NULL, LOOPBACK_CONNECTIONS, err);
    }
    if (status != SR_OK) {
        sr_admin_stop(admin);
        return status;
    }
    *ret = admin;
    return SR_OK;
}

/* libmicrohttpd reads its certificate only when it starts, so this starts another daemon. */
int sr_admin_renew_tls(struct sr_admin *admin, struct sr_tls_bundle *bundle, struct sr_err *err)
{
    sr_check(admin->has_tls);
    struct sr_admin_tls fresh = {0};
    int status = sr_admin_tls_open(bundle, &fresh, err);
    if (status != SR_OK) {
        return status;
    }
    stop_daemon(admin);
    sr_admin_tls_close(&admin->tls);
    admin->tls = fresh;
    return start_daemon(admin, err);
}

unsigned sr_admin_port(const struct sr_admin *admin)
{
    return sr_admin_listener_port(admin->listener);
}

void sr_admin_stop(struct sr_admin *admin)
{
    if (admin == NULL) {
        return;
    }
    sr_admin_stop(admin->loopback);
    stop_daemon(admin);
    sr_admin_listener_free(admin->listener);
    sr_admin_tls_close(&admin->tls);
    sr_free(admin);
}
