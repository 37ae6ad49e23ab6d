/* SPDX-License-Identifier: Apache-2.0
 *
 * SO_PEERCRED does not work for TCP, and a browser cannot use a Unix socket. But both ends of a
 * loopback connection are in this kernel, so sock_diag(7) can look up the other one by its
 * addresses, and report its owner.
 */
#include "cli/proxy/peer_user.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>

union address {
    struct sockaddr_in6 v6;
    struct sockaddr_in v4;
    struct sockaddr any;
};

struct request {
    struct nlmsghdr header;
    struct inet_diag_req_v2 body;
};

/* The attributes that follow are not received. */
struct response {
    struct nlmsghdr header;
    struct inet_diag_msg body;
};

static void copy_address(const union address *address, uint32_t ret_host[4], uint16_t *ret_port)
{
    if (address->any.sa_family == AF_INET) {
        ret_host[0] = address->v4.sin_addr.s_addr;
        *ret_port = address->v4.sin_port;
    } else {
        memcpy(ret_host, &address->v6.sin6_addr, sizeof(address->v6.sin6_addr));
        *ret_port = address->v6.sin6_port;
    }
}

static int describe_peer(int fd, struct request *ret, struct sr_err *err)
{
    union address local = {0};
    union address peer = {0};
    if (getsockname(fd, &local.any, &(socklen_t){sizeof(local)}) != 0 ||
        getpeername(fd, &peer.any, &(socklen_t){sizeof(peer)}) != 0) {
        return sr_err_errno(err, SR_NOT_FOUND, errno, "get the client's address");
    }
    *ret = (struct request){.header = {.nlmsg_len = sizeof(*ret),
                                       .nlmsg_type = SOCK_DIAG_BY_FAMILY,
                                       .nlmsg_flags = NLM_F_REQUEST},
                            .body = {.sdiag_family = (uint8_t)peer.any.sa_family,
                                     .sdiag_protocol = IPPROTO_TCP,
                                     .idiag_states = 1u << TCP_ESTABLISHED,
                                     .id.idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}}};
    copy_address(&peer, ret->body.id.idiag_src, &ret->body.id.idiag_sport);
    copy_address(&local, ret->body.id.idiag_dst, &ret->body.id.idiag_dport);
    return SR_OK;
}

/* The kernel has responded when send returns. */
static int look_up(const struct request *request, struct response *ret, struct sr_err *err)
{
    int fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_SOCK_DIAG);
    if (fd < 0) {
        return sr_err_errno(err, SR_NETWORK, errno, "find the client's user with sock_diag");
    }
    bool is_found = send(fd, request, sizeof(*request), 0) == (ssize_t)sizeof(*request) &&
                    recv(fd, ret, sizeof(*ret), 0) == (ssize_t)sizeof(*ret) &&
                    ret->header.nlmsg_type == SOCK_DIAG_BY_FAMILY;
    close(fd);
    return is_found ? SR_OK
                    : sr_err_set(err, SR_NETWORK,
                                 "the client's user is unknown: it has disconnected, or the kernel "
                                 "lacks tcp_diag");
}

int proxy_check_peer_user(int fd, struct sr_err *err)
{
    struct request request = {0};
    struct response response = {0};
    SR_TRY(describe_peer(fd, &request, err));
    SR_TRY(look_up(&request, &response, err));
    /* A closed socket is reported as root's, so any user could pass for root by sending a request
     * and closing at once. Without a connection, the lookup can also return a listener on the same
     * port. */
    if (response.body.idiag_state != TCP_ESTABLISHED || response.body.idiag_inode == 0) {
        return sr_err_set(err, SR_NOT_FOUND, "the client has disconnected");
    }
    if (response.body.idiag_uid != geteuid()) {
        return sr_err_set(err, SR_INVALID, "it comes from another user (ID %u)",
                          response.body.idiag_uid);
    }
    return SR_OK;
}
