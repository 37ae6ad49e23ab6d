/* SPDX-License-Identifier: Apache-2.0
 *
 * Loads the TLS bundles that a configuration specifies.
 */
#include "node/admin/port_tls.h"

struct sr_tls_files sr_tls_files_of(const struct sr_config_tls *tls)
{
    return (struct sr_tls_files){.certificate = tls->certificate,
                                 .private_key = tls->private_key,
                                 .ca = tls->ca,
                                 .crl = tls->crl,
                                 .crl_warns = tls->crl_warns};
}

bool sr_port_has_tls_files(const struct sr_config *config, enum sr_port port)
{
    if (port == SR_PORT_CONSOLE) {
        return config->console.listen != NULL && config->console.certificate != NULL;
    }
    return port != SR_PORT_ADMIN || config->admin.tls != NULL;
}

struct sr_tls_files sr_port_tls_files(const struct sr_config *config, enum sr_port port)
{
    const struct sr_config_tls console = {.certificate = config->console.certificate,
                                          .private_key = config->console.private_key,
                                          .ca = config->client.tls.ca};
    const struct sr_config_tls *ports[SR_PORT_COUNT] = {&config->client.tls, &config->peer.tls,
                                                        config->admin.tls, &console};
    struct sr_tls_files files = sr_tls_files_of(ports[port]);
    if (port == SR_PORT_PEER) {
        files.member = config->name;
        files.rules = config->peer.certificate_names;
        files.rule_count = config->peer.certificate_names_count;
    } else if (port == SR_PORT_CLIENT) {
        files.client_urls = sr_config_self(config)->client_urls;
        files.client_url_count = sr_config_self(config)->client_urls_count;
    }
    return files;
}

int sr_port_tls_load(const struct sr_config *config, struct sr_tls_bundle *ret[SR_PORT_COUNT],
                     struct sr_err *err)
{
    ret[SR_PORT_CLIENT] = ret[SR_PORT_PEER] = ret[SR_PORT_ADMIN] = ret[SR_PORT_CONSOLE] = NULL;
    for (enum sr_port i = 0; i < SR_PORT_COUNT; i++) {
        if (i == SR_PORT_CONSOLE || !sr_port_has_tls_files(config, i)) {
            continue;
        }
        struct sr_tls_files files = sr_port_tls_files(config, i);
        if (sr_tls_bundle_load(&files, &ret[i], err) != SR_OK) {
            sr_port_tls_unload(ret);
            return sr_err_prefix(err, "%s port", sr_port_name(i));
        }
    }
    return SR_OK;
}

void sr_port_tls_unload(struct sr_tls_bundle *bundles[SR_PORT_COUNT])
{
    for (size_t i = 0; i < SR_PORT_COUNT; i++) {
        sr_tls_bundle_free(bundles[i]);
        bundles[i] = NULL;
    }
}
