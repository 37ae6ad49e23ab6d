/* SPDX-License-Identifier: Apache-2.0
 *
 * Leaves the client's cluster when it was replaced by one with another ID. A cluster counts as
 * replaced when an endpoint responds for another cluster while no node of the client's own cluster
 * has a leader. Both must last for a while, so that one wrong endpoint and an election are not
 * mistaken for it. A surviving minority of the old cluster has no leader.
 *
 * A successor needs no such wait, because it reports a higher generation of the same store
 * (decision 0420). The client leaves even a predecessor that still serves, since its writes will be
 * lost.
 *
 * The client has a generation of its own, which counts replacements. Calls and streams remember the
 * one in which they began, and fail in a later one. Following a successor keeps it.
 *
 * All of this runs in the tick, with the mutex. The application's callbacks do not run here, but
 * are queued as completions. The client moves only once that has succeeded, so that it never uses
 * another cluster without notifying an application that has a callback.
 */
#include "client/lib/cluster/replacement.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "client/lib/cluster/keepalive.h"
#include "client/lib/cluster/login.h"
#include "client/lib/cluster/successor.h"
#include "client/lib/rpc/endpoint.h"
#include "client/lib/rpc/health.h"

#define CONFIRM_MS 3000

static bool is_cluster_alive(const struct strongroom *client)
{
    for (size_t i = 0; i < client->endpoint_count; i++) {
        const struct node *node = &client->endpoints[i]->node;
        /* A node that rejects the probe may have no leader, but etcd can reject it permanently. */
        bool has_reported = node->id != 0 && (node->term != 0 || node->is_etcd);
        if (has_reported && health_is_good(client->endpoints[i])) {
            return true;
        }
    }
    return false;
}

/* ---- Leaving a cluster ---- */

static void end_generation(struct strongroom *client)
{
    struct replacement *replacement = &client->replacement;
    replacement->generation++;
    replacement->is_replaced = true;
    /* A login that is under way is for the old cluster. */
    call_drop(client->login.call);
    sr_list_each (at, &client->active) {
        struct call *call = sr_container(at, struct call, active);
        if (!call_has(call, CALL_PROBE)) {
            call_fail(call, STRONGROOM_REPLACED, "%s", replacement->message);
        }
    }
}

/* Queues a completion for @done. Returns false if out of memory: the next tick tries again. */
static bool notify(struct strongroom *client, strongroom_done *done, void *arg, const char *hint)
{
    sr_check(done != NULL);
    struct call *notice = call_new(client, NULL);
    if (notice == NULL) {
        return false;
    }
    notice->is_background = false;
    notice->done = done;
    notice->arg = arg;
    notice->result.hint = hint;
    client->call_count++;
    /* call_fail does not deliver a held call. */
    call_finish(notice);
    call_fail(notice, STRONGROOM_REPLACED, "%s", client->replacement.message);
    return true;
}

/* Closes the connections to the old cluster, which requeues their calls, and probes all others. */
static void bind_to(struct strongroom *client, uint64_t cluster_id)
{
    sr_check(cluster_id != 0);
    struct replacement *replacement = &client->replacement;
    replacement->previous_id = client->cluster_id;
    replacement->is_replaced = false;
    replacement->suspected_ms = 0;
    /* It is empty unless there is a successor. The client may reach the next one before any probe.
     */
    memcpy(replacement->cluster_generation, replacement->successor_generation,
           sizeof(replacement->cluster_generation));
    replacement->successor_generation[0] = 0;
    replacement->successor_id = 0;
    client->cluster_id = cluster_id;
    /* The new cluster's term and revision may be lower, and its nodes would all look
     * partitioned. */
    client->term = 0;
    client->revision = 0;
    for (size_t i = 0; i < client->endpoint_count; i++) {
        struct endpoint *endpoint = client->endpoints[i];
        endpoint->failures = 0;
        endpoint->was_member = false;
        endpoint->other_cluster_id = 0;
        endpoint->node.probed_ms = 0;
        /* For an idle endpoint, this shortens the backoff, since `failures` is now 0. */
        if (endpoint->node.id != 0 || endpoint->state == ENDPOINT_IDLE) {
            endpoint_fail(endpoint, "the client is connecting to the new cluster");
        }
    }
}

/* ---- A successor ---- */

static void leave_for_successor(struct strongroom *client)
{
    struct replacement *replacement = &client->replacement;
    sr_check(replacement->successor_id != 0);
    bool is_followed = false;
    /* An application with on_replaced expects that callback after a restore or a recovery. */
    bool is_replacement = !replacement->is_promotion && replacement->on_follow != NULL;
    if (!is_replacement && replacement->follows_takeovers) {
        is_followed = replacement->on_promoted == NULL ||
                      notify(client, replacement->on_promoted, replacement->promoted_arg,
                             "check your last writes, and read and watch the keys again");
    } else if (!is_replacement && !client->has_results) {
        /* The application has seen nothing of the old cluster, so the client is as good as new. */
        is_followed = true;
    } else {
        /* This runs on every tick while the client stays, but the generation ends only once. */
        if (!replacement->is_replaced) {
            end_generation(client);
        }
        is_followed = replacement->on_follow != NULL &&
                      notify(client, replacement->on_follow, replacement->arg, NULL);
    }
    if (is_followed) {
        successor_exclude(client, &client->cluster_id, 1);
        replacement->promotions++;
        replacement->promoted_ms = client->now_ms;
        bind_to(client, replacement->successor_id);
        keepalive_verify_all(client);
    }
}

/* ---- An unrelated cluster ---- */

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
        if (endpoint->other_cluster_id != 0 &&
            !successor_is_excluded(client, endpoint->other_cluster_id) &&
            (found == NULL || may_follow(endpoint))) {
            found = endpoint;
        }
    }
    return found;
}

static void leave_for_other(struct strongroom *client, const struct endpoint *other)
{
    struct replacement *replacement = &client->replacement;
    if (!replacement->is_replaced) {
        snprintf(replacement->message, sizeof(replacement->message),
                 "cluster %016" PRIx64 " was replaced: %s belongs to another cluster, %016" PRIx64,
                 client->cluster_id, other->address.url, other->other_cluster_id);
        end_generation(client);
    }
    if (!may_follow(other) || !notify(client, replacement->on_follow, replacement->arg, NULL)) {
        return;
    }
    bind_to(client, other->other_cluster_id);
    /* An unrelated cluster does not know the old one's tokens. */
    login_reset(client);
    /* The discovered endpoints were members of the old cluster. */
    for (size_t i = 0; i < client->endpoint_count; i++) {
        client->endpoints[i]->is_unlisted = !client->endpoints[i]->is_configured;
    }
}

void replacement_tick(struct strongroom *client)
{
    struct replacement *replacement = &client->replacement;
    if (replacement->successor_id != 0 && !client->is_shut_down) {
        leave_for_successor(client);
        return;
    }
    const struct endpoint *other = find_other_cluster(client);
    bool is_alive = is_cluster_alive(client);
    /* If the old cluster returns, new calls may use it again. */
    replacement->is_replaced &= !is_alive;
    if (is_alive || other == NULL || client->is_shut_down) {
        replacement->suspected_ms = 0;
        return;
    }
    if (replacement->suspected_ms == 0) {
        replacement->suspected_ms = client->now_ms;
    }
    if (client->now_ms - replacement->suspected_ms >= CONFIRM_MS) {
        leave_for_other(client, other);
    }
}
