/* SPDX-License-Identifier: Apache-2.0
 *
 * The pages that etcd has on its client port, with its paths, parameters and names of checks.
 */
#include "node/admin/client_pages.h"

#include <stdio.h>
#include <string.h>

#include "base/json.h"
#include "node/admin/exposition.h"
#include "node/admin/members_view.h"
#include "node/admin/metrics_page.h"
#include "proto/gateway.h"

/* Whether @query has the parameter @wanted, "name" or "name=value". A name alone matches any value.
 */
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
    struct sr_json json = {.out = &page->body};
    sr_json_begin(&json, NULL, '{');
    sr_json_text(&json, "etcdserver", SR_ETCD_VERSION);
    sr_json_text(&json, "etcdcluster", SR_ETCD_VERSION);
    sr_json_text(&json, "storage", SR_ETCD_VERSION);
    sr_json_end(&json, '}');
}

static void make_health(const struct sr_admin_options *node, struct sr_rpc_page *page)
{
    struct sr_err err = {0};
    struct sr_health health = sr_admin_health(node, &err);
    page->status = sr_health_health(&health, has_parameter(page->query, "serializable=true"),
                                    has_parameter(page->query, "exclude=NOSPACE"), &page->body);
}

/* /readyz has all checks, /livez has one, and a path below them names one. */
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
    static const char plain[] = "text/plain; charset=utf-8";
    static const struct {
        const char *path;
        const char *type;
        void (*make)(const struct sr_admin_options *node, struct sr_rpc_page *page);
    } pages[] = {
        {"/version", "application/json", make_version},
        {"/health", plain, make_health},
        {"/livez", plain, make_probe},
        {"/livez/serializable_read", plain, make_probe},
        {"/readyz", plain, make_probe},
        {"/readyz/serializable_read", plain, make_probe},
        {"/readyz/linearizable_read", plain, make_probe},
        {"/readyz/data_corruption", plain, make_probe},
        {"/readyz/non_learner", plain, make_probe},
        {"/metrics", SR_EXPOSITION_TYPE, make_metrics},
    };
    for (size_t i = 0; i < sizeof(pages) / sizeof(pages[0]); i++) {
        if (strcmp(pages[i].path, page->path) == 0) {
            page->type = pages[i].type;
            pages[i].make(node, page);
            return true;
        }
    }
    return false;
}
