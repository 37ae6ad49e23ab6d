/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom proxy`, a sidecar for clients that cannot use TLS, and `strongroom
 * console`, which is the same relay for a browser that has no client certificate (decision 0352).
 */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/core/command.h"
#include "cli/proxy/listener.h"
#include "cli/proxy/server.h"
#include "cli/rpc/remote.h"
#include "storage/encryption/aead.h"

#define CONNECTIONS_MAX 10000

_Static_assert(SR_ENDPOINTS_MAX <= PROXY_ENDPOINTS_MAX, "the proxy takes all endpoints");

static int serve(struct command_context *ctx, const char *address, bool is_console)
{
    ctx->remote.skip_login = true;
    const struct sr_remote *remote = command_remote(ctx);
    const struct proxy_options options = {
        .files = {.certificate = remote->settings[SETTING_CERTIFICATE],
                  .private_key = remote->settings[SETTING_KEY],
                  .ca = remote->settings[SETTING_CA]},
        .endpoints = remote->endpoints,
        .endpoint_count = remote->endpoint_count,
        .only_own_user = is_console,
        .connections_max =
            (unsigned)option_number(ctx, "--max-connections", PROXY_CONNECTIONS_DEFAULT)};
    struct proxy_server *server = NULL;
    struct proxy_listener listener;
    struct sr_err err = {0};
    if (proxy_server_new(&options, &server, &err) != SR_OK ||
        proxy_listen(address, &listener, &err) != SR_OK) {
        proxy_server_free(server);
        return output_failure(ctx->command, err.status == SR_NETWORK ? EXIT_FAILED : EXIT_USAGE,
                              NULL, "%s", err.text);
    }
    const char *path = is_console ? "/" : "";
    output_result(json_pack("{ss+}", "url", listener.url, path), "%s%s\n", listener.url, path);
    (void)fflush(stdout);
    proxy_server_run(server, listener.fd);
    close(listener.fd);
    proxy_server_free(server);
    return EXIT_DONE;
}

static int run_proxy(struct command_context *ctx)
{
    return serve(ctx, option_text(ctx, "--listen", ""), false);
}

/* Without a port, the relay would connect to the default port for clients. */
static bool has_port(const char *url)
{
    const char *colon = strrchr(url, ':');
    return colon != NULL && colon[1] >= '0' && colon[1] <= '9' && strchr(colon, ']') == NULL;
}

/* While no relay runs, another local user can serve its address, and leave a service worker in a
 * browser that visits it. That would control the next relay with the same origin. There are few
 * enough ports to do this for all of them, so the host is random too. */
static int serve_console(struct command_context *ctx)
{
    if (option_is_set(ctx, "--listen")) {
        output_warning(
            "another user of this machine can serve a known address while the relay is "
            "stopped, and later act with your certificate: omit --listen on a shared machine");
        return serve(ctx, option_text(ctx, "--listen", ""), true);
    }
    uint8_t host[3];
    char address[sizeof("127.255.255.255:0")];
    sr_random_bytes(host, sizeof(host));
    /* This avoids the well-known addresses in 127.0.0.0/16, and the broadcast address. */
    (void)snprintf(address, sizeof(address), "127.%d.%d.%d:0", 1 + host[0] % 254, host[1], host[2]);
    return serve(ctx, address, true);
}

static int run_console(struct command_context *ctx)
{
    if (strncmp(option_text(ctx, "--listen", ""), "unix:", strlen("unix:")) == 0) {
        return command_usage(ctx, "--listen: a browser needs a loopback address with a port");
    }
    if (option_is_set(ctx, "--endpoints")) {
        return command_usage(ctx, "--endpoints: list the nodes' console ports in --url instead");
    }
    ctx->remote.skip_login = true;
    ctx->remote.settings[SETTING_ENDPOINTS] = option_text(ctx, "--url", "");
    const struct sr_remote *remote = command_remote(ctx);
    for (size_t i = 0; i < remote->endpoint_count; i++) {
        if (!has_port(remote->endpoints[i])) {
            return command_usage(
                ctx, "--url: expected https://HOST:PORT, with the port of console.listen");
        }
    }
    return serve_console(ctx);
}

#define CONNECTIONS_OPTION                                                                         \
    OPTION("--max-connections N", "reject connections beyond this number (default: 256)",          \
           .min = 1, .max = CONNECTIONS_MAX)

const struct command proxy_commands[] = {
    COMMAND("proxy", "", run_proxy, "connect local clients without TLS to the cluster",
            "Accepts plaintext gRPC and HTTP/1.1 from this machine, and relays each connection to "
            "a node over mutual TLS. Every process that can connect acts with the proxy's "
            "certificate, so grant it few permissions. Renewed TLS files apply to new connections. "
            "Clients must not sync their endpoints from the member list. Prints its URL, and runs "
            "until SIGINT or SIGTERM.",
            OPTIONS(OPTION("--listen ADDRESS",
                           "a loopback address such as 127.0.0.1:2379, where port 0 picks a free "
                           "port; or unix:PATH, which the owner and group may use",
                           .is_required = true),
                    CONNECTIONS_OPTION),
            connection_options),
    COMMAND("console", "", run_console, "use the web console with your certificate",
            "Prints a local address for your browser, and relays its connections to the nodes' "
            "console ports with your client certificate, so that you need no identity provider. It "
            "accepts only connections from your own Unix user. If a node is down, it uses the "
            "next. Runs until SIGINT or SIGTERM.",
            OPTIONS(OPTION("--url URL,...", "the console ports of the nodes, as https://HOST:PORT",
                           .is_required = true),
                    OPTION("--listen ADDRESS", "127.0.0.1:PORT or [::1]:PORT (default: a random "
                                               "loopback address and port, which is safer)"),
                    CONNECTIONS_OPTION),
            connection_options),
    {0}};
