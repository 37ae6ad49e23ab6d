/* SPDX-License-Identifier: Apache-2.0
 *
 * Estimates how many commands to wait for. The counts are approximate, because commands can be lost
 * and clients may not return; each submitted group resets them.
 *
 * A log entry costs a sync and a round of messages, so commands wait briefly to share one (decision
 * 0051). The estimate assumes that each client sends its next command when it gets a response. A
 * client is then in one of three states, whose sum is the size of the group: its command is
 * *waiting*, its command is *in flight*, or it has its response and is *expected* to return. A
 * wrong estimate costs at most the configured delay, or twice that through a follower, because the
 * leader waits too.
 */
#include "node/consensus/core/group_commit.h"

/* With fewer clients, the delay costs more than sharing an entry saves. */
#define GROUP_MIN 8
/* Larger entries would save almost nothing more. */
#define GROUP_MAX       256
#define GROUP_BYTES_MAX ((size_t)256 * 1024)
/* A client that sends no command within this time is considered idle. */
#define CLIENT_IDLE_NS UINT64_C(20000000)

/* The counts can be too low, because a commit may belong to a group from before the last reset, and
 * new clients were never expected. */
static size_t saturating_sub(size_t count, size_t by)
{
    return count > by ? count - by : 0;
}

void sr_group_commit_add(struct sr_group_commit *group_commit, size_t count, size_t bytes,
                         uint64_t now_ns)
{
    /* Only the first command sets the deadline, or a trickle of commands could postpone it
     * indefinitely. */
    if (group_commit->waiting == 0) {
        group_commit->deadline_ns = now_ns + group_commit->delay_ns;
    }
    group_commit->waiting += count;
    group_commit->waiting_bytes += bytes;
    /* After a pause, the clients of the last burst are gone, and a lone command must not wait for
     * them. */
    group_commit->expected = now_ns - group_commit->committed_ns < CLIENT_IDLE_NS
                                 ? saturating_sub(group_commit->expected, count)
                                 : 0;
}

void sr_group_commit_submitted(struct sr_group_commit *group_commit)
{
    /* A large group is submitted in several entries. Only the first call may reset the counts, or
     * the second would erase in_flight. The rest of the group no longer counts as waiting, and so
     * is not delayed again on its own account. */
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
    /* Commands in flight count, because their clients can return within the delay. Otherwise the
     * clients could stay divided into small groups that take turns. */
    size_t group = group_commit->waiting + group_commit->in_flight + group_commit->expected;

    if (group_commit->waiting == 0 || group < GROUP_MIN ||
        group_commit->waiting_bytes >= GROUP_BYTES_MAX || now_ns >= group_commit->deadline_ns) {
        return 0;
    }
    return saturating_sub(group < GROUP_MAX ? group : GROUP_MAX, group_commit->waiting);
}
