/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom.v1.Node: what this node does by itself, also without a leader.
 */
#include "node/api/v1_node.h"

#include "node/net/certificates.h"

void service_tls_status(struct sr_service *service, struct sr_call *call, ProtobufCMessage *message)
{
    const struct sr_config *config = service->context->config;
    char *listen[SR_PORT_COUNT] = {config->client.listen, config->peer.listen,
                                   config->admin.listen};
    Strongroom__V1__TlsStatusResponse response = STRONGROOM__V1__TLS_STATUS_RESPONSE__INIT;
    Strongroom__V1__TlsPort ports[SR_PORT_COUNT];
    Strongroom__V1__TlsPort *pointers[SR_PORT_COUNT];
    struct sr_arena arena;
    (void)message;
    sr_arena_init(&arena, SIZE_MAX / 2);
    for (enum sr_port i = 0; i < SR_PORT_COUNT; i++) {
        struct sr_tls_port *port = sr_certificates_port(service->context->certificates, i);
        strongroom__v1__tls_port__init(&ports[i]);
        ports[i].name = service_unconst(sr_port_name(i));
        ports[i].listen = listen[i];
        pointers[i] = &ports[i];
        if (port != NULL) {
            struct sr_tls_bundle *bundle = sr_tls_port_get(port);
            sr_tls_bundle_describe(bundle, &arena, &ports[i]);
            sr_tls_bundle_free(bundle);
        }
    }
    response.ports = pointers;
    response.n_ports = SR_PORT_COUNT;
    service_reply(service, call, 0, &response.base);
    sr_arena_close(&arena);
}
