/* SPDX-License-Identifier: Apache-2.0
 *
 * Detects signs that the old cluster is still running before a new one is created from it, because
 * a split brain is worse than an outage.
 *
 * There are two signs: a surviving data directory that was written in the last minute, and a
 * member's peer address that accepts TCP connections. Neither is proof, and a partition can hide a
 * running member. So this file only reports them, and the operator must accept each to continue. An
 * address that cannot be resolved or reached is no sign, since that is expected of a lost machine.
 */
#include <errno.h>
#include <inttypes.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/clock.h"
#include "node/datadir/from_recovery_source.h"
#include "storage/state/cluster/cluster.h"

#define CHANGED_MS 60000
#define CONNECT_MS 2000

/* Whether the address @info accepts a connection. A lost machine does not respond at all, so the
 * socket is nonblocking, and the wait is limited to CONNECT_MS. */
static bool can_connect(const struct addrinfo *info)
{
    int failed = 0;
    socklen_t size = sizeof(failed);
    int fd = socket(info->ai_family, info->ai_socktype | SOCK_NONBLOCK | SOCK_CLOEXEC,
                    info->ai_protocol);
    if (fd < 0) {
        return false;
    }
    if (connect(fd, info->ai_addr, info->ai_addrlen) != 0) {
        struct pollfd wait = {.fd = fd, .events = POLLOUT};
        failed = errno;
        /* After a timeout, the result stays EINPROGRESS. Otherwise SO_ERROR replaces it. */
        if (failed == EINPROGRESS && poll(&wait, 1, CONNECT_MS) == 1 &&
            getsockopt(fd, SOL_SOCKET, SO_ERROR, &failed, &size) != 0) {
            failed = errno;
        }
    }
    close(fd);
    return failed == 0;
}

/* Whether any IP address of "host:port" or "[host]:port" accepts a connection. */
static bool is_reachable(const char *address)
{
    char host[256];
    const char *port = strrchr(address, ':');
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *list = NULL;
    bool found = false;
    if (port == NULL || (size_t)(port - address) >= sizeof(host)) {
        return false;
    }
    bool brackets = address[0] == '[' && port > address + 1 && port[-1] == ']';
    snprintf(host, sizeof(host), "%.*s", (int)(port - address) - (brackets ? 2 : 0),
             address + (brackets ? 1 : 0));
    if (getaddrinfo(host, port + 1, &hints, &list) != 0) {
        return false;
    }
    for (const struct addrinfo *at = list; at != NULL && !found; at = at->ai_next) {
        found = can_connect(at);
    }
    freeaddrinfo(list);
    return found;
}

struct probes {
    char addresses[8 * SR_MEMBERS_MAX][256];
    size_t count;
    void (*report)(void *arg, const char *text);
    void *arg;
};

/* Reports @address if it accepts connections. Each address is probed only once. The sources mostly
 * list the same ones, and each probe can take seconds. If the list is full, an address is still
 * probed, but is not remembered. */
static void probe_address(struct probes *probes, const char *address)
{
    char text[512];
    for (size_t i = 0; i < probes->count; i++) {
        if (strcmp(probes->addresses[i], address) == 0) {
            return;
        }
    }
    if (probes->count < sizeof(probes->addresses) / sizeof(probes->addresses[0])) {
        snprintf(probes->addresses[probes->count++], sizeof(probes->addresses[0]), "%s", address);
    }
    if (is_reachable(address)) {
        snprintf(text, sizeof(text), "member address %s accepts connections", address);
        probes->report(probes->arg, text);
    }
}

static void probe_members(struct probes *probes, const struct sr_recovery_source *source)
{
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(source->store);
    for (size_t i = 0; i < membership->n_members; i++) {
        probe_address(probes, membership->members[i]->peer_address);
    }
}

void sr_recover_detect_live_members(const struct sr_config *config,
                                    const struct sr_recovery_source *sources, size_t count,
                                    void (*report)(void *arg, const char *text), void *arg)
{
    struct probes probes = {.report = report, .arg = arg};
    uint64_t now_ms = sr_clock_wall_ms();
    char text[PATH_MAX + 128];
    for (size_t i = 0; i < count; i++) {
        if (sources[i].changed_ms + CHANGED_MS > now_ms) {
            snprintf(text, sizeof(text), "%s: a file was changed in the last minute",
                     sources[i].dir);
            report(arg, text);
        }
        probe_members(&probes, &sources[i]);
    }
    /* A stale disk may not know all members, so the configured ones are probed too. */
    for (unsigned i = 0; i < config->cluster.members_count; i++) {
        probe_address(&probes, config->cluster.members[i].peer_address);
    }
}
