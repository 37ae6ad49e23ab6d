/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom status`. Each node knows its own findings, so the command calls one
 * endpoint, then all other members at once, and merges their responses (decision 0155).
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/thread.h"
#include "cli/cluster/busiest.h"
#include "cli/core/command.h"
#include "cli/rpc/members.h"
#include "cli/util/progress.h"
#include "proto/limits.h"
#include "proto/status_json.h"

#define MEMBER_TIMEOUT_MS 3000 /* a member that hangs must not delay the result for long */
#define PAUSE_MS          500

/* The call to one member. */
struct visit {
    const Member *member;
    const Members *response; /* NULL: see err */
    struct sr_err err;
    struct sr_remote remote;
    pthread_t thread;
    bool has_thread;
    bool with_busiest;
};

struct status {
    const Members *first; /* the response of the endpoint; NULL: there was none */
    struct visit visits[SR_MEMBERS_MAX];
    size_t count;
    json_t *findings; /* the most severe first */
    bool is_healthy;
    bool with_busiest;
    struct busiest busiest;
};

/* ---- Calls ---- */

static uint64_t responder(const Members *response)
{
    return response->header == NULL ? 0 : response->header->member_id;
}

static void *run_visit(void *arg)
{
    struct visit *visit = arg;
    visit->response = members_fetch_findings(&visit->remote, visit->with_busiest, &visit->err);
    if (visit->response != NULL && responder(visit->response) != visit->member->id) {
        sr_err_set(&visit->err, SR_REJECTED, "%s: a different node responded",
                   visit->remote.last_endpoint);
        visit->response = NULL;
    }
    return NULL;
}

static void visit_members(struct status *status, const struct sr_remote *remote)
{
    for (size_t i = 0; i < status->first->n_members && i < SR_MEMBERS_MAX; i++) {
        const Member *member = status->first->members[i];
        struct visit *visit = &status->visits[status->count++];
        *visit = (struct visit){.member = member, .with_busiest = status->with_busiest};
        if (member->id == responder(status->first)) {
            visit->response = status->first;
        } else if (member->started && member->n_client_urls > 0) {
            sr_remote_open_like(&visit->remote, remote);
            sr_remote_redirect(&visit->remote, member->client_urls, member->n_client_urls);
            visit->remote.timeout_ms =
                remote->has_default_timeout ? MEMBER_TIMEOUT_MS : remote->timeout_ms;
            sr_check(sr_thread_start(&visit->thread, "sr-status", run_visit, visit) == 0);
            visit->has_thread = true;
        }
    }
    for (size_t i = 0; i < status->count; i++) {
        if (status->visits[i].has_thread) {
            pthread_join(status->visits[i].thread, NULL);
        }
    }
}

/* ---- Findings ---- */

static const char *field(const json_t *finding, const char *name)
{
    return json_string_value(json_object_get(finding, name));
}

static bool has_finding(const struct status *status, const char *name, const char *subject)
{
    for (size_t i = 0; i < json_array_size(status->findings); i++) {
        const json_t *finding = json_array_get(status->findings, i);
        if (strcmp(field(finding, "name"), name) == 0 &&
            strcmp(field(finding, "subject"), subject) == 0) {
            return true;
        }
    }
    return false;
}

/* An unknown severity counts as a warning. */
static int rank(const char *severity)
{
    return strcmp(severity, "critical") == 0 ? 0 : strcmp(severity, "notice") == 0 ? 2 : 1;
}

/* Makes all fields of @finding safe to print. Returns @finding. */
static json_t *escape(json_t *finding)
{
    for (void *at = json_object_iter(finding); at != NULL;
         at = json_object_iter_next(finding, at)) {
        SR_AUTO(sr_buf_close) struct sr_buf safe = {0};
        text_escape(strongroom_text(json_string_value(json_object_iter_value(at))), false, &safe);
        sr_buf_append_u8(&safe, 0);
        json_object_iter_set_new(finding, at, sr_json_string((const char *)safe.data));
    }
    return finding;
}

static void add_finding(struct status *status, const Strongroom__V1__Finding *finding)
{
    if (has_finding(status, finding->name, finding->subject)) {
        return;
    }
    int own = rank(finding->severity);
    size_t at = json_array_size(status->findings);
    while (at > 0 && rank(field(json_array_get(status->findings, at - 1), "severity")) > own) {
        at--;
    }
    json_array_insert_new(status->findings, at, escape(sr_finding_json(finding)));
    status->is_healthy &= own == rank("notice");
}

static void add_findings(struct status *status, const Members *response)
{
    for (size_t i = 0; response != NULL && i < response->n_findings; i++) {
        add_finding(status, response->findings[i]);
    }
}

/* The operator's machine may have no route to a member that serves its clients well. */
static void note_if_silent(struct status *status, const struct visit *visit)
{
    const char *name = member_name(visit->member);
    bool is_down = has_finding(status, "member_down", name) ||
                   has_finding(status, "member_waiting", name) ||
                   has_finding(status, "member_rejected", name);
    if (visit->has_thread && visit->response == NULL && !is_down) {
        char text[SR_ERR_TEXT_MAX + 128];
        snprintf(text, sizeof(text), "the findings of %.63s are missing: %s", name,
                 visit->err.text);
        Strongroom__V1__Finding finding = STRONGROOM__V1__FINDING__INIT;
        finding.name = sr_unconst("member_not_checked");
        finding.subject = sr_unconst(name);
        finding.severity = sr_unconst("notice");
        finding.text = text;
        finding.remedy =
            sr_unconst("check that this machine can reach its client URL, or open its status page");
        add_finding(status, &finding);
    }
}

/* Returns the response with the best view of the members: the first that has a leader. */
static const Members *best_response(const struct status *status)
{
    const Members *best = status->first;
    for (size_t i = 0; i < status->count && !(best->leader != 0 && best->has_progress); i++) {
        const Members *other = status->visits[i].response;
        best = other != NULL && other->leader != 0 && other->has_progress ? other : best;
    }
    return best;
}

static void status_open(struct status *status, struct command_context *ctx)
{
    *status = (struct status){.with_busiest = option_is_set(ctx, "--busiest")};
    status->first = members_fetch_findings(&ctx->remote, status->with_busiest, &ctx->err);
    if (status->first == NULL) {
        return;
    }
    visit_members(status, &ctx->remote);
    status->findings = json_array();
    status->is_healthy = true;
    add_findings(status, best_response(status));
    add_findings(status, status->first);
    for (size_t i = 0; i < status->count; i++) {
        add_findings(status, status->visits[i].response);
    }
    for (size_t i = 0; i < status->count; i++) {
        note_if_silent(status, &status->visits[i]);
        if (status->visits[i].response != NULL) {
            busiest_add(&status->busiest, status->visits[i].response);
        }
    }
}

static void status_close(struct status *status)
{
    for (size_t i = 0; i < status->count; i++) {
        if (status->visits[i].has_thread) {
            sr_remote_close(&status->visits[i].remote);
        }
    }
    json_decref(status->findings);
}

/* ---- Output ---- */

static int64_t revision_of(const Members *response)
{
    return response->header == NULL ? 0 : response->header->revision;
}

/* Without a leader, the state of a member is what it reports itself. */
static const char *own_state(const void *arg, const Member *member, char out[OUTPUT_CELL_BYTES])
{
    const struct status *status = arg;
    for (size_t i = 0; i < status->count; i++) {
        const struct visit *visit = &status->visits[i];
        if (visit->member->id == member->id && visit->response != NULL) {
            snprintf(out, OUTPUT_CELL_BYTES, "up, revision %" PRId64, revision_of(visit->response));
            return out;
        }
    }
    return member->started ? "no response" : "not joined";
}

static void print_text(const struct status *status)
{
    const Members *members = best_response(status);
    progress_clear();
    members_print_summary(members);
    printf("revision          %" PRId64 "\nhealth            %s\n\n", revision_of(members),
           status->is_healthy ? "healthy" : "needs attention");
    members_print_table(members, own_state, status);
    if (status->with_busiest) {
        putchar('\n');
        busiest_print(&status->busiest);
    }
    for (size_t i = 0; i < json_array_size(status->findings); i++) {
        const json_t *finding = json_array_get(status->findings, i);
        const char *severity = field(finding, "severity");
        fputs(i == 0 ? "\n" : "", stdout);
        output_color(stdout, rank(severity) == rank("notice") ? OUTPUT_BOLD : OUTPUT_RED);
        printf("%-9s", severity);
        output_color(stdout, OUTPUT_PLAIN);
        printf(" %s\n%-9s %s\n", field(finding, "text"), "  remedy", field(finding, "remedy"));
    }
}

static void print_json(const struct status *status)
{
    json_t *json = sr_member_status_json(best_response(status), SR_AUDIENCE_CLIENT);
    sr_json_set_bool(json, "healthy", status->is_healthy);
    json_t *responses = sr_json_set_array(json, "responses");
    for (size_t i = 0; i < status->count; i++) {
        const struct visit *visit = &status->visits[i];
        if (visit->response != NULL) {
            json_t *response = json_object();
            sr_json_set_text(response, "name", visit->member->name);
            sr_json_set_id(response, "leader", visit->response->leader);
            sr_json_set_integer(response, "revision", revision_of(visit->response));
            json_array_append_new(responses, response);
        }
    }
    json_object_set(json, "findings", status->findings);
    if (status->with_busiest) {
        json_object_set_new(json, "busiest", busiest_json(&status->busiest));
    }
    progress_clear();
    output_object(json);
}

static int show_status(struct command_context *ctx)
{
    struct sr_remote *remote = command_remote(ctx);
    uint64_t deadline_ns = sr_clock_monotonic_ns() +
                           (uint64_t)option_number(ctx, "--wait-timeout", 0) * UINT64_C(1000000000);
    struct status status;
    progress_show("waiting for the members");
    status_open(&status, ctx);
    /* Retrying with a wrong password would lock the user out. */
    while (!status.is_healthy && sr_clock_monotonic_ns() < deadline_ns &&
           remote->code != STRONGROOM_UNAUTHENTICATED) {
        progress_show("%s", status.first == NULL
                                ? ctx->err.text
                                : field(json_array_get(status.findings, 0), "text"));
        status_close(&status);
        (void)sr_clock_sleep(PAUSE_MS, NULL);
        sr_arena_reset(&remote->arena);
        status_open(&status, ctx);
    }
    if (status.first == NULL) {
        return sr_remote_fail(remote, &ctx->err);
    }
    (output_is_json() ? print_json : print_text)(&status);
    status_close(&status);
    return status.is_healthy ? EXIT_DONE : EXIT_UNHEALTHY;
}

const struct command status_commands[] = {
    COMMAND(
        "status", "", show_status, "print the state of the cluster, and what is wrong with it",
        "Calls all members, and prints the leader, the revision, how many zones the cluster "
        "can lose, the state of each member, and each finding with its remedy. It needs no "
        "quorum. Exits with 0 if the cluster is healthy, with 8 if there is a finding other "
        "than a notice, and with 1 if no endpoint responds.",
        OPTIONS(WAIT_TIMEOUT_OPTION("first wait up to this long for the cluster to be healthy"),
                OPTION("--busiest", "also list the ten busiest identities; for administrators")),
        REMOTE_OPTIONS),
    {0}};
