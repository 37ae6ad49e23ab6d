/* SPDX-License-Identifier: Apache-2.0
 *
 * Hides changes of the machine's network from Chromium, into which it is preloaded. Chromium
 * cancels its requests with ERR_NETWORK_CHANGED whenever any interface gains or loses an address,
 * even requests to the loopback address. The tests of partitions add such interfaces at the same
 * time. Without a netlink socket, it assumes that the network is up and never changes.
 */
#include <errno.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

int socket(int domain, int type, int protocol)
{
    if (domain == AF_NETLINK) {
        errno = EAFNOSUPPORT;
        return -1;
    }
    return (int)syscall(SYS_socket, domain, type, protocol);
}
