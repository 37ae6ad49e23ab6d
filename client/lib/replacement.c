/* SPDX-License-Identifier: Apache-2.0
 *
 * Detects that the client's cluster was replaced by one with another ID. A cluster counts as
 * replaced when an endpoint responds for another cluster while no node of the client's own cluster
 * has a leader. Both must last for a while, so that one wrong endpoint and an election are not
 * mistaken for it. A surviving minority of the old cluster has no leader.
 *
 * Calls, streams, and caches remember the generation in which they began, and fail in a later one.
 */
#include "client/lib/replacement.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "client/lib/routing.h"

#define CONFIRM_MS 3000

static bool is_cluster_alive(const struct strongroom *client)
{
    for (size_t i = 0; i < client->endpoint_count; i++) {
        const struct node *node = &client->endpoints[i]->node;
        /* A node that rejects the probe may have no leader, but etcd can reject it permanently. */
        bool has_reported = node->id != 0 && (node->term != 0 || node->is_etcd);
        if (has_reported && routing_is_healthy(client->endpoints[i])) {
            return true;
        }
    }
    return false;
}

/* Only a configured endpoint is trusted, as by a new client. The previous cluster never is. */
static bool may_follow(const struct endpoint *endpoint)
{
    const struct replacement *replacement = &endpoint->client->replacement;
    return replacement->on_follow != NULL && endpoint->is_configured &&
           endpoint->other_cluster_id != replacement->previous_id;
}

static const struct endpoint *find_other_cluster(const struct strongroom *client)
{
    const struct endpoint *found = NULL;
    for (size_t i = 0; i < client->endpoint_count; i++) {
        const struct endpoint *endpoint = client->endpoints[i];
        if (endpoint->other_cluster_id != 0 && (found == NULL || may_follow(endpoint))) {
            found = endpoint;
        }
    }
    return found;
}

static void end_generation(struct strongroom *client, const struct endpoint *other)
{
    struct replacement *replacement = &client->replacement;
    snprintf(replacement->message, sizeof(replacement->message),
             "cluster %" PRIx64 " was replaced: %s belongs to another cluster, %" PRIx64,
             client->cluster_id, other->address.url, other->other_cluster_id);
    replacement->generation++;
    replacement->is_replaced = true;
    call_drop(client->login.call);
    sr_list_each (at, &client->active) {
        struct call *call = sr_container(at, struct call, active);
        if (!call_has(call, CALL_PROBE)) {
            call_fail(call, STRONGROOM_REPLACED, "%s", replacement->message);
        }
    }
}

static void follow(struct strongroom *client, uint64_t cluster_id)
{
    struct replacement *replacement = &client->replacement;
    struct call *notice = call_new(client, NULL);
    if (notice == NULL) {
        return; /* the next tick tries again */
    }
    notice->is_background = false;
    notice->done = replacement->on_follow;
    notice->arg = replacement->arg;
    client->call_count++;
    call_finish(notice);
    call_fail(notice, STRONGROOM_REPLACED, "%s", replacement->message);

    replacement->previous_id = client->cluster_id;
    replacement->is_replaced = false;
    replacement->suspected_ms = 0;
    client->cluster_id = cluster_id;
    client->term = 0;
    client->revision = 0;
    login_reset(client);
    for (size_t i = 0; i < client->endpoint_count; i++) {
        struct endpoint *endpoint = client->endpoints[i];
        endpoint->failures = 0;
        endpoint->is_unlisted = !endpoint->is_configured;
        endpoint_fail(endpoint, "the client is connecting to the new cluster");
    }
}

void replacement_tick(struct strongroom *client)
{
    struct replacement *replacement = &client->replacement;
    const struct endpoint *other = find_other_cluster(client);
    bool is_alive = is_cluster_alive(client);
    replacement->is_replaced &= !is_alive;
    if (is_alive || other == NULL || client->is_shut_down) {
        replacement->suspected_ms = 0;
        return;
    }
    if (replacement->suspected_ms == 0) {
        replacement->suspected_ms = client->now_ms;
    }
    if (client->now_ms - replacement->suspected_ms < CONFIRM_MS) {
        return;
    }
    if (!replacement->is_replaced) {
        end_generation(client, other);
    }
    if (may_follow(other)) {
        follow(client, other->other_cluster_id);
    }
}
