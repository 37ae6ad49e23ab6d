/* SPDX-License-Identifier: Apache-2.0
 *
 * Manages the TLS bundles of a node's ports. A node that restarts within its process keeps its
 * bundles, because the files may hold what a reload has rejected.
 */
#include <string.h>

#include "node/node_internal.h"

static struct sr_tls_bundle *kept[SR_PORT_COUNT]; /* from one node to the next */

int sr_node_open_tls(struct sr_node *node, struct sr_err *err)
{
    int status = kept[SR_PORT_CLIENT] != NULL ? SR_OK : sr_port_tls_load(node->config, kept, err);
    if (status == SR_OK) {
        node->certificates = sr_certificates_new(kept);
        memset(kept, 0, sizeof(kept));
    }
    return status;
}

void sr_node_close_tls(struct sr_node *node)
{
    for (enum sr_port i = 0; node->certificates != NULL && i < SR_PORT_COUNT; i++) {
        struct sr_tls_port *port = sr_certificates_port(node->certificates, i);
        kept[i] = port == NULL ? NULL : sr_tls_port_get(port);
    }
    sr_certificates_free(node->certificates);
}

static void put_field(struct sr_buf *text, const char *name, const char *value)
{
    sr_buf_append(text, name, strlen(name));
    sr_buf_append(text, value, strlen(value));
}

static void audit_bundle(void *node, enum sr_port port, const struct sr_tls_bundle *bundle)
{
    Strongroom__V1__TlsPort what = STRONGROOM__V1__TLS_PORT__INIT;
    struct sr_buf text = {0};
    struct sr_arena arena;
    sr_arena_init(&arena, SIZE_MAX / 2);
    sr_tls_bundle_describe(bundle, &arena, &what);
    put_field(&text, "port=", sr_port_name(port));
    put_field(&text, " certificate=", what.chain[0]->sha256);
    for (size_t i = 0; i < what.n_revocation_lists; i++) {
        put_field(&text, " crl=", what.revocation_lists[i]->sha256);
    }
    for (size_t i = 0; i < what.n_cas; i++) {
        put_field(&text, " ca=", what.cas[i]->sha256);
    }
    sr_buf_append(&text, "", 1);
    sr_node_audit(node, "node.certificates", (const char *)text.data);
    sr_buf_close(&text);
    sr_arena_close(&arena);
}

void sr_node_watch_tls(struct sr_node *node)
{
    struct sr_certificates_owner owner = {.on_reloaded = audit_bundle, .arg = node};
    sr_certificates_start(node->certificates, &owner);
}
