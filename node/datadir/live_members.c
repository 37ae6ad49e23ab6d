/* SPDX-License-Identifier: Apache-2.0
 *
 * Detects signs that the old cluster is still running before a new one is created from it, because
 * a split brain is worse than an outage.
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

/* Whether a connection to it is accepted. */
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
        if (failed == EINPROGRESS && poll(&wait, 1, CONNECT_MS) == 1 &&
            getsockopt(fd, SOL_SOCKET, SO_ERROR, &failed, &size) != 0) {
            failed = errno;
        }
    }
    close(fd);
    return failed == 0;
}

/* Of "host:port" or "[host]:port". */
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

struct probed {
    char addresses[8 * SR_MEMBERS_MAX][256];
    size_t count;
};

/* Reports @address if it accepts connections. Each address is probed only once. */
static size_t probe_address(struct probed *probed, const char *address,
                            void (*report)(const char *text))
{
    char text[512];
    for (size_t i = 0; i < probed->count; i++) {
        if (strcmp(probed->addresses[i], address) == 0) {
            return 0;
        }
    }
    if (probed->count < sizeof(probed->addresses) / sizeof(probed->addresses[0])) {
        snprintf(probed->addresses[probed->count++], sizeof(probed->addresses[0]), "%s", address);
    }
    if (!is_reachable(address)) {
        return 0;
    }
    snprintf(text, sizeof(text), "member address %s accepts connections", address);
    report(text);
    return 1;
}

static size_t probe_members(struct probed *probed, const struct sr_recovery_source *source,
                            void (*report)(const char *text))
{
    size_t signs = 0;
    SR_SHARED const Strongroom__Membership *membership = sr_store_membership(source->store);
    for (size_t i = 0; i < membership->n_members; i++) {
        signs += probe_address(probed, membership->members[i]->peer_address, report);
    }
    return signs;
}

size_t sr_recover_detect_live_members(const struct sr_config *config,
                                      const struct sr_recovery_source *sources, size_t count,
                                      void (*report)(const char *text))
{
    struct probed probed = {.count = 0};
    uint64_t now_ms = sr_clock_wall_ms();
    char text[PATH_MAX + 128];
    size_t signs = 0;
    for (size_t i = 0; i < count; i++) {
        if (sources[i].changed_ms + CHANGED_MS > now_ms) {
            snprintf(text, sizeof(text), "%s: a file was changed in the last minute",
                     sources[i].dir);
            report(text);
            signs++;
        }
        signs += probe_members(&probed, &sources[i], report);
    }
    for (unsigned i = 0; i < config->cluster.members_count; i++) {
        signs += probe_address(&probed, config->cluster.members[i].peer_address, report);
    }
    return signs;
}
