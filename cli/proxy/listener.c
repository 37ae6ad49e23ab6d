/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens the proxy's socket. Host names are rejected, because one can resolve to any address.
 */
#include "cli/proxy/listener.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "node/net/address.h"

#define UNIX_PREFIX "unix:"
#define SOCKET_TYPE (SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK)

static bool is_loopback(const struct sockaddr_storage *address)
{
    const struct sockaddr_in *v4 = (const void *)address;
    const struct sockaddr_in6 *v6 = (const void *)address;
    return address->ss_family == AF_INET ? ntohl(v4->sin_addr.s_addr) >> 24 == IN_LOOPBACKNET
                                         : IN6_IS_ADDR_LOOPBACK(&v6->sin6_addr);
}

static int open_socket(const struct sockaddr *address, socklen_t size, const char *text, int *ret,
                       struct sr_err *err)
{
    int on = 1;
    int fd = socket(address->sa_family, SOCKET_TYPE, 0);
    if (fd < 0) {
        return sr_err_errno(err, SR_NETWORK, errno, "open a socket");
    }
    if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) != 0 ||
        bind(fd, address, size) != 0 || listen(fd, SOMAXCONN) != 0) {
        int status = sr_err_errno(err, SR_NETWORK, errno, "listen on %s", text);
        close(fd);
        return status;
    }
    *ret = fd;
    return SR_OK;
}

static int listen_tcp(const char *text, struct proxy_listener *ret, struct sr_err *err)
{
    struct sockaddr_storage storage = {0};
    struct sockaddr *address = (struct sockaddr *)&storage;
    if (sr_address_numeric(text, &storage, NULL) != SR_OK || !is_loopback(&storage)) {
        return sr_err_set(err, SR_INVALID,
                          "%s is not a numeric loopback address with a port, or unix:PATH", text);
    }
    socklen_t size = sr_address_size(&storage);
    SR_TRY(open_socket(address, size, text, &ret->fd, err));
    char bound[SR_ADDRESS_TEXT_MAX];
    (void)getsockname(ret->fd, address, &size);
    sr_address_format(address, bound);
    (void)snprintf(ret->url, sizeof(ret->url), "http://%s", bound);
    return SR_OK;
}

/* Removes the socket of a proxy that has exited. */
static void remove_stale(const struct sockaddr_un *address)
{
    struct stat file;
    if (lstat(address->sun_path, &file) != 0 || !S_ISSOCK(file.st_mode)) {
        return;
    }
    int fd = socket(AF_UNIX, SOCKET_TYPE, 0);
    if (fd < 0) {
        return;
    }
    if (connect(fd, (const struct sockaddr *)address, sizeof(*address)) != 0 &&
        errno == ECONNREFUSED) {
        unlink(address->sun_path);
    }
    close(fd);
}

static int listen_unix(const char *path, struct proxy_listener *ret, struct sr_err *err)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    if (*path == 0 || strlen(path) >= sizeof(address.sun_path)) {
        return sr_err_set(err, SR_INVALID, "the path of a socket must have 1 to %zu bytes",
                          sizeof(address.sun_path) - 1);
    }
    memcpy(address.sun_path, path, strlen(path) + 1);
    (void)snprintf(ret->url, sizeof(ret->url), UNIX_PREFIX "%s", address.sun_path);
    remove_stale(&address);
    mode_t before = umask(0117);
    int status = open_socket((struct sockaddr *)&address, sizeof(address), path, &ret->fd, err);
    umask(before);
    return status;
}

int proxy_listen(const char *address, struct proxy_listener *ret, struct sr_err *err)
{
    size_t size = strlen(UNIX_PREFIX);
    return strncmp(address, UNIX_PREFIX, size) == 0 ? listen_unix(address + size, ret, err)
                                                    : listen_tcp(address, ret, err);
}
