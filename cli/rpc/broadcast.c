/* SPDX-License-Identifier: Apache-2.0
 *
 * Calls all members concurrently, with a thread and a client for each address.
 */
#include "cli/rpc/broadcast.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/thread.h"
#include "cli/util/output.h"
#include "cli/util/progress.h"
#include "proto/limits.h"

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* guards the list, ids and names */

static void *run_node_call(void *arg);

/* Returns the call to @url, and starts it if necessary. Returns NULL if there are too many. */
static struct node_call *find_or_start_call(struct broadcast *broadcast, char *url)
{
    for (size_t i = 0; i < broadcast->count; i++) {
        if (strcmp(broadcast->calls[i]->url, url) == 0) {
            return broadcast->calls[i];
        }
    }
    if (broadcast->count == BROADCAST_MAX) {
        broadcast->is_truncated = true;
        return NULL;
    }
    struct node_call *node_call = broadcast->calls[broadcast->count++] =
        sr_zalloc(sizeof(*node_call));
    node_call->broadcast = broadcast;
    node_call->number = broadcast->count - 1;
    node_call->name = node_call->url = url;
    sr_remote_open_like(&node_call->remote, broadcast->remote);
    sr_remote_redirect(&node_call->remote, &url, 1);
    sr_check(sr_thread_start(&node_call->thread, "sr-broadcast", run_node_call, node_call) == 0);
    return node_call;
}

static void set_member(struct node_call *node_call, const Strongroom__V1__NodeAddress *member)
{
    node_call->is_ambiguous |= node_call->id != 0 && node_call->id != member->id;
    node_call->id = node_call->is_ambiguous ? 0 : member->id;
    node_call->name = node_call->is_ambiguous ? node_call->url : member->name;
}

static void call_member(const struct node_call *reporter, const Strongroom__V1__NodeAddress *member)
{
    for (size_t i = 0; i < member->n_client_urls && i < SR_CLIENT_URLS_MAX; i++) {
        struct node_call *node_call =
            find_or_start_call(reporter->broadcast, member->client_urls[i]);
        if (node_call != NULL) {
            set_member(node_call, member);
            node_call->reported_by[reporter->number] = true;
        }
    }
}

static const void *field_at(const ProtobufCMessage *message, unsigned offset)
{
    return (const char *)message + offset;
}

static void discover_members(struct node_call *node_call)
{
    const ProtobufCMessage *response = node_call->response;
    const ProtobufCFieldDescriptor *fields = response->descriptor->fields;
    sr_check(fields[1].descriptor == &strongroom__v1__node_address__descriptor);
    Etcdserverpb__ResponseHeader *const *header = field_at(response, fields[0].offset);
    Strongroom__V1__NodeAddress **const *members = field_at(response, fields[1].offset);
    const size_t *count = field_at(response, fields[1].quantifier_offset);
    pthread_mutex_lock(&mutex);
    for (size_t i = 0; i < *count && i < SR_MEMBERS_MAX; i++) {
        const Strongroom__V1__NodeAddress *member = (*members)[i];
        if (*header != NULL && member->id == (*header)->member_id) {
            set_member(node_call, member);
        } else if (!node_call->broadcast->only_endpoints) {
            call_member(node_call, member);
        }
    }
    pthread_mutex_unlock(&mutex);
}

static void *run_node_call(void *arg)
{
    struct node_call *node_call = arg;
    const struct broadcast *broadcast = node_call->broadcast;
    node_call->response = sr_remote_call(&node_call->remote, broadcast->method, REMOTE_IDEMPOTENT,
                                         broadcast->request, NULL, &node_call->err);
    if (node_call->response != NULL) {
        discover_members(node_call);
        if (broadcast->on_response != NULL) {
            broadcast->on_response(node_call);
        }
    }
    return NULL;
}

/* Of several calls to one member, the longest response counts, because a second reload reports no
 * changes. */
static size_t response_score(const struct node_call *node_call)
{
    return node_call->response == NULL
               ? 0
               : 1 + protobuf_c_message_get_packed_size(node_call->response);
}

static int compare_calls(const void *first, const void *second)
{
    const struct node_call *a = *(struct node_call *const *)first;
    const struct node_call *b = *(struct node_call *const *)second;
    int order = strcmp(a->name, b->name);
    return order != 0
               ? order
               : (response_score(a) < response_score(b)) - (response_score(a) > response_score(b));
}

/* Returns whether @best makes @other redundant. A member may have unreachable addresses, but a
 * malicious node must not respond in place of another. So every node that reported the failed
 * address must also have reported the working one. */
static bool supersedes(const struct node_call *best, const struct node_call *other)
{
    if (other->id == 0 || other->id != best->id) {
        return false;
    }
    if (best->response == NULL || other->response != NULL) {
        return true;
    }
    bool agreed = other->number >= other->broadcast->remote->endpoint_count;
    for (size_t i = 0; agreed && i < BROADCAST_MAX; i++) {
        agreed = !other->reported_by[i] || best->reported_by[i];
    }
    return agreed;
}

int broadcast_call(struct broadcast *broadcast)
{
    progress_show("waiting for the members");
    pthread_mutex_lock(&mutex);
    for (size_t i = 0; i < broadcast->remote->endpoint_count; i++) {
        (void)find_or_start_call(broadcast, broadcast->remote->endpoints[i]);
    }
    for (size_t i = 0; i < broadcast->count; i++) {
        pthread_mutex_unlock(&mutex);
        pthread_join(broadcast->calls[i]->thread, NULL);
        pthread_mutex_lock(&mutex);
    }
    pthread_mutex_unlock(&mutex);
    progress_clear();
    qsort(broadcast->calls, broadcast->count, sizeof(struct node_call *), compare_calls);
    const struct node_call *best = broadcast->calls[0];
    for (size_t i = 1; i < broadcast->count; i++) {
        struct node_call *node_call = broadcast->calls[i];
        node_call->is_duplicate = supersedes(best, node_call);
        best = node_call->is_duplicate ? best : node_call;
    }
    return !broadcast->is_truncated
               ? EXIT_DONE
               : output_failure(broadcast->remote->command, EXIT_FAILED,
                                "list all nodes in --endpoints, and use --endpoints-only",
                                "the responses list too many addresses: some were NOT CALLED");
}

void broadcast_close(struct broadcast *broadcast)
{
    for (size_t i = 0; i < broadcast->count; i++) {
        sr_remote_close(&broadcast->calls[i]->remote);
        sr_free(broadcast->calls[i]);
    }
}
