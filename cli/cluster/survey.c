/* SPDX-License-Identifier: Apache-2.0
 *
 * Collects the statuses of the members for `strongroom takeover promote`, which makes the standbys
 * of a region a new cluster after the voters are lost.
 *
 * Without a leader, each member has only its own, possibly outdated, list of members. So the survey
 * starts from all endpoints that the operator has given, and adds every member that a response
 * names. Each member is called on its own thread, because the members of a lost region fail only by
 * a timeout, and those timeouts must not add up.
 *
 * The planner (node/failover/plan.h) counts majorities in the result. So the result has each member
 * at most once, and only statuses that are well formed.
 */
#include "cli/cluster/survey.h"

#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/thread.h"
#include "proto/lineage.h"
#include "storage/state/cluster/cluster_command.h"

/* libstrongroom drops a connection, and fails its calls, after five seconds without a leader. A
 * running standby would then count as missing, so a connection is replaced at this age. */
#define CONNECTION_MS_MAX 2000

/* The command signs a promotion that a member reports as accepted, in order to finish it. Without
 * this check, a member could get the operator to sign the promotion of another cluster. */
static bool is_own(const sr_failover_status *status, const Strongroom__Promotion *promotion)
{
    return promotion == NULL || (sr_promotion_is_valid(promotion) &&
                                 promotion->from_cluster_id == status->header->cluster_id);
}

/* The planner relies on these properties, and has arrays of SR_MEMBERS_MAX entries. */
static bool is_valid(const sr_failover_status *status)
{
    return status->header != NULL && status->membership != NULL &&
           status->membership->n_members <= SR_MEMBERS_MAX &&
           sr_lineage_is_valid(status->lineage) &&
           sr_lineage_is_valid(status->membership->lineage) && is_own(status, status->proposal) &&
           is_own(status, status->accepted);
}

const sr_failover_status *survey_call(struct sr_remote *remote, enum sr_method_id method,
                                      const ProtobufCMessage *request, struct sr_err *err)
{
    sr_check(sr_method(method)->response == &strongroom__v1__failover_status_response__descriptor);
    const sr_failover_status *status = (const sr_failover_status *)sr_remote_call(
        remote, method, REMOTE_IDEMPOTENT, request, NULL, err);
    if (status != NULL && !is_valid(status)) {
        sr_err_set(err, SR_INVALID, "%s: invalid response", remote->last_endpoint);
        return NULL;
    }
    return status;
}

const sr_failover_status *survey_status(struct sr_remote *remote, struct sr_err *err)
{
    Strongroom__V1__FailoverStatusRequest request = STRONGROOM__V1__FAILOVER_STATUS_REQUEST__INIT;
    return survey_call(remote, SR_METHOD_FAILOVER_STATUS, &request.base, err);
}

struct survey_peer *survey_peer(struct survey *survey, uint64_t id)
{
    for (size_t i = 0; i < survey->count; i++) {
        if (survey->peers[i].id == id) {
            return &survey->peers[i];
        }
    }
    return NULL;
}

/* Adds @member, unless it is known, it has no usable URLs, or the survey is full. The first address
 * of a member is kept, because it can be an endpoint that has already responded. */
static void add_peer(struct survey *survey, const Strongroom__MemberInfo *member, char *const *urls,
                     size_t url_count)
{
    if (url_count == 0 || url_count > SR_CLIENT_URLS_MAX || survey->count == SR_SURVEY_MAX ||
        survey_peer(survey, member->id) != NULL) {
        return;
    }
    struct survey_peer *peer = &survey->peers[survey->count++];
    peer->id = member->id;
    /* After an earlier or interrupted promotion, the members of the region can be voters. */
    peer->is_standby = member->standby || strcmp(member->region, survey->region) == 0;
    (void)snprintf(peer->name, sizeof(peer->name), "%s", member->name);
    sr_remote_open_like(&peer->remote, survey->remote);
    sr_remote_redirect(&peer->remote, urls, url_count);
}

static void add_members(struct survey *survey, const Strongroom__Membership *membership)
{
    for (size_t i = 0; i < membership->n_members; i++) {
        const Strongroom__MemberInfo *member = membership->members[i];
        add_peer(survey, member, member->client_urls, member->n_client_urls);
    }
}

/* One of the endpoints that the operator gave, before its member is known. */
struct probe {
    struct sr_remote remote;
    const sr_failover_status *status; /* NULL: no response */
    pthread_t thread;
};

static void *run_probe(void *arg)
{
    struct probe *probe = arg;
    probe->status = survey_status(&probe->remote, &(struct sr_err){0});
    return NULL;
}

/* The node is called at the address that worked, which need not be its own URL. */
static void add_responder(struct survey *survey, const sr_failover_status *status, char *endpoint)
{
    const Strongroom__MemberInfo *member =
        sr_cluster_member(status->membership, status->header->member_id);
    if (member != NULL) {
        add_peer(survey, member, &endpoint, 1);
    }
}

static bool is_known(const struct survey *survey, const char *endpoint)
{
    for (size_t i = 0; i < survey->count; i++) {
        const struct sr_remote *remote = &survey->peers[i].remote;
        for (size_t j = 0; j < remote->endpoint_count; j++) {
            if (strcmp(remote->endpoints[j], endpoint) == 0) {
                return true;
            }
        }
    }
    return false;
}

/* A standby that was down knows none of the members that were added meanwhile. If its response were
 * the only source, the command would promote it alone, and lose the writes that they have. */
static void add_unknown_endpoints(struct survey *survey)
{
    const struct sr_remote *remote = survey->remote;
    SR_AUTO_PTR(sr_free) struct probe *probes = sr_zalloc(remote->endpoint_count * sizeof(*probes));
    size_t count = 0;
    for (size_t i = 0; i < remote->endpoint_count; i++) {
        if (!is_known(survey, remote->endpoints[i])) {
            struct probe *probe = &probes[count++];
            sr_remote_open_like(&probe->remote, remote);
            sr_remote_redirect(&probe->remote, &remote->endpoints[i], 1);
            probe->remote.timeout_ms = SURVEY_TIMEOUT_MS;
            sr_check(sr_thread_start(&probe->thread, "sr-survey", run_probe, probe) == 0);
        }
    }
    for (size_t i = 0; i < count; i++) {
        pthread_join(probes[i].thread, NULL);
        if (probes[i].status != NULL) {
            add_responder(survey, probes[i].status, probes[i].remote.endpoints[0]);
        }
        sr_remote_close(&probes[i].remote);
    }
}

void survey_open(struct survey *survey, const struct sr_remote *remote,
                 const sr_failover_status *first, const char *region)
{
    survey->remote = remote;
    survey->region = region;
    survey->start_ns = sr_clock_monotonic_ns();
    /* The responder is added first, so that it keeps the address that has worked. */
    add_responder(survey, first, (char *)(uintptr_t)remote->last_endpoint);
    add_members(survey, first->membership);
    add_unknown_endpoints(survey);
}

static void *query(void *arg)
{
    struct survey_peer *peer = arg;
    uint64_t now_ns = sr_clock_monotonic_ns();
    if (now_ns - peer->connected_ns > CONNECTION_MS_MAX * UINT64_C(1000000)) {
        strongroom_close(peer->remote.client);
        peer->remote.client = NULL;
        peer->connected_ns = now_ns;
    }
    /* This frees the previous status. The arena would otherwise grow with every survey. */
    sr_arena_reset(&peer->remote.arena);
    peer->remote.timeout_ms = SURVEY_TIMEOUT_MS;
    peer->status = peer->is_skipped ? NULL : survey_status(&peer->remote, &peer->err);
    /* Otherwise one node could appear twice in the result, and count twice toward a majority. */
    if (peer->status != NULL && peer->status->header->member_id != peer->id) {
        sr_err_set(&peer->err, SR_INVALID, "another member responds at its address");
        peer->status = NULL;
    }
    /* A lost region would delay each survey by the timeout, so its members get no further call.
     * Standbys do, because they restart during the promotion. */
    peer->is_skipped = peer->status == NULL && !peer->is_standby;
    return NULL;
}

void survey_run(struct survey *survey)
{
    struct sr_failover_survey *result = &survey->result;
    size_t started = 0;
    result->count = 0;
    for (size_t i = 0; i < survey->count; i++) {
        /* A response can add members, so survey->count grows during the outer loop. Their threads
         * start here, which includes them in the same survey. */
        for (; started < survey->count; started++) {
            struct survey_peer *peer = &survey->peers[started];
            sr_check(sr_thread_start(&peer->thread, "sr-survey", query, peer) == 0);
        }
        pthread_join(survey->peers[i].thread, NULL);
        const sr_failover_status *status = survey->peers[i].status;
        if (status != NULL) {
            result->statuses[result->count++] = status;
            add_members(survey, status->membership);
        }
    }
    result->now_ms = (sr_clock_monotonic_ns() - survey->start_ns) / 1000000;
}

void survey_warn_of_missing(const struct survey *survey, const char *consequence)
{
    for (size_t i = 0; i < survey->count; i++) {
        const struct survey_peer *peer = &survey->peers[i];
        if (peer->status == NULL && peer->is_standby) {
            output_warning("%s did not respond (%s)%s", peer->name, peer->err.text, consequence);
        }
    }
}

void survey_close(struct survey *survey)
{
    for (size_t i = 0; i < survey->count; i++) {
        sr_remote_close(&survey->peers[i].remote);
    }
}
