/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the list of the load balancers that name their clients with the PROXY protocol, and decides
 * what each new connection must send (decision 0470).
 */
#include "base/check.h"
#include "node/rpc/internal.h"

void sr_rpc_set_trusted_proxies(struct sr_rpc *rpc, char *const *networks, size_t count)
{
    sr_check(count <= SR_TRUSTED_PROXIES_MAX);
    pthread_mutex_lock(&rpc->proxies.mutex);
    for (size_t i = 0; i < count; i++) {
        sr_check(sr_ip_network_parse(networks[i], &rpc->proxies.networks[i]) == NULL);
    }
    rpc->proxies.count = count;
    pthread_mutex_unlock(&rpc->proxies.mutex);
}

enum sr_proxy_rule rpc_proxy_rule(struct sr_rpc *rpc, uv_os_sock_t fd)
{
    /* Some load balancers send a header with their health checks too, and others do not. The admin
     * port neither audits nor trusts an address, so it can accept both from anyone. */
    if (rpc->is_admin) {
        return SR_PROXY_SKIPPED;
    }
    struct sockaddr_storage peer = {0};
    socklen_t size = sizeof(peer);
    (void)getpeername(fd, (struct sockaddr *)&peer, &size); /* if it is gone, it matches nothing */
    bool is_trusted = false;
    pthread_mutex_lock(&rpc->proxies.mutex);
    for (size_t i = 0; i < rpc->proxies.count && !is_trusted; i++) {
        is_trusted = sr_ip_network_has(&rpc->proxies.networks[i], &peer);
    }
    pthread_mutex_unlock(&rpc->proxies.mutex);
    return is_trusted ? SR_PROXY_REQUIRED : SR_PROXY_REJECTED;
}
