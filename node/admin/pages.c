/* SPDX-License-Identifier: Apache-2.0
 *
 * Routes page requests. The client port uses etcd's paths, query parameters, and check names.
 */
#include "node/admin/pages.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/json/object.h"
#include "node/admin/exposition.h"
#include "node/admin/home_page.h"
#include "node/admin/members_view.h"
#include "node/admin/metrics_page.h"
#include "node/admin/status_page.h"
#include "proto/gateway.h"

#define HTML  "text/html; charset=utf-8"
#define JSON  "application/json"
#define PLAIN "text/plain; charset=utf-8"

struct route {
    const char *path; /* NULL terminates a table */
    const char *type;
    void (*make)(const struct sr_admin_options *node, struct sr_rpc_page *page);
};

static const struct route *find_route(const struct route *routes, const char *path)
{
    while (routes->path != NULL && strcmp(routes->path, path) != 0) {
        routes++;
    }
    return routes->path == NULL ? NULL : routes;
}

/* Whether @query contains @wanted, "name" or "name=value". A bare name matches any value. */
static bool has_parameter(const char *query, const char *wanted)
{
    size_t size = strlen(wanted);
    for (; *query != '\0'; query += strcspn(query, "&"), query += *query == '&') {
        char next = query[strncmp(query, wanted, size) == 0 ? size : strlen(query)];
        bool is_here = strncmp(query, wanted, size) == 0;
        if (is_here && (next == '\0' || next == '&' || (next == '=' && !strchr(wanted, '=')))) {
            return true;
        }
    }
    return false;
}

static void make_version(const struct sr_admin_options *node, struct sr_rpc_page *page)
{
    (void)node;
    json_t *json = json_object();
    sr_json_set_text(json, "etcdserver", SR_ETCD_VERSION);
    sr_json_set_text(json, "etcdcluster", SR_ETCD_VERSION);
    sr_json_set_text(json, "storage", SR_ETCD_VERSION);
    sr_json_dump(json, &page->body);
}

static void make_health(const struct sr_admin_options *node, struct sr_rpc_page *page)
{
    struct sr_err err = {0};
    struct sr_health health = sr_admin_health(node, &err);
    page->status = sr_health_health(&health, has_parameter(page->query, "serializable=true"),
                                    has_parameter(page->query, "exclude=NOSPACE"), &page->body);
}

/* /readyz runs all checks, /livez runs one, and a subpath selects one by name. */
static bool wants_check(const void *arg, const char *check)
{
    const struct sr_rpc_page *page = arg;
    const char *last = strrchr(page->path, '/') + 1;
    const char *only = strcmp(last, "livez") == 0 ? "serializable_read" : last;
    char exclusion[64];
    (void)snprintf(exclusion, sizeof(exclusion), "exclude=%s", check);
    return (strcmp(only, "readyz") == 0 || strcmp(only, check) == 0) &&
           !has_parameter(page->query, exclusion);
}

static void make_probe(const struct sr_admin_options *node, struct sr_rpc_page *page)
{
    struct sr_err err = {0};
    struct sr_health health = sr_admin_health(node, &err);
    page->status = sr_health_etcd(&health, wants_check, page, has_parameter(page->query, "verbose"),
                                  &page->body);
}

static void make_metrics(const struct sr_admin_options *node, struct sr_rpc_page *page)
{
    sr_metrics_page(node, &page->body);
}

bool sr_client_page(const struct sr_admin_options *node, struct sr_rpc_page *page)
{
    static const struct route routes[] = {
        {"/version", JSON, make_version},
        {"/health", PLAIN, make_health},
        {"/livez", PLAIN, make_probe},
        {"/livez/serializable_read", PLAIN, make_probe},
        {"/readyz", PLAIN, make_probe},
        {"/readyz/serializable_read", PLAIN, make_probe},
        {"/readyz/linearizable_read", PLAIN, make_probe},
        {"/readyz/data_corruption", PLAIN, make_probe},
        {"/readyz/non_learner", PLAIN, make_probe},
        {"/metrics", SR_EXPOSITION_TYPE, make_metrics},
        {0},
    };
    const struct route *route = find_route(routes, page->path);
    if (route != NULL) {
        page->type = route->type;
        route->make(node, page);
    }
    return route != NULL;
}

/* ---- The admin port ---- */

static void make_livez(const struct sr_admin_options *node, struct sr_rpc_page *page)
{
    struct sr_err err = {0};
    struct sr_health health = sr_admin_health(node, &err);
    page->status = sr_health_livez(&health, has_parameter(page->query, "verbose"), &page->body);
}

static void make_readyz(const struct sr_admin_options *node, struct sr_rpc_page *page)
{
    struct sr_err err = {0};
    struct sr_health health = sr_admin_health(node, &err);
    bool is_verbose = has_parameter(page->query, "verbose");
    health.is_lagging =
        has_parameter(page->query, "voter=true") && !sr_admin_is_current_voter(node);
    health.is_joining = sr_admin_is_joining(node);
    page->status = sr_health_readyz(&health, is_verbose, &page->body);
    /* An expired certificate is a likely reason why a node has no leader. */
    if (is_verbose || !health.has_leader) {
        sr_admin_certificate_warnings(node, &page->body);
    }
}

static void make_status(const struct sr_admin_options *node, struct sr_rpc_page *page)
{
    sr_status_page(node, &page->body);
}

static void make_home(const struct sr_admin_options *node, struct sr_rpc_page *page)
{
    (void)node;
    sr_home_page(&page->body);
}

bool sr_admin_page(const struct sr_admin_options *node, const struct sr_admin_history *history,
                   struct sr_rpc_page *page)
{
    static const struct route routes[] = {
        {"/livez", PLAIN, make_livez},   {"/readyz", PLAIN, make_readyz},
        {"/health", PLAIN, make_health}, {"/metrics", SR_EXPOSITION_TYPE, make_metrics},
        {"/status", JSON, make_status},  {"/history", JSON, NULL},
        {"/", HTML, make_home},          {0},
    };
    const struct route *route = find_route(routes, page->path);
    if (route == NULL) {
        return false;
    }
    if (!sr_admin_is_running(node) && route->make != make_metrics) {
        page->type = PLAIN;
        page->status = route->make == make_livez ? 200 : 503;
        if (node->is_sealed) {
            const char *text = *node->unsealing ? "unsealing\n" : "sealed\n";
            sr_buf_append(&page->body, text, strlen(text));
        } else {
            node->explain_bootstrap(node->arg, &page->body);
        }
        return true;
    }
    page->type = route->type;
    if (route->make == NULL) {
        sr_admin_history_page(history, sr_clock_monotonic_ms(), &page->body);
    } else {
        route->make(node, page);
    }
    return true;
}
