/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom proxy: a sidecar for clients that cannot use TLS.
 */
#include <stdio.h>
#include <unistd.h>

#include "client/cli/commands.h"
#include "client/cli/proxy/listener.h"
#include "client/cli/proxy/server.h"
#include "client/cli/rpc/remote.h"

#define NAME            "strongroom proxy"
#define CONNECTIONS_MAX 10000

_Static_assert(SR_ENDPOINTS_MAX <= PROXY_ENDPOINTS_MAX, "the proxy takes all endpoints");

static void print_help(void)
{
    fputs("usage: strongroom proxy --listen ADDRESS [OPTION]...\n"
          "\n"
          "Accepts gRPC and HTTP/1.1 without TLS from this machine, and relays each connection to\n"
          "a node over mutual TLS. Every process that can connect acts with the proxy's\n"
          "certificate, so give it few permissions. Renewed TLS files apply to new connections.\n"
          "Clients must not sync their endpoints from the member list. It prints its URL, and\n"
          "runs until SIGINT or SIGTERM.\n"
          "\n"
          "  --listen ADDRESS     a loopback address such as 127.0.0.1:2379, or unix:PATH, which\n"
          "                       the owner and the group may use. Port 0 takes a free port\n"
          "  --connections-max N  reject further connections, 1 to 10000 (default 256)\n"
          "  --profile PROFILE    take the following from this profile (STRONGROOM_PROFILE)\n"
          "  --endpoints URL,...  the nodes (STRONGROOM_ENDPOINTS)\n"
          "  --cacert FILE        the CA of the nodes' certificates (STRONGROOM_CACERT)\n"
          "  --cert FILE          the proxy's certificate (STRONGROOM_CERT)\n"
          "  --key FILE           its private key (STRONGROOM_KEY)\n" OUTPUT_HELP,
          stdout);
}

static int serve(const struct sr_remote *remote, const char *address, unsigned connections_max)
{
    const struct proxy_options options = {
        .files = {.certificate = remote->settings[SETTING_CERTIFICATE],
                  .private_key = remote->settings[SETTING_KEY],
                  .ca = remote->settings[SETTING_CA]},
        .endpoints = remote->endpoints,
        .endpoint_count = remote->endpoint_count,
        .connections_max = connections_max};
    struct proxy_server *server = NULL;
    struct proxy_listener listener;
    struct sr_err err = {0};
    if (proxy_server_new(&options, &server, &err) != SR_OK ||
        proxy_listen(address, &listener, &err) != SR_OK) {
        proxy_server_free(server);
        return output_failure(NAME, err.status == SR_NETWORK ? EXIT_FAILED : EXIT_USAGE, NULL, "%s",
                              err.text);
    }
    output_result(json_pack("{ss}", "url", listener.url), "%s\n", listener.url);
    (void)fflush(stdout);
    proxy_server_run(server, listener.fd);
    close(listener.fd);
    proxy_server_free(server);
    return EXIT_DONE;
}

int command_proxy(int argc, char **argv)
{
    static const struct option options[] = {
        {"listen", required_argument, NULL, 'l'},
        {"connections-max", required_argument, NULL, 'c'},
        {"profile", required_argument, NULL, REMOTE_PROFILE},
        {"endpoints", required_argument, NULL, REMOTE_SETTING + SETTING_ENDPOINTS},
        {"cacert", required_argument, NULL, REMOTE_SETTING + SETTING_CA},
        {"cert", required_argument, NULL, REMOTE_SETTING + SETTING_CERTIFICATE},
        {"key", required_argument, NULL, REMOTE_SETTING + SETTING_KEY},
        OUTPUT_OPTIONS,
        {"help", no_argument, NULL, 'h'},
        {NULL, 0, NULL, 0}};
    struct sr_remote remote = {.skip_login = true};
    const char *address = NULL;
    int64_t connections_max = PROXY_CONNECTIONS_DEFAULT;
    int option = 0;
    while ((option = options_next(argc, argv, options, print_help)) != -1) {
        if (option == 'l') {
            address = optarg;
        } else if (option == 'c') {
            if (!text_to_number(optarg, 1, CONNECTIONS_MAX, &connections_max)) {
                return output_failure(NAME, EXIT_USAGE, NULL,
                                      "--connections-max: %s is not a number from 1 to %d", optarg,
                                      CONNECTIONS_MAX);
            }
        } else if (sr_remote_option(&remote, option, optarg) != EXIT_DONE) {
            return EXIT_USAGE;
        }
    }
    if (address == NULL || optind < argc) {
        return output_failure(NAME, EXIT_USAGE, NULL, "it needs --listen, and takes no arguments");
    }
    int code = sr_remote_open(&remote, NAME);
    code = code == EXIT_DONE ? serve(&remote, address, (unsigned)connections_max) : code;
    sr_remote_close(&remote);
    return code;
}
