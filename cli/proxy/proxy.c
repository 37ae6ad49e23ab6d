/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom proxy`, a sidecar for clients that cannot use TLS.
 */
#include <stdio.h>
#include <unistd.h>

#include "cli/core/command.h"
#include "cli/proxy/listener.h"
#include "cli/proxy/server.h"
#include "cli/rpc/remote.h"

#define CONNECTIONS_MAX 10000

_Static_assert(SR_ENDPOINTS_MAX <= PROXY_ENDPOINTS_MAX, "the proxy takes all endpoints");

static int serve(struct command_context *ctx)
{
    ctx->remote.skip_login = true;
    const struct sr_remote *remote = command_remote(ctx);
    const struct proxy_options options = {
        .files = {.certificate = remote->settings[SETTING_CERTIFICATE],
                  .private_key = remote->settings[SETTING_KEY],
                  .ca = remote->settings[SETTING_CA]},
        .endpoints = remote->endpoints,
        .endpoint_count = remote->endpoint_count,
        .connections_max =
            (unsigned)option_number(ctx, "--max-connections", PROXY_CONNECTIONS_DEFAULT)};
    struct proxy_server *server = NULL;
    struct proxy_listener listener;
    struct sr_err err = {0};
    if (proxy_server_new(&options, &server, &err) != SR_OK ||
        proxy_listen(option_text(ctx, "--listen", ""), &listener, &err) != SR_OK) {
        proxy_server_free(server);
        return output_failure(ctx->command, err.status == SR_NETWORK ? EXIT_FAILED : EXIT_USAGE,
                              NULL, "%s", err.text);
    }
    output_result(json_pack("{ss}", "url", listener.url), "%s\n", listener.url);
    (void)fflush(stdout);
    proxy_server_run(server, listener.fd);
    close(listener.fd);
    proxy_server_free(server);
    return EXIT_DONE;
}

const struct command proxy_commands[] = {
    COMMAND("proxy", "", serve, "connect local clients without TLS to the cluster",
            "Accepts plaintext gRPC and HTTP/1.1 from this machine, and relays each connection to "
            "a node over mutual TLS. Every process that can connect acts with the proxy's "
            "certificate, so grant it few permissions. Renewed TLS files apply to new connections. "
            "Clients must not sync their endpoints from the member list. Prints its URL, and runs "
            "until SIGINT or SIGTERM.",
            OPTIONS(OPTION("--listen ADDRESS",
                           "a loopback address such as 127.0.0.1:2379, where port 0 picks a free "
                           "port; or unix:PATH, which the owner and group may use",
                           .is_required = true),
                    OPTION("--max-connections N",
                           "reject connections beyond this number (default: 256)", .min = 1,
                           .max = CONNECTIONS_MAX)),
            connection_options),
    {0}};
