/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the worst case by repeatedly removing the zone with the most healthy voters, until quorum
 * is lost.
 */
#include "node/cluster/zones.h"

#include <string.h>

#include "base/check.h"
#include "proto/limits.h"

/* Exceeds the member limit, because the safety rules evaluate clusters with members added. */
#define ZONES_MAX (SR_MEMBERS_MAX + 2)

struct zone {
    const char *name;
    int healthy;
};

struct tally {
    struct zone zones[ZONES_MAX];
    size_t zone_count;
    int voters;
    int healthy;
};

static struct zone *find_zone(struct tally *tally, const char *name)
{
    for (size_t i = 0; i < tally->zone_count; i++) {
        if (strcmp(tally->zones[i].name, name) == 0) {
            return &tally->zones[i];
        }
    }
    sr_check(tally->zone_count < ZONES_MAX);
    tally->zones[tally->zone_count] = (struct zone){.name = name};
    return &tally->zones[tally->zone_count++];
}

static struct tally count_voters(const struct sr_zone_member *members, size_t count, bool at_best)
{
    struct tally tally = {0};
    for (size_t i = 0; i < count; i++) {
        if (!members[i].voter) {
            continue;
        }
        tally.voters++;
        if (members[i].healthy || at_best) {
            tally.healthy++;
            find_zone(&tally, members[i].zone)->healthy++;
        }
    }
    return tally;
}

/* Removes the zone with the most healthy voters, and returns their number. */
static int remove_largest_zone(struct tally *tally)
{
    struct zone *largest = &tally->zones[0];
    for (size_t i = 1; i < tally->zone_count; i++) {
        if (tally->zones[i].healthy > largest->healthy) {
            largest = &tally->zones[i];
        }
    }
    int lost = largest->healthy;
    *largest = tally->zones[--tally->zone_count];
    return lost;
}

static int survivable(struct tally tally)
{
    int quorum = tally.voters / 2 + 1;
    int healthy = tally.healthy;
    int lost_zones = -1;
    while (healthy >= quorum) {
        lost_zones++;
        healthy -= remove_largest_zone(&tally); /* a zone with a healthy voter remains */
    }
    return lost_zones;
}

int sr_zones_survivable(const struct sr_zone_member *members, size_t count)
{
    return survivable(count_voters(members, count, false));
}

int sr_zones_survivable_at_best(const struct sr_zone_member *members, size_t count)
{
    return survivable(count_voters(members, count, true));
}
