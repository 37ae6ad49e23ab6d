/* SPDX-License-Identifier: Apache-2.0
 *
 * The counts are guesses. Commands get lost, and clients stay away: the next group that leaves
 * sets them right.
 */
#include "node/consensus/core/gather.h"

/* Fewer clients than this gain less by an entry together than they lose by waiting. */
#define GROUP_MIN 8
/* A larger entry would not be cheaper to speak of. */
#define ENOUGH       256
#define ENOUGH_BYTES ((size_t)256 * 1024)
/* Clients that have not come back after so long have nothing more to write. */
#define GONE_NS UINT64_C(20000000)

static size_t less(size_t count, size_t by)
{
    return count > by ? count - by : 0;
}

void sr_gather_came(struct sr_gather *gather, size_t count, size_t bytes, uint64_t now_ns)
{
    if (gather->waiting == 0) {
        gather->deadline_ns = now_ns + gather->delay_ns;
    }
    gather->waiting += count;
    gather->waiting_bytes += bytes;
    gather->expected = now_ns - gather->committed_ns < GONE_NS ? less(gather->expected, count) : 0;
}

void sr_gather_left(struct sr_gather *gather)
{
    if (gather->waiting > 0) {
        *gather = (struct sr_gather){.delay_ns = gather->delay_ns, .under_way = gather->waiting};
    }
}

void sr_gather_committed(struct sr_gather *gather, size_t count, uint64_t now_ns)
{
    gather->under_way = less(gather->under_way, count);
    gather->expected += count;
    gather->committed_ns = now_ns;
}

size_t sr_gather_missing(const struct sr_gather *gather, uint64_t now_ns)
{
    size_t group = gather->waiting + gather->under_way + gather->expected;

    if (gather->waiting == 0 || group < GROUP_MIN || gather->waiting_bytes >= ENOUGH_BYTES ||
        now_ns >= gather->deadline_ns) {
        return 0;
    }
    return less(group < ENOUGH ? group : ENOUGH, gather->waiting);
}
