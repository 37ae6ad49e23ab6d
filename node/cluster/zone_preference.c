/* SPDX-License-Identifier: Apache-2.0
 *
 * Tracks how long each member has been healthy, and its transfer count for backoff. Chooses a
 * stable voter in the most preferred zone, if that zone ranks above the leader's.
 */
#include "node/cluster/zone_preference.h"

#include <string.h>

#include "base/check.h"
#define LEAD_MS_MIN      UINT64_C(10000)    /* minimum time as leader before a transfer */
#define HEALTHY_MS_MIN   UINT64_C(10000)    /* required of the target */
#define HEALTHY_MS_MAX   UINT64_C(3600000)  /* limit of the backoff */
#define BACKOFF_RESET_MS UINT64_C(86400000) /* of health resets the backoff */

static size_t rank_of(const struct sr_preference *preference, const char *zone)
{
    size_t rank = 0;
    while (rank < preference->zone_count && strcmp(preference->zones[rank], zone) != 0) {
        rank++;
    }
    return rank;
}

static const struct sr_zone_member *find_member(const struct sr_zone_member *members, size_t count,
                                                uint64_t id)
{
    for (size_t i = 0; i < count; i++) {
        if (members[i].id == id) {
            return &members[i];
        }
    }
    return NULL;
}

static bool is_candidate(const struct sr_zone_member *member)
{
    return member->voter && member->healthy;
}

static size_t index_of(const struct sr_preference *preference, uint64_t id)
{
    size_t at = 0;
    while (at < preference->seen_count && preference->seen[at].id != id) {
        at++;
    }
    return at;
}

/* Resets the healthy time of all members when no recent report is available. */
static void reset_health(struct sr_preference *preference)
{
    for (size_t i = 0; i < preference->seen_count; i++) {
        preference->seen[i].healthy_since_ms = 0;
    }
}

/* Removes departed members, adds new ones, and records since when each has been healthy. */
static void update_health(struct sr_preference *preference, uint64_t now_ms,
                          const struct sr_zone_member *members, size_t count)
{
    size_t kept = 0;
    if (count == 0) {
        reset_health(preference);
        return;
    }
    for (size_t i = 0; i < preference->seen_count; i++) {
        if (find_member(members, count, preference->seen[i].id) != NULL) {
            preference->seen[kept++] = preference->seen[i];
        }
    }
    preference->seen_count = kept;
    for (size_t i = 0; i < count && i < SR_MEMBERS_MAX; i++) {
        size_t at = index_of(preference, members[i].id);
        if (at == preference->seen_count) {
            memset(&preference->seen[at], 0, sizeof(preference->seen[at]));
            preference->seen[at].id = members[i].id;
            preference->seen_count++;
        }
        if (!is_candidate(&members[i])) {
            preference->seen[at].healthy_since_ms = 0;
        } else if (preference->seen[at].healthy_since_ms == 0) {
            preference->seen[at].healthy_since_ms = now_ms;
        } else if (now_ms - preference->seen[at].healthy_since_ms >= BACKOFF_RESET_MS) {
            preference->seen[at].transfers = 0;
        }
    }
}

static bool is_stable(const struct sr_preference *preference, uint64_t now_ms, uint64_t id)
{
    size_t at = index_of(preference, id);
    uint64_t needed_ms = HEALTHY_MS_MIN;
    for (unsigned i = 0; i < preference->seen[at].transfers && needed_ms < HEALTHY_MS_MAX; i++) {
        needed_ms *= 2;
    }
    needed_ms = needed_ms < HEALTHY_MS_MAX ? needed_ms : HEALTHY_MS_MAX;
    return preference->seen[at].healthy_since_ms != 0 &&
           now_ms - preference->seen[at].healthy_since_ms >= needed_ms;
}

/* Returns the stable candidate with the best rank below @rank, or 0. */
static uint64_t choose(const struct sr_preference *preference, uint64_t now_ms, size_t rank,
                       const struct sr_zone_member *members, size_t count)
{
    uint64_t chosen = 0;
    for (size_t i = 0; i < count; i++) {
        size_t other = rank_of(preference, members[i].zone);
        if (is_candidate(&members[i]) && other < rank &&
            is_stable(preference, now_ms, members[i].id)) {
            chosen = members[i].id;
            rank = other;
        }
    }
    return chosen;
}

uint64_t sr_preference_tick(struct sr_preference *preference, uint64_t now_ms, uint64_t self,
                            bool is_leader, const struct sr_zone_member *members, size_t count)
{
    const struct sr_zone_member *own = find_member(members, count, self);
    sr_check(count <= SR_MEMBERS_MAX);
    update_health(preference, now_ms, members, count);
    if (!is_leader || own == NULL) {
        preference->leader_since_ms = 0;
        return 0;
    }
    if (preference->leader_since_ms == 0) {
        preference->leader_since_ms = now_ms;
    }
    if (now_ms - preference->leader_since_ms < LEAD_MS_MIN) {
        return 0;
    }
    uint64_t chosen = choose(preference, now_ms, rank_of(preference, own->zone), members, count);
    if (chosen != 0) {
        size_t at = index_of(preference, chosen);
        preference->seen[at].transfers++;
        preference->seen[at].healthy_since_ms = now_ms; /* restart its healthy time */
    }
    return chosen;
}
