/* SPDX-License-Identifier: Apache-2.0
 *
 * Gets the operator's consent to the losses of a promotion, and checks the result against it.
 *
 * One loss is that a member or the backups have later writes. It is found from what the survey and
 * the source have read anyway, so a lost region adds no wait. The dry run shows the same
 * comparison.
 *
 * The others are reasons why the new cluster may lack changes of access that the backups have. The
 * source, which is the standby whose log the new cluster continues, reads the backup targets twice:
 * once for the consent, and again when it starts the cluster. A target can fail in between, so the
 * losses of the second read are compared with the accepted ones. Only their texts are compared,
 * because the detail of a loss can change while its cause stays the same.
 */
#include "cli/cluster/promote_losses.h"

#include <inttypes.h>

/* libstrongroom would drop the connection to a node without a leader after five seconds. So the
 * call is kept short, and the caller repeats it while the node continues to read. */
#define READ_TIMEOUT_MS 2500

const Strongroom__V1__FailoverReadResponse *promote_read_backups(struct survey_peer *source,
                                                                 uint64_t run_id)
{
    Strongroom__V1__FailoverReadRequest request = STRONGROOM__V1__FAILOVER_READ_REQUEST__INIT;
    request.run_id = run_id;
    source->remote.timeout_ms = READ_TIMEOUT_MS;
    return (const Strongroom__V1__FailoverReadResponse *)sr_remote_call(
        &source->remote, SR_METHOD_FAILOVER_READ_BACKUPS, REMOTE_IDEMPOTENT, &request.base, NULL,
        &source->err);
}

static int64_t larger(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

/* Whether the log of @source has the committed entries up to @index of a copy whose last term is
 * @term. A standby learns of a commit after the voters, and forgets it in a crash. So it often has
 * entries that it has not applied, and a promotion keeps those. With an earlier last term, they
 * could be entries that a later leader has replaced. */
static bool has_entries(const sr_failover_status *source, uint64_t index, uint64_t term)
{
    return source->last_index >= index && source->last_term >= term;
}

static void describe_later_writes(struct promote_comparison *comparison, bool is_forced)
{
    int64_t revision = comparison->kept_revision + comparison->lost_revisions;
    const char *advice =
        comparison->member_revision == revision
            ? "a member has them. To keep them, let the standbys catch up, or else use `takeover "
              "recover` with its disk. If you accept, `takeover export-lost` there exports them"
            : "the backups have them. To keep them, use `takeover restore`, which takes longer. If "
              "you accept, they stay at the target as a remainder";
    char detail[SR_ERR_TEXT_MAX];
    const sr_failover_status *source = comparison->source;
    (void)snprintf(detail, sizeof(detail), "%" PRId64 " revisions after %" PRId64 "%s; %s",
                   comparison->lost_revisions, comparison->kept_revision,
                   source->last_index > source->applied_index
                       ? ", unless they are among the entries that the source has not applied yet"
                       : "",
                   advice);
    /* A forced promotion replaces a cluster that may still accept writes. With a revision in the
     * text, no digest would then be valid for the next run. */
    comparison->later_writes = is_forced ? *SR_LOSS(STANDBY_FALLING_BEHIND, detail)
                                         : *SR_LOSS(STANDBY_BEHIND, detail, revision);
}

struct promote_comparison promote_compare(const struct sr_failover_survey *survey,
                                          const struct sr_failover_run *run,
                                          const sr_failover_status *source,
                                          const Strongroom__V1__FailoverReadResponse *backups)
{
    struct promote_comparison result = {.source = source,
                                        .backups = backups,
                                        .backup_revision = backups->backup_revision,
                                        .kept_revision = source->revision};
    /* A node of 0.9.0 reports no index. */
    if (backups->backup_index != 0 &&
        has_entries(source, backups->backup_index, backups->backup_term)) {
        result.kept_revision = larger(result.kept_revision, backups->backup_revision);
    }
    for (size_t i = 0; i < survey->count; i++) {
        const sr_failover_status *status = survey->statuses[i];
        /* Revisions jump at a promotion, so only those of one cluster can be compared. */
        if (status->header->cluster_id != source->header->cluster_id) {
            continue;
        }
        result.member_revision = larger(result.member_revision, status->revision);
        /* A member may have read a heartbeat at a target that the source cannot read. */
        result.backup_revision = larger(result.backup_revision, status->backed_up_revision);
        if (has_entries(source, status->applied_index, status->last_term)) {
            result.kept_revision = larger(result.kept_revision, status->revision);
        }
    }
    result.lost_revisions =
        larger(larger(result.member_revision, result.backup_revision) - result.kept_revision, 0);
    if (result.lost_revisions > 0) {
        describe_later_writes(&result, run->force);
    }
    return result;
}

void promote_list_losses(struct losses *losses, const struct promote_comparison *comparison)
{
    losses_close(losses);
    *losses = (struct losses){0};
    for (size_t i = 0; i < comparison->backups->n_losses; i++) {
        const Strongroom__V1__FailoverLoss *loss = comparison->backups->losses[i];
        losses_add(losses, loss->detail, "%s", loss->text);
    }
    if (comparison->lost_revisions > 0) {
        losses_list(losses, &comparison->later_writes);
    }
}

int promote_get_consent(struct losses *losses, const struct promote_comparison *comparison,
                        const char *accepted, struct sr_err *err)
{
    /* No consent can override this. The promotion would merge the revocation, and the new cluster
     * would then reject this command. */
    if (comparison->backups->revokes_caller) {
        return sr_err_set(err, SR_REJECTED, "%s", PROMOTE_REVOKED_TEXT);
    }
    promote_list_losses(losses, comparison);
    return losses_get_consent(losses, accepted, err);
}

bool promote_warn_of_further_losses(const Strongroom__PromotionMerge *merge,
                                    const struct losses *accepted)
{
    if (merge == NULL) {
        return false;
    }
    /* The new cluster omits a change that its state cannot take, because an error in apply would
     * stop every member. That is not known in advance, so no consent covers it. */
    bool has_further = merge->omitted > 0;
    for (size_t i = 0; i < merge->n_losses; i++) {
        if (!losses_include(accepted, merge->losses[i])) {
            output_warning("%s", merge->losses[i]);
            has_further = true;
        }
    }
    if (merge->omitted > 0) {
        output_warning("%" PRIu64 " later changes from the backups had no effect: see `strongroom "
                       "audit search --operation restore.merge`",
                       merge->omitted);
    }
    return has_further;
}
