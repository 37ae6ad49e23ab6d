/* SPDX-License-Identifier: Apache-2.0
 *
 * Shows what a promotion would lose, without changing any member.
 *
 * The promoted cluster would continue the log of one standby, the source. This file shows how it
 * compares with the other members and the backups (promote_losses.h). It
 * also lets the source read the backup targets for later changes of access, which a promotion would
 * merge. Finally, it runs the planner of the real command, so that both report the same obstacles.
 *
 * The number of lost revisions is an estimate. Unreachable members may have more, and so may the
 * entries that a member has not applied. Those that the source has not applied may have some of
 * them.
 */
#include "cli/cluster/promote_dry_run.h"

#include <inttypes.h>

#include "base/clock.h"
#include "base/rfc3339.h"
#include "cli/cluster/promote_losses.h"

/* Longer than any wait of the plan for a leader. See find_obstacle. */
#define SETTLED_MS 3600000
#define PAUSE_MS   50

/* Returns the number of entries in the log of @source after its revision. A promotion keeps them.
 */
static uint64_t unapplied_entries(const sr_failover_status *source)
{
    return source->last_index - source->applied_index;
}

/* Returns why the command would not promote if the members stayed as they are, or NULL. The result
 * can point to @text. */
static const char *find_obstacle(struct sr_failover_survey survey, struct sr_failover_run *run,
                                 char text[SR_ERR_TEXT_MAX])
{
    struct sr_arena arena;
    sr_arena_init(&arena, SIZE_MAX / 2);
    /* The plan first waits for an obstacle to disappear, and only later rejects the promotion or
     * proceeds. The first call starts its timers. The second sees the same survey as if they had
     * all expired, which gives the final result without a wait. */
    (void)sr_failover_plan(run, &survey, &arena);
    survey.now_ms += SETTLED_MS;
    struct sr_failover_step step = sr_failover_plan(run, &survey, &arena);
    sr_arena_close(&arena);
    if (step.referent != NULL) {
        (void)snprintf(text, SR_ERR_TEXT_MAX, "%s. It is %s", step.reason, step.referent);
        return text;
    }
    if (step.action != SR_FAILOVER_CALL) {
        return step.action == SR_FAILOVER_DONE ? "there is nothing left to do" : step.reason;
    }
    return NULL;
}

static void print_text(const struct promote_comparison *loss, const char *name, const char *time,
                       const char *obstacle)
{
    int64_t revision = loss->source->revision;
    printf("source         %s\nlast revision  %" PRId64 ", written at %s\n", name, revision, time);
    if (unapplied_entries(loss->source) > 0) {
        printf("               its log has %" PRIu64
               " more entries, which are kept, and may reduce the loss\n",
               unapplied_entries(loss->source));
    }
    printf("members        revision %" PRId64 " (%+" PRId64 ")\n", loss->member_revision,
           loss->member_revision - revision);
    if (loss->member_index != 0) {
        printf("               a member's log reaches entry %" PRIu64
               ", and may have more writes than that\n",
               loss->member_index);
    }
    if (loss->backup_revision > 0) {
        printf("backups        revision %" PRId64 " (%+" PRId64 ")\n", loss->backup_revision,
               loss->backup_revision - revision);
    } else {
        printf("backups        unknown: no standby has read a target\n");
    }
    printf("lost           %" PRId64
           " known revisions, and any that %sonly unreachable members have\n",
           loss->lost_revisions, loss->member_index != 0 ? "are in that log, or that " : "");
    printf("merged         %" PRIu64 " later changes of access from the backups\n",
           loss->backups->rows);
    /* Adding a loss prints it, in the same form as in a real run. */
    struct losses printed = {0};
    promote_list_losses(&printed, loss);
    losses_close(&printed);
    printf("Nothing was changed. A promotion would %s%s.\n",
           obstacle != NULL ? "not proceed: " : "proceed", obstacle != NULL ? obstacle : "");
}

/* Waits until @source has read the backup targets. That can take longer than one call. The node
 * continues after a call has timed out, and keeps the result for @run_id, so a repeated call does
 * not start over. Returns NULL with source->err set after @timeout_ms. */
static const Strongroom__V1__FailoverReadResponse *
read_backups(struct survey_peer *source, uint64_t run_id, uint64_t timeout_ms)
{
    uint64_t deadline_ms = sr_clock_monotonic_ms() + timeout_ms;
    const Strongroom__V1__FailoverReadResponse *response = promote_read_backups(source, run_id);
    while (response == NULL && sr_clock_monotonic_ms() < deadline_ms) {
        (void)sr_clock_sleep(PAUSE_MS, NULL);
        response = promote_read_backups(source, run_id);
    }
    return response;
}

static void append_loss(json_t *list, const char *text, const char *detail)
{
    json_t *loss = json_object();
    sr_json_set_text(loss, "text", text);
    sr_json_set_text(loss, "detail", detail);
    json_array_append_new(list, loss);
}

static json_t *losses_json(const struct promote_comparison *loss)
{
    json_t *list = json_array();
    for (size_t i = 0; i < loss->backups->n_losses; i++) {
        append_loss(list, loss->backups->losses[i]->text, loss->backups->losses[i]->detail);
    }
    if (loss->has_later_writes) {
        append_loss(list, loss->later_writes.text, loss->later_writes.detail);
    }
    return list;
}

int promote_dry_run(struct survey *survey, struct sr_failover_run *run, uint64_t timeout_ms)
{
    const sr_failover_status *source = sr_failover_source(run, &survey->result);
    char text[SR_ERR_TEXT_MAX];
    const char *obstacle = find_obstacle(survey->result, run, text);
    survey_warn_of_missing(survey, "");
    /* Without a source, there is no loss to show, so the dry run fails. Any other obstacle is a
     * part of its result, and the exit code is 0. */
    if (source == NULL) {
        return output_failure(survey->remote->command, EXIT_FAILED,
                              "see docs/operations/failover.md", "%s",
                              obstacle != NULL ? obstacle : "the decided source does not respond");
    }
    struct survey_peer *peer = survey_peer(survey, source->header->member_id);
    const char *name = peer->name;
    const Strongroom__V1__FailoverReadResponse *backups =
        read_backups(peer, run->random, timeout_ms);
    if (backups == NULL) {
        return output_failure(survey->remote->command, EXIT_FAILED, "see the log of that standby",
                              "%s has not read the backup targets: %s", name, peer->err.text);
    }
    struct promote_comparison loss = promote_compare(&survey->result, run, source, backups);
    if (obstacle == NULL && loss.backups->revokes_caller) {
        obstacle = PROMOTE_REVOKED_TEXT;
    }
    /* A rehearsal is an exercise that stops no other cluster, so it needs no consent. */
    if (obstacle == NULL && (backups->n_losses > 0 || loss.has_later_writes) &&
        !run->is_rehearsal) {
        obstacle = "its losses need your consent";
    }
    char time[SR_RFC3339_CHARS];
    (void)sr_rfc3339_text(source->revision_time_ms, time);
    if (!output_is_json()) {
        print_text(&loss, name, time, obstacle);
        return EXIT_DONE;
    }
    output_object(json_pack(
        "{ss ss sI ss sI sI so sI sI so ss?}", "region", run->region, "source", name,
        "last_revision", (json_int_t)source->revision, "last_revision_time", time,
        "unapplied_entries", (json_int_t)unapplied_entries(source), "member_revision",
        (json_int_t)loss.member_revision, "backup_revision",
        loss.backup_revision > 0 ? json_integer(loss.backup_revision) : json_null(),
        "lost_revisions", (json_int_t)loss.lost_revisions, "merged", (json_int_t)loss.backups->rows,
        "losses", losses_json(&loss), "obstacle", obstacle));
    return EXIT_DONE;
}
