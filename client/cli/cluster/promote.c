/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom cluster promote`. It surveys the members, runs the step that
 * node/failover/plan.h chooses, and repeats that until the new cluster is fault tolerant.
 */
#include <inttypes.h>
#include <pthread.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/rfc3339.h"
#include "client/cli/core/command.h"
#include "node/failover/plan.h"
#include "proto/lineage.h"
#include "storage/state/cluster/cluster_command.h"

#define SERVICE "/strongroom.v1.Failover/"
/* A lost region does not respond at all, and each survey waits this long for it. */
#define SURVEY_TIMEOUT_MS 1500
/* A standby continues to detach after the call has timed out. */
#define DETACH_TIMEOUT_MS 2500
/* libstrongroom drops a connection, and fails its calls, after five seconds without a leader. */
#define CONNECTION_MS_MAX 2000
/* A wait that takes this long is reported. */
#define REPORT_MS    3000
#define PAUSE_MS     50
#define WAIT_SECONDS 60

struct peer {
    const Strongroom__MemberInfo *member;
    struct sr_remote remote;
    const sr_failover_status *status; /* NULL: no response in the last survey; see err */
    struct sr_err err;
    bool is_skipped; /* it is in another region, and did not respond before */
    uint64_t connected_ns;
    pthread_t thread;
};

struct promote {
    struct command_context *ctx;
    struct peer peers[SR_MEMBERS_MAX];
    size_t count;
    struct sr_failover_survey survey;
    uint64_t detach_ns; /* when it first detached a member; 0: not yet */
    const char *reason; /* of the last step */
    uint64_t report_ms; /* when to report that, like survey.waited_ms */
};

/* ---- Calls ---- */

static const sr_failover_status *call(struct sr_remote *remote, const char *method,
                                      const ProtobufCMessage *request, struct sr_err *err)
{
    const sr_failover_status *status = (const sr_failover_status *)sr_remote_call(
        remote, method, REMOTE_IDEMPOTENT, request,
        &strongroom__v1__failover_status_response__descriptor, NULL, err);
    if (status != NULL &&
        (status->header == NULL || status->membership == NULL ||
         status->membership->n_members > SR_MEMBERS_MAX || !sr_lineage_is_valid(status->lineage))) {
        sr_err_set(err, SR_INVALID, "%s: invalid response", remote->last_endpoint);
        return NULL;
    }
    return status;
}

static const sr_failover_status *fetch_status(struct sr_remote *remote, struct sr_err *err)
{
    Strongroom__V1__FailoverStatusRequest request = STRONGROOM__V1__FAILOVER_STATUS_REQUEST__INIT;
    return call(remote, SERVICE "Status", &request.base, err);
}

static void *survey_peer(void *arg)
{
    struct peer *peer = arg;
    uint64_t now_ns = sr_clock_monotonic_ns();
    if (now_ns - peer->connected_ns > CONNECTION_MS_MAX * UINT64_C(1000000)) {
        strongroom_close(peer->remote.client);
        peer->remote.client = NULL;
        peer->connected_ns = now_ns;
    }
    sr_arena_reset(&peer->remote.arena);
    peer->remote.timeout_ms = SURVEY_TIMEOUT_MS;
    peer->status = peer->is_skipped ? NULL : fetch_status(&peer->remote, &peer->err);
    if (peer->status != NULL && peer->status->header->member_id != peer->member->id) {
        sr_err_set(&peer->err, SR_INVALID, "another member responds at its address");
        peer->status = NULL;
    }
    return NULL;
}

static bool is_local(const struct promote *promote, const struct peer *peer)
{
    return strcmp(peer->member->region, promote->survey.region) == 0;
}

static void run_survey(struct promote *promote)
{
    promote->survey.count = 0;
    for (struct peer *peer = promote->peers; peer < promote->peers + promote->count; peer++) {
        sr_check(pthread_create(&peer->thread, NULL, survey_peer, peer) == 0);
    }
    for (struct peer *peer = promote->peers; peer < promote->peers + promote->count; peer++) {
        pthread_join(peer->thread, NULL);
        peer->is_skipped = peer->status == NULL && !is_local(promote, peer);
        if (peer->status != NULL) {
            promote->survey.statuses[promote->survey.count++] = peer->status;
        }
    }
}

static struct peer *peer_of(struct promote *promote, const sr_failover_status *status)
{
    struct peer *peer = promote->peers;
    while (peer->status != status) {
        peer++;
    }
    return peer;
}

/* Returns an exit code. A member that cannot be reached is left to the next survey. */
static int change(struct peer *peer, const char *method, const ProtobufCMessage *request,
                  unsigned timeout_ms)
{
    peer->remote.timeout_ms = timeout_ms;
    return call(&peer->remote, method, request, &peer->err) == NULL &&
                   peer->remote.code == STRONGROOM_DENIED
               ? sr_remote_fail(&peer->remote, &peer->err)
               : EXIT_DONE;
}

/* ---- Steps ---- */

static int detach(struct promote *promote, const struct sr_failover_step *step)
{
    int code = EXIT_DONE;
    promote->detach_ns = promote->detach_ns == 0 ? sr_clock_monotonic_ns() : promote->detach_ns;
    for (size_t i = 0; code == EXIT_DONE && i < step->count; i++) {
        Strongroom__V1__DetachRequest request = STRONGROOM__V1__DETACH_REQUEST__INIT;
        struct peer *peer = peer_of(promote, step->members[i]);
        request.cluster_id = step->members[i]->header->cluster_id;
        request.force = promote->survey.force;
        code = change(peer, SERVICE "Detach", &request.base, DETACH_TIMEOUT_MS);
        if (peer->remote.code != STRONGROOM_OK) {
            promote->ctx->err = peer->err;
        }
    }
    return code;
}

static int promote_source(struct promote *promote, const struct sr_failover_step *step)
{
    Strongroom__V1__PromoteRequest request = STRONGROOM__V1__PROMOTE_REQUEST__INIT;
    struct peer *source = peer_of(promote, step->members[0]);
    uint64_t voters[SR_MEMBERS_MAX];
    for (size_t i = 0; i < step->count; i++) {
        voters[i] = step->members[i]->header->member_id;
    }
    request.cluster_id = step->members[0]->header->cluster_id;
    request.voters = voters;
    request.n_voters = step->count;
    request.force = promote->survey.force;
    int code = change(source, SERVICE "Promote", &request.base, promote->ctx->remote.timeout_ms);
    promote->survey.has_promoted = true; /* even without a response */
    if (source->remote.code != STRONGROOM_OK) {
        promote->ctx->err = source->err;
    }
    return code;
}

static void warn_of_missing(const struct promote *promote, const char *consequence)
{
    for (const struct peer *peer = promote->peers; peer < promote->peers + promote->count; peer++) {
        if (peer->status == NULL && is_local(promote, peer)) {
            output_warning("%s did not respond (%s)%s", peer->member->name, peer->err.text,
                           consequence);
        }
    }
}

static void report(const struct promote *promote, const sr_failover_status *leader)
{
    const Strongroom__Promotion *promotion = sr_lineage_last(leader->membership->lineage);
    const Strongroom__MemberInfo *source =
        sr_cluster_member(leader->membership, promotion->voters[0]);
    const char *name = source != NULL ? source->name : "a member that was removed since";
    char last[SR_RFC3339_CHARS];
    char promoted[SR_RFC3339_CHARS];
    (void)sr_rfc3339_text(promotion->revision_time_ms, last);
    (void)sr_rfc3339_text(promotion->time_ms, promoted);
    warn_of_missing(promote,
                    ". When it returns, it joins the new cluster, or stops if it has later writes");
    output_result(
        json_pack("{ss so so ss ss sI ss sI sI}", "region", promotion->region, "cluster",
                  text_json_id(promotion->cluster_id), "from_cluster",
                  text_json_id(promotion->from_cluster_id), "source", name, "promoted", promoted,
                  "last_revision", (json_int_t)promotion->revision, "last_revision_time", last,
                  "revision", (json_int_t)leader->header->revision, "voters",
                  (json_int_t)leader->voters_ready),
        "region %s serves as cluster %" PRIx64 ", promoted from %s at %s\n"
        "voters         %" PRIu32 "\n"
        "last revision  %" PRId64 ", written at %s; later writes of cluster %" PRIx64 " are lost\n"
        "revision now   %" PRId64 "\n"
        "Next: move the clients, and when the old region returns, run `strongroom node "
        "export-lost` there.\n",
        promotion->region, promotion->cluster_id, name, promoted, leader->voters_ready,
        promotion->revision, last, promotion->from_cluster_id, leader->header->revision);
}

static void report_wait(struct promote *promote, const char *reason)
{
    if (reason != promote->reason) {
        promote->reason = reason;
        promote->report_ms = promote->survey.waited_ms + REPORT_MS;
    } else if (reason != NULL && promote->survey.waited_ms >= promote->report_ms) {
        promote->report_ms = UINT64_MAX;
        output_warning("waiting: %s", reason);
    }
}

static int run_steps(struct promote *promote)
{
    struct command_context *ctx = promote->ctx;
    uint64_t start_ns = sr_clock_monotonic_ns();
    uint64_t limit_ms = (uint64_t)(ctx->wait_seconds > 0 ? ctx->wait_seconds : WAIT_SECONDS) * 1000;
    int code = EXIT_DONE;
    while (code == EXIT_DONE) {
        run_survey(promote);
        uint64_t now_ns = sr_clock_monotonic_ns();
        promote->survey.waited_ms = (now_ns - start_ns) / 1000000;
        promote->survey.detaching_ms =
            promote->detach_ns == 0 ? 0 : (now_ns - promote->detach_ns) / 1000000;
        struct sr_failover_step step = sr_failover_plan(&promote->survey);
        if (step.action == SR_FAILOVER_DONE) {
            report(promote, step.members[0]);
            break;
        }
        if (step.action == SR_FAILOVER_REJECT) {
            warn_of_missing(promote, "");
            return output_failure(ctx->command, EXIT_FAILED, "see docs/operations/failover.md",
                                  "%s", step.reason);
        }
        if (promote->survey.waited_ms >= limit_ms) {
            return output_failure(ctx->command, EXIT_FAILED,
                                  "see the logs of the standbys, and run the command again",
                                  "timed out: %s%s%s", step.reason != NULL ? step.reason : "",
                                  step.reason != NULL && ctx->err.text[0] != 0 ? "; " : "",
                                  ctx->err.text);
        }
        report_wait(promote, step.reason);
        code = step.action == SR_FAILOVER_DETACH    ? detach(promote, &step)
               : step.action == SR_FAILOVER_PROMOTE ? promote_source(promote, &step)
                                                    : EXIT_DONE;
        (void)sr_clock_sleep(PAUSE_MS, NULL);
    }
    return code;
}

/* ---- Canceling ---- */

/* A standby that follows the old leader again may get ahead of a source, and then cannot vote for
 * it. So every member of the region must confirm that it is no source. */
static struct sr_failover_step plan_cancel(const struct promote *promote)
{
    for (const struct peer *peer = promote->peers; peer < promote->peers + promote->count; peer++) {
        if (is_local(promote, peer) && peer->status == NULL && !promote->survey.allows_minority) {
            return (struct sr_failover_step){
                .action = SR_FAILOVER_REJECT,
                .reason = "all standbys of the region must respond: start the others, or make sure "
                          "that they can never run again and use --i-know-they-are-gone"};
        }
    }
    return sr_failover_plan_cancel(&promote->survey);
}

static int cancel(struct promote *promote)
{
    run_survey(promote);
    struct sr_failover_step step = plan_cancel(promote);
    if (step.action == SR_FAILOVER_REJECT) {
        return output_failure(promote->ctx->command, EXIT_FAILED, "see docs/operations/failover.md",
                              "%s", step.reason);
    }
    for (size_t i = 0; i < step.count; i++) {
        Strongroom__V1__AttachRequest request = STRONGROOM__V1__ATTACH_REQUEST__INIT;
        struct peer *peer = peer_of(promote, step.members[i]);
        request.cluster_id = peer->status->header->cluster_id;
        peer->remote.timeout_ms = promote->ctx->remote.timeout_ms;
        if (call(&peer->remote, SERVICE "Attach", &request.base, &peer->err) == NULL) {
            return sr_remote_fail(&peer->remote, &peer->err);
        }
    }
    output_result(json_pack("{sI}", "attached", (json_int_t)step.count),
                  "canceled: %zu detached standbys follow the leader again\n", step.count);
    return EXIT_DONE;
}

/* ---- The command ---- */

/* The node that responded is called at the address that worked, which need not be its own URL. */
static void open_peers(struct promote *promote, const sr_failover_status *first)
{
    struct sr_remote *remote = &promote->ctx->remote;
    char *endpoint = (char *)(uintptr_t)remote->last_endpoint;
    for (size_t i = 0; i < first->membership->n_members; i++) {
        const Strongroom__MemberInfo *member = first->membership->members[i];
        bool is_first = member->id == first->header->member_id;
        if (is_first ||
            (member->n_client_urls > 0 && member->n_client_urls <= SR_CLIENT_URLS_MAX)) {
            struct peer *peer = &promote->peers[promote->count++];
            peer->member = member;
            sr_remote_open_like(&peer->remote, remote);
            sr_remote_redirect(&peer->remote, is_first ? &endpoint : member->client_urls,
                               is_first ? 1 : member->n_client_urls);
        }
    }
}

static int run_promote(struct command_context *ctx)
{
    static struct promote promote; /* too large for the stack */
    ctx->remote.skip_login = true;
    struct sr_remote *remote = command_remote(ctx);
    unsigned timeout_ms = remote->timeout_ms;
    remote->timeout_ms = remote->has_default_timeout ? SURVEY_TIMEOUT_MS : timeout_ms;
    const sr_failover_status *first = fetch_status(remote, &ctx->err);
    remote->timeout_ms = timeout_ms;
    if (first == NULL) {
        return sr_remote_fail(remote, &ctx->err);
    }
    const Strongroom__MemberInfo *member =
        sr_cluster_member(first->membership, first->header->member_id);
    if (member == NULL || member->region[0] == 0 ||
        !sr_membership_allows_promotion(first->membership)) {
        return output_failure(ctx->command, EXIT_FAILED,
                              "without standbys, see docs/operations/lost-quorum.md",
                              "%s is not a standby", remote->last_endpoint);
    }
    strongroom_close(remote->client); /* an idle connection would delay the node's restart */
    remote->client = NULL;
    ctx->err = (struct sr_err){0};
    promote.ctx = ctx;
    promote.survey.region = option_text(ctx, "--region", member->region);
    promote.survey.force = option_is_set(ctx, "--force");
    promote.survey.allows_minority = option_is_set(ctx, "--i-know-they-are-gone");
    open_peers(&promote, first);
    int code = option_is_set(ctx, "--cancel") ? cancel(&promote) : run_steps(&promote);
    for (size_t i = 0; i < promote.count; i++) {
        sr_remote_close(&promote.peers[i].remote);
    }
    return code;
}

const struct command promote_commands[] = {
    COMMAND(
        "cluster promote", "", run_promote,
        "fail over: make the standbys of a region a new cluster",
        "Turns the standbys of a region into a new cluster, in place, after the primary region is "
        "lost. It continues from the most advanced standby, and prints the last revision that it "
        "has. Members of the old cluster stop for good when they learn of the new one. If the "
        "command is interrupted, run it again.\n"
        "Needs no quorum. The client certificate must be in cluster.failover_operators.",
        OPTIONS(
            OPTION("--region NAME", "the region to promote (default: that of the endpoint)"),
            OPTION("--force", "promote although the primary region still has a quorum; its "
                              "latest writes are lost"),
            OPTION("--i-know-they-are-gone",
                   "continue although too few of the region's standbys respond; if the others are "
                   "promoted too, two clusters with different data will exist"),
            OPTION("--cancel", "make the standbys of an unfinished promotion follow the old "
                               "leader again"),
            WAIT_TIMEOUT_OPTION("stop waiting after this time (default: 60s)")),
        REMOTE_OPTIONS),
    {0}};
