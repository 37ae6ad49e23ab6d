/* SPDX-License-Identifier: Apache-2.0
 *
 * Divides RLIMIT_NOFILE: SR_DESCRIPTORS_RESERVED descriptors, but at most half, are reserved for
 * the node itself.
 *
 * Clients can open any number of connections. Without the reserve, they could take the descriptors
 * that the node needs for its log, its database, and its peers.
 */
#include "node/net/descriptors.h"

#include <sys/resource.h>

#include "base/check.h"
#include "base/log.h"
#include "proto/limits.h"

void sr_descriptors_raise(size_t clients)
{
    struct rlimit limit;
    rlim_t wanted = clients + SR_DESCRIPTORS_RESERVED;
    sr_check(getrlimit(RLIMIT_NOFILE, &limit) == 0);
    if (limit.rlim_cur < wanted) { /* RLIM_INFINITY is the largest number */
        limit.rlim_cur = wanted < limit.rlim_max ? wanted : limit.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &limit); /* sr_descriptors_for checks the result */
    }
}

size_t sr_descriptors_for(size_t clients)
{
    struct rlimit limit;
    sr_check(getrlimit(RLIMIT_NOFILE, &limit) == 0);
    rlim_t kept =
        limit.rlim_cur / 2 < SR_DESCRIPTORS_RESERVED ? limit.rlim_cur / 2 : SR_DESCRIPTORS_RESERVED;
    rlim_t slots = limit.rlim_cur - kept;
    if (slots >= clients) {
        return clients;
    }
    sr_log(SR_LOG_WARN, "node",
           "the open file limit allows fewer connections than client.max_connections",
           "max_connections=%zu hint=\"raise the hard limit of open files (LimitNOFILE)\"",
           (size_t)slots);
    return (size_t)slots;
}
