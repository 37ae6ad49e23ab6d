/* SPDX-License-Identifier: Apache-2.0
 *
 * Estimates how many commands to wait for. The counts are approximate, because commands can be lost
 * and clients may not return; each submitted group resets them.
 */
#include "node/consensus/core/group_commit.h"

/* With fewer clients, the delay costs more than sharing an entry saves. */
#define GROUP_MIN 8
/* Larger entries would save almost nothing more. */
#define GROUP_MAX       256
#define GROUP_BYTES_MAX ((size_t)256 * 1024)
/* A client that sends no command within this time is considered idle. */
#define CLIENT_IDLE_NS UINT64_C(20000000)

static size_t saturating_sub(size_t count, size_t by)
{
    return count > by ? count - by : 0;
}

void sr_group_commit_add(struct sr_group_commit *group_commit, size_t count, size_t bytes,
                         uint64_t now_ns)
{
    if (group_commit->waiting == 0) {
        group_commit->deadline_ns = now_ns + group_commit->delay_ns;
    }
    group_commit->waiting += count;
    group_commit->waiting_bytes += bytes;
    group_commit->expected = now_ns - group_commit->committed_ns < CLIENT_IDLE_NS
                                 ? saturating_sub(group_commit->expected, count)
                                 : 0;
}

void sr_group_commit_submitted(struct sr_group_commit *group_commit)
{
    if (group_commit->waiting > 0) {
        *group_commit = (struct sr_group_commit){.delay_ns = group_commit->delay_ns,
                                                 .in_flight = group_commit->waiting};
    }
}

void sr_group_commit_committed(struct sr_group_commit *group_commit, size_t count, uint64_t now_ns)
{
    group_commit->in_flight = saturating_sub(group_commit->in_flight, count);
    group_commit->expected += count;
    group_commit->committed_ns = now_ns;
}

size_t sr_group_commit_missing(const struct sr_group_commit *group_commit, uint64_t now_ns)
{
    size_t group = group_commit->waiting + group_commit->in_flight + group_commit->expected;

    if (group_commit->waiting == 0 || group < GROUP_MIN ||
        group_commit->waiting_bytes >= GROUP_BYTES_MAX || now_ns >= group_commit->deadline_ns) {
        return 0;
    }
    return saturating_sub(group < GROUP_MAX ? group : GROUP_MAX, group_commit->waiting);
}
