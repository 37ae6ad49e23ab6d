/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs the proxies in front of a development node.
 */
#include "cli/maintenance/dev_proxy.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/proxy/server.h"

static int listen_on(struct proxy_listener *listener, int port, struct sr_err *err)
{
    char address[32];
    if (port == DEV_PORT_DEFAULT && proxy_listen("127.0.0.1:2379", listener, NULL) == SR_OK) {
        return SR_OK;
    }
    (void)snprintf(address, sizeof(address), "127.0.0.1:%d", port == DEV_PORT_DEFAULT ? 0 : port);
    return proxy_listen(address, listener, err);
}

static int start(struct dev_proxy *proxy, struct proxy_server *server, struct sr_err *err)
{
    pid_t parent = getpid();
    pid_t pid = fork();
    if (pid < 0) {
        return sr_err_errno(err, SR_IO, errno, "start the proxy");
    }
    if (pid == 0) {
        setsid(); /* a Ctrl-C is for the command, which may still need the proxy */
        if (prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == parent) {
            proxy_server_run(server, proxy->listener.fd);
        }
        _exit(0);
    }
    proxy->pid = pid;
    return SR_OK;
}

static int open_proxy(struct dev_proxy *proxy, const struct proxy_options *options, int port,
                      struct sr_err *err)
{
    SR_AUTO_PTR(proxy_server_free) struct proxy_server *server = NULL;
    SR_TRY(proxy_server_new(options, &server, err));
    SR_TRY(listen_on(&proxy->listener, port, err));
    int status = start(proxy, server, err);
    close(proxy->listener.fd);
    return status;
}

int dev_proxy_open(struct dev_proxy *proxy, struct dev_node *node, int port, struct sr_err *err)
{
    char *endpoint = node->endpoint;
    const struct proxy_options options = {.files = {.certificate = node->certificate,
                                                    .private_key = node->private_key,
                                                    .ca = node->ca},
                                          .endpoints = &endpoint,
                                          .endpoint_count = 1,
                                          .connections_max = PROXY_CONNECTIONS_DEFAULT};
    return open_proxy(proxy, &options, port, err);
}

int dev_proxy_open_console(struct dev_proxy *proxy, const struct dev_node *node, const char *name,
                           struct sr_err *err)
{
    char address[32];
    char certificate[DEV_PATH_BYTES];
    char key[DEV_PATH_BYTES];
    (void)snprintf(address, sizeof(address), "127.0.0.1:%d", node->ports[DEV_CONSOLE]);
    (void)snprintf(certificate, sizeof(certificate), "%s/%.63s.crt", node->dir, name);
    (void)snprintf(key, sizeof(key), "%s/%.63s.key", node->dir, name);
    char *endpoint = address;
    const struct proxy_options options = {
        .files = {.certificate = certificate, .private_key = key, .ca = node->ca},
        .endpoints = &endpoint,
        .endpoint_count = 1,
        .connections_max = PROXY_CONNECTIONS_DEFAULT,
        .only_own_user = true};
    return open_proxy(proxy, &options, DEV_PORT_FREE, err);
}

void dev_proxy_close(struct dev_proxy *proxy)
{
    if (proxy->pid > 0 && waitpid(proxy->pid, NULL, WNOHANG) == 0) {
        kill(proxy->pid, SIGKILL);
        waitpid(proxy->pid, NULL, 0);
    }
}
