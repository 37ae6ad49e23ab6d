/* SPDX-License-Identifier: Apache-2.0
 *
 * Builds the pages that a browser needs before its user has signed in. Anyone who reaches the port
 * can read them, so they have no secret. They depend only on this node, so that the console can
 * still load without a quorum, and explain what is wrong.
 */
#include "node/console/site.h"

#include <string.h>

#include "base/embedded.h"
#include "base/json/object.h"
#include "storage/policy/web_origin.h"

extern const struct sr_embedded_file sr_console_files[];

/* ---- /config.json ---- */

static json_t *describe_issuer(const struct sr_issuer *issuer)
{
    const struct sr_issuer_console *console = issuer->console;
    json_t *json = json_object();
    sr_json_set_text(json, "name", issuer->name);
    sr_json_set_text(json, "issuer", issuer->issuer);
    sr_json_set_text(json, "client_id", console->client_id);
    sr_json_set_text(json, "authorization_url", console->authorization_url);
    sr_json_set_text(json, "token_url", console->token_url);
    sr_json_set_text(json, "scope", console->scope != NULL ? console->scope : "openid");
    if (console->resource != NULL) {
        sr_json_set_text(json, "resource", console->resource);
    }
    return json;
}

static void put_config(const struct sr_config *config, const struct sr_policy *policy,
                       struct sr_rpc_console_page *page)
{
    json_t *json = json_object();
    sr_json_set_text(json, "cluster", config->cluster.name);
    sr_json_set_text(json, "version", STRONGROOM_VERSION);
    json_t *urls = sr_json_set_array(json, "urls");
    for (unsigned i = 0; i < config->console.urls_count; i++) {
        json_array_append_new(urls, sr_json_string(config->console.urls[i]));
    }
    sr_json_set_number(json, "idle_timeout_ms", config->console.idle_timeout_ms);
    sr_json_set_bool(json, "has_certificate", page->has_certificate);
    json_t *issuers = sr_json_set_array(json, "issuers");
    for (unsigned i = 0; i < policy->auth.issuers_count; i++) {
        if (policy->auth.issuers[i].console != NULL) {
            json_array_append_new(issuers, describe_issuer(&policy->auth.issuers[i]));
        }
    }
    page->type = "application/json";
    sr_json_dump(json, &page->body);
}

/* ---- Files ---- */

static void put_origin(const char *url, struct sr_buf *out)
{
    sr_buf_append_u8(out, ' ');
    sr_buf_append(out, url, sr_web_origin_size(url));
}

/* The page may connect only to the other nodes, and to where it exchanges a code for a token. */
static void put_security_policy(const struct sr_config *config, const struct sr_policy *policy,
                                struct sr_buf *out)
{
    sr_buf_append_text(out, "default-src 'none'; script-src 'self'; style-src 'self'; "
                            "img-src 'self'; connect-src 'self'");
    for (unsigned i = 0; i < config->console.urls_count; i++) {
        put_origin(config->console.urls[i], out);
    }
    for (unsigned i = 0; i < policy->auth.issuers_count; i++) {
        if (policy->auth.issuers[i].console != NULL) {
            put_origin(policy->auth.issuers[i].console->token_url, out);
        }
    }
    sr_buf_append_text(out, "; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
                            "require-trusted-types-for 'script'; trusted-types 'none'");
    sr_buf_append_u8(out, 0);
}

static const char *content_type(const char *name)
{
    static const struct {
        const char *extension;
        const char *type;
    } types[] = {{".html", "text/html; charset=utf-8"},
                 {".js", "text/javascript; charset=utf-8"},
                 {".css", "text/css; charset=utf-8"},
                 {".svg", "image/svg+xml"}};
    const char *extension = strrchr(name, '.');
    for (size_t i = 0; extension != NULL && i < sizeof(types) / sizeof(types[0]); i++) {
        if (strcmp(extension, types[i].extension) == 0) {
            return types[i].type;
        }
    }
    return "application/octet-stream";
}

bool sr_console_page(const struct sr_config *config, const struct sr_policy *policy,
                     struct sr_rpc_console_page *page)
{
    if (strcmp(page->path, "/config.json") == 0) {
        put_config(config, policy, page);
        return true;
    }
    const char *path = strcmp(page->path, "/") == 0 ? "/index.html" : page->path;
    for (const struct sr_embedded_file *file = sr_console_files; file->name != NULL; file++) {
        if (path[0] == '/' && strcmp(path + 1, file->name) == 0) {
            page->type = content_type(file->name);
            page->file = (struct sr_bytes){file->data, file->size};
            put_security_policy(config, policy, &page->security_policy);
            return true;
        }
    }
    return false;
}
