/* SPDX-License-Identifier: Apache-2.0
 *
 * Recognizes a successor: a cluster that a promotion, a restore, or a recovery has created from the
 * client's cluster. It has another ID, but reports a higher generation of the same store (decision
 * 0420).
 *
 * A probe passes each status to this file, which only records what it shows, with the mutex. The
 * next tick acts on that (replacement.c). Leaving a cluster closes connections and drops their
 * probes, which must not happen under the step of a probe.
 *
 * The client only moves forward. An old cluster may keep running, or return later, so the IDs of
 * predecessors are remembered and never followed.
 */
#include "client/lib/cluster/successor.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define STORE_ID_DIGITS 16 /* at the start of a generation */

static bool contains(const uint64_t *ids, size_t count, uint64_t id)
{
    for (size_t i = 0; i < count; i++) {
        if (ids[i] == id) {
            return true;
        }
    }
    return false;
}

bool successor_is_excluded(const struct strongroom *client, uint64_t id)
{
    return contains(client->replacement.predecessors, CLIENT_PREDECESSORS_MAX, id);
}

void successor_exclude(struct strongroom *client, const uint64_t *ids, size_t count)
{
    struct replacement *replacement = &client->replacement;
    for (size_t i = 0; i < count; i++) {
        if (!successor_is_excluded(client, ids[i])) {
            replacement->predecessors[replacement->predecessor_count++ % CLIENT_PREDECESSORS_MAX] =
                ids[i];
        }
    }
}

void successor_record_own(struct strongroom *client,
                          const Strongroom__V1__MemberStatusResponse *status)
{
    struct replacement *replacement = &client->replacement;
    successor_exclude(client, status->predecessors, status->n_predecessors);
    /* A node of 0.9.0 reports none, and must not erase what a newer one has reported. */
    if (status->generation[0] != 0) {
        snprintf(replacement->cluster_generation, sizeof(replacement->cluster_generation), "%s",
                 status->generation);
    }
}

/* Positive if @other is a higher generation than @own, and negative if it is a lower one. 0 if they
 * belong to different stores, or one is unknown. */
static int compare_generations(const char *other, const char *own)
{
    return own[0] != 0 && strncmp(other, own, STORE_ID_DIGITS) == 0 ? strcmp(other, own) : 0;
}

bool successor_check(const struct endpoint *endpoint,
                     const Strongroom__V1__MemberStatusResponse *status)
{
    struct strongroom *client = endpoint->client;
    struct replacement *replacement = &client->replacement;
    sr_check(status->header != NULL && status->header->cluster_id != client->cluster_id);
    uint64_t id = status->header->cluster_id;
    int order = compare_generations(status->generation, replacement->cluster_generation);
    /* A node of 0.9.0 reports no generation, so the list alone shows its promotion. */
    bool is_promotion = contains(status->predecessors, status->n_predecessors, client->cluster_id);
    if (order < 0) {
        successor_exclude(client, &id, 1);
    }
    /* Without TLS, anyone could claim to be a successor. */
    if (client->is_plain || successor_is_excluded(client, id) || (order == 0 && !is_promotion)) {
        return false;
    }
    /* If there are several, the first is followed. A later one is then found as its successor. */
    if (replacement->successor_id == 0) {
        replacement->successor_id = id;
        replacement->is_promotion = is_promotion;
        snprintf(replacement->successor_generation, sizeof(replacement->successor_generation), "%s",
                 status->generation);
        snprintf(replacement->message, sizeof(replacement->message),
                 "cluster %016" PRIx64 " was replaced by a %s: %s belongs to its successor, "
                 "%016" PRIx64 ", which may lack the last writes",
                 client->cluster_id, is_promotion ? "promotion" : "takeover", endpoint->address.url,
                 id);
        client_use_fast_tick(client);
    }
    return true;
}
