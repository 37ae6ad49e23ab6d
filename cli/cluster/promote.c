/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom takeover promote`, which turns the standbys of a region (members that
 * receive the log, but do not vote) into a new cluster after the voters are lost. The new cluster
 * continues the log of the most advanced standby, the source.
 *
 * There is no leader to send a command to, so this file calls each standby itself, in a loop:
 *
 *   1. Survey the members, which means to collect their statuses.
 *   2. Let node/failover/plan.h choose the next step from those.
 *   3. Before the first call, get the operator's consent to the losses: later writes that a
 *      member or the backups have, and the reasons why the new cluster may lack changes of access.
 *   4. Run the step, and start over, until the new voters have caught up.
 *
 * The standbys store all progress, and verify each step. So the command can be interrupted and run
 * again at any time, and safety depends on nothing that it remembers.
 */
#include <inttypes.h>
#include <string.h>

#include "base/clock.h"
#include "base/rfc3339.h"
#include "cli/cluster/promote_dry_run.h"
#include "cli/cluster/promote_losses.h"
#include "cli/cluster/survey.h"
#include "cli/core/command.h"
#include "cli/util/progress.h"
#include "node/net/tls_signature.h"
#include "proto/lineage.h"
#include "storage/encryption/aead.h"
#include "storage/state/cluster/cluster_command.h"

/* The timeout of one call. It can be short, because a standby continues its step after the call has
 * timed out, and the next survey shows the result. */
#define STEP_TIMEOUT_MS 2500
/* A wait that takes this long is reported. */
#define REPORT_MS    3000
#define PAUSE_MS     50
#define WAIT_SECONDS 60
/* With a second certificate, the run waits for five reads of the backups, each for up to 30 s: four
 * by the source, and one by the other standbys, which accept the decision after it. */
#define APPROVED_WAIT_SECONDS 180
/* Instead of an exit code: the command has not finished. */
#define CONTINUE (-1)

struct promote {
    struct command_context *ctx;
    struct survey survey;
    struct sr_failover_run run;
    struct sr_tls_bundle *certificate;
    struct sr_tls_bundle *second_certificate; /* NULL: none */
    char actor[SR_ACTOR_BYTES_MAX + 1];
    struct sr_arena arena;    /* of the current step */
    struct losses losses;     /* that the operator has accepted */
    uint64_t consent_cluster; /* for a promotion of this cluster; 0: there is no consent yet */
    uint64_t consent_index;   /* the end of its source's log at that time */
    uint64_t consent_term;    /* of that entry */
    uint64_t limit_ms;        /* when the run times out, since the start */
    const char *reason;       /* of the last step */
    uint64_t report_ms;       /* when to report that, since the start */
};

/* ---- Certificates ---- */

/* Signs @statement for the plan. An approval shows that a second person agrees to override a check,
 * so it uses the second certificate. Returns NULL if the operator has given none. */
static Strongroom__Signature *sign(void *arg, const struct sr_statement *statement,
                                   struct sr_arena *arena)
{
    const struct promote *promote = arg;
    const struct sr_tls_bundle *bundle = statement->kind == SR_STATEMENT_APPROVAL
                                             ? promote->second_certificate
                                             : promote->certificate;
    return bundle == NULL
               ? NULL
               : sr_tls_sign(bundle,
                             (struct sr_bytes){statement->digest, sizeof(statement->digest)},
                             arena);
}

/* Loads the certificates for signing. TLS alone is not enough, because old members must be able to
 * verify the decision long after this command has exited. */
static int load_certificates(struct promote *promote, struct sr_err *err)
{
    struct command_context *ctx = promote->ctx;
    struct sr_tls_files files = {.certificate = ctx->remote.settings[SETTING_CERTIFICATE],
                                 .private_key = ctx->remote.settings[SETTING_KEY],
                                 .ca = ctx->remote.settings[SETTING_CA],
                                 .key_may_be_exposed = true};
    if (files.certificate == NULL || files.private_key == NULL || files.ca == NULL) {
        return sr_err_set(err, SR_INVALID, "a promotion needs --cacert, --cert, and --key");
    }
    SR_TRY(sr_tls_bundle_load(&files, &promote->certificate, err));
    /* A trial signature yields the operator's name, and the size of the certificate chain. The
     * members store that chain with the promotion, and would reject one that is too large as a
     * malformed request, which does not show the remedy. */
    const Strongroom__Signature *sample =
        sr_tls_sign(promote->certificate, sr_bytes_of(""), &promote->arena);
    if (strongroom__signature__get_packed_size(sample) > SR_PROMOTION_SIGNATURE_BYTES_MAX) {
        return sr_err_set(err, SR_LIMIT, "%s is too large: omit the CAs that the nodes have",
                          files.certificate);
    }
    (void)snprintf(promote->actor, sizeof(promote->actor), "%s", sample->name);
    files.certificate = option_text(ctx, "--second-cert", NULL);
    files.private_key = option_text(ctx, "--second-key", files.certificate);
    return files.certificate == NULL
               ? SR_OK
               : sr_tls_bundle_load(&files, &promote->second_certificate, err);
}

/* ---- Steps ---- */

/* Sends the request of @step to each of its members, and returns an exit code. Only a denial ends
 * the run, because the same certificates would be denied again. After any other failure, the next
 * survey shows whether the call has taken effect. The error is kept for the message of a
 * timeout. */
static int call_members(struct promote *promote, const struct sr_failover_step *step)
{
    static const enum sr_method_id methods[] = {[SR_FAILOVER_DETACH] = SR_METHOD_FAILOVER_DETACH,
                                                [SR_FAILOVER_DECIDE] = SR_METHOD_FAILOVER_DECIDE,
                                                [SR_FAILOVER_PROMOTE] = SR_METHOD_FAILOVER_PROMOTE,
                                                [SR_FAILOVER_ATTACH] = SR_METHOD_FAILOVER_ATTACH};
    for (size_t i = 0; i < step->members.count; i++) {
        struct survey_peer *peer =
            survey_peer(&promote->survey, step->members.of[i]->header->member_id);
        peer->remote.timeout_ms = STEP_TIMEOUT_MS;
        peer->was_sent_attach |= step->method == SR_FAILOVER_ATTACH;
        if (survey_call(&peer->remote, methods[step->method], &step->request.base, &peer->err) !=
            NULL) {
            continue;
        }
        if (peer->remote.code == STRONGROOM_DENIED) {
            return output_failure(promote->ctx->command, EXIT_FAILED,
                                  "see --second-cert, and docs/operations/failover.md", "%s",
                                  peer->err.text);
        }
        promote->ctx->err = peer->err;
    }
    return EXIT_DONE;
}

/* Whether @step only repeats the Detach of an earlier run, because at least half of the standbys
 * have stored a proposal with the same source. That call can wait for the consent, which Decide
 * still needs. If this source cannot detach, as with a full disk, the plan soon replaces it by one
 * with other losses. The run would otherwise need two digests, and --accept takes one. */
static bool repeats_detach(const struct sr_failover_step *step)
{
    const sr_failover_request *request = &step->request;
    size_t count = 0;
    for (size_t i = 0; step->method == SR_FAILOVER_DETACH && i < request->n_statuses; i++) {
        const Strongroom__Promotion *proposal = request->statuses[i]->proposal;
        count += proposal != NULL && proposal->voters[0] == request->decision->voters[0];
    }
    return count > 0 && 2 * count >= request->n_statuses;
}

/* Returns the source whose losses need consent before @step, or NULL if the step needs none. A
 * cancellation, which has no decision, loses nothing. A source that does not respond cannot be
 * queried, and its cluster cannot serve without it. A rehearsal is an exercise that stops no other
 * cluster, so it only reports its losses.
 *
 * Consent holds for one cluster. With --new-source, a run can also promote the cluster that it has
 * just created, from another source with other losses. And if the source fails before the decision,
 * the one that replaces it may have a shorter log, and so lose more. */
static struct survey_peer *source_to_query(struct promote *promote,
                                           const struct sr_failover_step *step)
{
    if (step->action != SR_FAILOVER_CALL || step->request.decision == NULL ||
        promote->run.is_rehearsal || repeats_detach(step)) {
        return NULL;
    }
    struct survey_peer *source = survey_peer(&promote->survey, step->request.decision->voters[0]);
    if (source == NULL || source->status == NULL) {
        return NULL;
    }
    bool has_consent = promote->consent_cluster == step->request.cluster_id &&
                       source->status->last_index >= promote->consent_index &&
                       source->status->last_term >= promote->consent_term;
    return has_consent ? NULL : source;
}

/* Gets the losses from @source, and the operator's consent to them. Replaces @step by a wait if it
 * may not run yet. Returns an exit code. */
static int get_consent(struct promote *promote, struct survey_peer *source,
                       struct sr_failover_step *step)
{
    struct command_context *ctx = promote->ctx;
    const Strongroom__V1__FailoverReadResponse *response =
        promote_read_backups(source, promote->run.random);
    if (response == NULL) {
        ctx->err = source->err;
        *step = (struct sr_failover_step){.action = SR_FAILOVER_WAIT,
                                          .reason = "the source is reading the backup targets"};
        return EXIT_DONE;
    }
    struct promote_comparison comparison =
        promote_compare(&promote->survey.result, &promote->run, source->status, response);
    /* An interrupted run has already promoted this source. It is now compared with its own
     * followers, whose writes are not lost. */
    if (source->status->header->cluster_id != step->request.cluster_id) {
        comparison.has_later_writes = false;
    }
    uint64_t prompted_ms = sr_clock_monotonic_ms();
    if (promote_get_consent(&promote->losses, &comparison, option_text(ctx, "--accept", NULL),
                            &ctx->err) != SR_OK) {
        return output_failure(ctx->command, EXIT_FAILED, "see docs/operations/failover.md", "%s",
                              ctx->err.text);
    }
    promote->consent_cluster = step->request.cluster_id;
    promote->consent_index = source->status->last_index;
    promote->consent_term = source->status->last_term;
    /* The time that the operator has spent at the prompt does not count toward the timeout. */
    promote->limit_ms += sr_clock_monotonic_ms() - prompted_ms;
    /* The standbys accept only recent statuses, and those in the request may have become too old
     * during the prompt. So the step is planned again after another survey. */
    if (promote->losses.count > 0) {
        *step = (struct sr_failover_step){.action = SR_FAILOVER_WAIT, .reason = step->reason};
    }
    return EXIT_DONE;
}

static void report(const struct promote *promote, const sr_failover_status *leader)
{
    const Strongroom__PromotionMerge *merge = leader->membership->merge;
    uint64_t merged = merge != NULL ? merge->rows : 0;
    const Strongroom__Promotion *promotion = sr_lineage_last(leader->membership->lineage);
    const Strongroom__MemberInfo *source =
        sr_cluster_member(leader->membership, promotion->voters[0]);
    const char *name = source != NULL ? source->name : "a member that was removed since";
    char last[SR_RFC3339_CHARS];
    char promoted[SR_RFC3339_CHARS];
    (void)sr_rfc3339_text(promotion->revision_time_ms, last);
    (void)sr_rfc3339_text(promotion->time_ms, promoted);
    survey_warn_of_missing(
        &promote->survey,
        ". When it returns, it joins the new cluster, or stops if it has later writes");
    output_result(
        json_pack("{ss so so ss ss sI ss sI sI sI}", "region", promotion->region, "cluster",
                  sr_json_id(promotion->cluster_id), "from_cluster",
                  sr_json_id(promotion->from_cluster_id), "source", name, "promoted", promoted,
                  "last_revision", (json_int_t)promotion->revision, "last_revision_time", last,
                  "revision", (json_int_t)leader->header->revision, "voters",
                  (json_int_t)leader->voters_ready, "merged", (json_int_t)merged),
        "region %s serves as cluster %016" PRIx64 ", promoted from %s at %s\n"
        "voters         %" PRIu32 "\n"
        "last revision  %" PRId64 ", written at %s; later writes of cluster %016" PRIx64
        " are lost\n"
        "revision now   %" PRId64 "\n"
        "merged         %" PRIu64 " later changes of access from the backups\n"
        "Next: %s.\n",
        promotion->region, promotion->cluster_id, name, promoted, leader->voters_ready,
        promotion->revision, last, promotion->from_cluster_id, leader->header->revision, merged,
        leader->membership->rehearsal != NULL
            ? "this is a rehearsal, so run `strongroom takeover "
              "rehearsal-report` for its RTO and RPO"
            : "move the clients, and when the old region "
              "returns, run `strongroom takeover export-lost` there");
}

/* Prints the result, and returns an exit code. The source has read the targets again when it
 * started the new cluster, and may then have lost more than the operator accepted. That fails the
 * command, although the cluster serves. A run that has obtained no consent itself only warns,
 * because it does not know what an earlier run has accepted. */
static int finish(const struct promote *promote, const sr_failover_status *leader)
{
    report(promote, leader);
    if (!promote_warn_of_further_losses(leader->membership->merge, &promote->losses) ||
        promote->consent_cluster == 0) {
        return EXIT_DONE;
    }
    return output_failure(promote->ctx->command, EXIT_FAILED, "see docs/operations/failover.md",
                          "the new cluster serves, but lacks changes of access: see the warnings");
}

/* Returns the length of @reason without its remedy. A run that waits may still succeed, as when its
 * source takes long to read the backups. An operator who followed the remedy then would override a
 * check, or abandon a source that has the latest writes. So only a failure prints it. */
static int without_remedy(const char *reason)
{
    return (int)strcspn(reason, ":");
}

/* Warns once of a @reason that has lasted for REPORT_MS. Reasons are static strings, so their
 * addresses can be compared. */
static void report_wait(struct promote *promote, const char *reason)
{
    if (reason != promote->reason) {
        promote->reason = reason;
        promote->report_ms = promote->survey.result.now_ms + REPORT_MS;
    } else if (reason != NULL && promote->survey.result.now_ms >= promote->report_ms) {
        promote->report_ms = UINT64_MAX;
        output_warning("waiting: %.*s", without_remedy(reason), reason);
    }
}

/* The last survey shows which standbys have attached, because their calls may have timed out. */
static void report_cancel(const struct promote *promote)
{
    size_t attached = 0;
    for (size_t i = 0; i < promote->survey.count; i++) {
        const struct survey_peer *peer = &promote->survey.peers[i];
        attached += peer->was_sent_attach && peer->status != NULL && !peer->status->detached;
    }
    survey_warn_of_missing(&promote->survey, ". Run the command again when it returns");
    output_result(json_pack("{sI}", "attached", (json_int_t)attached),
                  "canceled: %zu detached standbys follow the leader again\n", attached);
}

/* Plans the next step, and gets the consent that it needs. Returns an exit code. */
static int next_step(struct promote *promote, struct sr_failover_step *ret)
{
    struct sr_failover_progress before = promote->run.progress;
    sr_arena_reset(&promote->arena);
    *ret = sr_failover_plan(&promote->run, &promote->survey.result, &promote->arena);
    struct survey_peer *source = source_to_query(promote, ret);
    int code = source != NULL ? get_consent(promote, source, ret) : EXIT_DONE;
    if (source != NULL && ret->action == SR_FAILOVER_WAIT) {
        /* The plan assumes that its call is made now, and has started the deadline for it. The call
         * is postponed, so that is undone. Otherwise the plan would exclude a member for missing a
         * call that was never sent. */
        promote->run.progress.deadline_ms = before.deadline_ms;
        promote->run.progress.promoted_id = before.promoted_id;
        promote->run.progress.has_restarted = before.has_restarted;
    }
    return code;
}

/* Returns an exit code, or CONTINUE. */
static int run_step(struct promote *promote, const struct sr_failover_step *step)
{
    struct command_context *ctx = promote->ctx;
    if (step->action == SR_FAILOVER_DONE && promote->run.cancels) {
        report_cancel(promote);
        return EXIT_DONE;
    }
    if (step->action == SR_FAILOVER_DONE) {
        return finish(promote, step->members.of[0]);
    }
    if (step->action == SR_FAILOVER_REJECT) {
        survey_warn_of_missing(&promote->survey, "");
        return output_failure(ctx->command, EXIT_FAILED, "see docs/operations/failover.md",
                              "%s%s%s", step->reason, step->referent != NULL ? ". It is " : "",
                              step->referent != NULL ? step->referent : "");
    }
    if (promote->survey.result.now_ms >= promote->limit_ms) {
        survey_warn_of_missing(&promote->survey, "");
        return output_failure(
            ctx->command, EXIT_FAILED, "see the logs of the standbys, and run the command again",
            "timed out: %s%s%s", step->reason, ctx->err.text[0] != 0 ? "; " : "", ctx->err.text);
    }
    report_wait(promote, step->reason);
    const char *activity = step->reason != NULL ? step->reason : "calling the members";
    progress_show("%.*s", without_remedy(activity), activity);
    int code = call_members(promote, step);
    /* The pause varies, so that two operators do not keep starting the same round. */
    (void)sr_clock_sleep((unsigned)(PAUSE_MS + sr_clock_monotonic_ns() % PAUSE_MS), NULL);
    return code == EXIT_DONE ? CONTINUE : code;
}

static int run_steps(struct promote *promote)
{
    struct command_context *ctx = promote->ctx;
    /* The plan can wait without a limit, as for a source that does not respond, so the run needs
     * one. */
    unsigned seconds = promote->second_certificate != NULL ? APPROVED_WAIT_SECONDS : WAIT_SECONDS;
    promote->limit_ms = (uint64_t)(ctx->wait_seconds > 0 ? ctx->wait_seconds : seconds) * 1000;
    int code = CONTINUE;
    while (code == CONTINUE) {
        struct sr_failover_step step;
        survey_run(&promote->survey);
        if (option_is_set(ctx, "--dry-run")) {
            return promote_dry_run(&promote->survey, &promote->run, promote->limit_ms);
        }
        code = next_step(promote, &step);
        code = code == EXIT_DONE ? run_step(promote, &step) : code;
    }
    return code;
}

/* ---- The command ---- */

static int promote_region(struct command_context *ctx, const sr_failover_status *first,
                          const char *region)
{
    static struct promote promote;
    promote.ctx = ctx;
    promote.run =
        (struct sr_failover_run){.region = region,
                                 .actor = promote.actor,
                                 .force = option_is_set(ctx, "--force"),
                                 .allows_minority = option_is_set(ctx, "--i-know-they-are-gone"),
                                 .replaces_source = option_is_set(ctx, "--new-source"),
                                 .is_rehearsal = option_is_set(ctx, "--rehearsal"),
                                 .is_region_implied = option_text(ctx, "--region", NULL) == NULL,
                                 .cancels = option_is_set(ctx, "--cancel"),
                                 .sign = sign,
                                 .arg = &promote};
    sr_random_bytes(&promote.run.random, sizeof(promote.run.random));
    /* The plan aborts on a failed allocation, so its arena has no effective limit. */
    sr_arena_init(&promote.arena, SIZE_MAX / 2);
    survey_open(&promote.survey, &ctx->remote, first, region);
    int code = load_certificates(&promote, &ctx->err) != SR_OK
                   ? output_failure(ctx->command, EXIT_FAILED, "see docs/operations/failover.md",
                                    "%s", ctx->err.text)
                   : run_steps(&promote);
    survey_close(&promote.survey);
    losses_close(&promote.losses);
    sr_arena_close(&promote.arena);
    sr_tls_bundle_free(promote.certificate);
    sr_tls_bundle_free(promote.second_certificate);
    return code;
}

/* Gets a status from any endpoint, which reveals the members. Short calls get past a lost endpoint
 * quickly. They repeat for the whole timeout, because another run of the command may be restarting
 * all standbys. */
static const sr_failover_status *first_status(struct sr_remote *remote, struct sr_err *err)
{
    unsigned timeout_ms = remote->timeout_ms;
    uint64_t deadline_ms = sr_clock_monotonic_ms() + timeout_ms;
    remote->timeout_ms = remote->has_default_timeout ? SURVEY_TIMEOUT_MS : timeout_ms;
    const sr_failover_status *status = survey_status(remote, err);
    while (status == NULL && remote->code != STRONGROOM_DENIED &&
           sr_clock_monotonic_ms() < deadline_ms) {
        (void)sr_clock_sleep(PAUSE_MS, NULL);
        status = survey_status(remote, err);
    }
    remote->timeout_ms = timeout_ms;
    return status;
}

static int run_promote(struct command_context *ctx)
{
    /* Standbys that reach a leader are real ones and not copies. Forcing the rehearsal would take
     * them away from their cluster. */
    if (option_is_set(ctx, "--rehearsal") && option_is_set(ctx, "--force")) {
        return command_usage(ctx,
                             "a rehearsal cannot be forced: run it on copies that reach no leader");
    }
    /* A login needs a quorum, so the certificate alone authorizes a promotion. */
    ctx->remote.skip_login = true;
    struct sr_remote *remote = command_remote(ctx);
    const sr_failover_status *first = first_status(remote, &ctx->err);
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
    return promote_region(ctx, first, option_text(ctx, "--region", member->region));
}

const struct command promote_commands[] = {
    COMMAND(
        "takeover promote", "", run_promote,
        "fail over: make the standbys of a region a new cluster",
        "Turns the standbys of a region into a new cluster, in place, after the primary region is "
        "lost. It continues from the most advanced standby, and prints the last revision that it "
        "has. It also takes any later users, holds, and erasures from the backups. If a member or "
        "the backups have later writes, it requires your consent to lose them. Members of the "
        "old cluster stop for good when they learn of the new one. If the "
        "command is interrupted, run it again.\n"
        "Needs no quorum. The client certificate must be in cluster.failover_operators.",
        OPTIONS(
            OPTION("--region NAME", "the region to promote (default: that of the endpoint)"),
            OPTION("--rehearsal", "on copies of the standbys: create a cluster that fences no "
                                  "other, never writes to a target, and measures its RTO and RPO"),
            OPTION("--dry-run", "print the source and what would be lost, and change nothing"),
            ACCEPT_OPTION,
            OPTION("--force", "promote although the primary region still has a quorum; its "
                              "latest writes are lost; needs --second-cert"),
            OPTION("--i-know-they-are-gone", "continue without a majority of the standbys, because "
                                             "the others can never run again; needs --second-cert"),
            OPTION("--second-cert FILE",
                   "the certificate of another failover operator, or of an administrator"),
            OPTION("--second-key FILE", "its private key"),
            OPTION("--new-source", "continue from another standby, because the decided cluster has "
                                   "lost its source or its quorum before it started"),
            OPTION("--cancel", "make the standbys of an unfinished promotion follow the old "
                               "leader again"),
            WAIT_TIMEOUT_OPTION(
                "stop waiting after this time (default: 60s, or 180s with --second-cert)")),
        REMOTE_OPTIONS),
    {0}};
