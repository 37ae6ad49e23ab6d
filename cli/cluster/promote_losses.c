/* SPDX-License-Identifier: Apache-2.0
 *
 * Gets the operator's consent to the losses of a promotion, and checks the result against it.
 *
 * One loss is that a member or the backups have later writes. It is found from what the survey and
 * the source have read anyway, so a lost region adds no wait. The dry run shows the same
 * comparison. The text of that loss names both what is kept and what the others have. With only the
 * latter, a consent would also cover a source with a shorter log, which replaces one that has
 * failed.
 *
 * The others are reasons why the new cluster may lack changes of access that the backups have. The
 * source, which is the standby whose log the new cluster continues, reads the backup targets twice:
 * once for the consent, and again when it starts the cluster. A target can fail in between, so the
 * losses of the second read are compared with the accepted ones. Only their texts are compared,
 * because the detail of a loss can change while its cause stays the same.
 */
#include "cli/cluster/promote_losses.h"

#include <inttypes.h>

#include "proto/lineage.h"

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

/* Appends the names of the standbys in @region that respond, and a terminating 0. A standby that is
 * ahead of @source is omitted, because the plan has passed it over. */
static void list_candidates(const struct sr_failover_survey *survey, const char *region,
                            const sr_failover_status *source, struct sr_buf *out)
{
    /* The order is that of the membership, because the order of the responses varies. */
    for (size_t i = 0; i < source->membership->n_members; i++) {
        const Strongroom__MemberInfo *member = source->membership->members[i];
        for (size_t k = 0; k < survey->count; k++) {
            const sr_failover_status *status = survey->statuses[k];
            if (status->header->member_id == member->id &&
                status->header->cluster_id == source->header->cluster_id &&
                sr_is_acceptor(source->membership, region, member->id) &&
                has_entries(source, status->last_index, status->last_term)) {
                sr_buf_append_text(out, out->size > 0 ? ", " : "");
                sr_buf_append_text(out, member->name);
            }
        }
    }
    sr_buf_append_u8(out, 0);
}

/* Sets @out to the extent of the loss, and its remedy. */
static void write_detail(const struct promote_comparison *comparison, char out[SR_ERR_TEXT_MAX])
{
    static const char of_member[] =
        "a member has them. To keep them, let the standbys catch up, or else use `takeover "
        "recover` with its disk. If you accept, `takeover export-lost` there exports them";
    static const char of_backups[] =
        "the backups have them. To keep them, use `takeover restore`, which takes longer. If "
        "you accept, they stay at the target as a remainder";
    const sr_failover_status *source = comparison->source;
    int64_t revision = comparison->kept_revision + comparison->lost_revisions;
    if (comparison->lost_revisions > 0) {
        bool is_of_member = comparison->member_revision == revision;
        (void)snprintf(
            out, SR_ERR_TEXT_MAX, "%" PRId64 " revisions after %" PRId64 "%s; %s%s",
            comparison->lost_revisions, comparison->kept_revision,
            source->last_index > source->applied_index
                ? ", unless they are among the entries that the source has not applied yet"
                : "",
            is_of_member ? of_member : of_backups,
            !is_of_member && comparison->member_index != 0
                ? ". The log of a member may have them too, and further ones"
                : "");
    } else if (comparison->member_index != 0) {
        (void)snprintf(out, SR_ERR_TEXT_MAX,
                       "the source lacks log entries, which may be acknowledged writes, or only "
                       "internal or uncommitted ones; %s",
                       of_member);
    } else {
        (void)snprintf(out, SR_ERR_TEXT_MAX,
                       "none is known yet. To lose none, use `strongroom cluster switchover`");
    }
}

static struct sr_loss describe_later_writes(const struct promote_comparison *comparison,
                                            const char *detail)
{
    char revision[48] = "";
    char entry[48] = "";
    char end[sizeof(revision) + sizeof(entry) + sizeof(" and ")];
    if (comparison->lost_revisions > 0) {
        (void)snprintf(revision, sizeof(revision), "revision %" PRId64,
                       comparison->kept_revision + comparison->lost_revisions);
    }
    if (comparison->member_index != 0) {
        (void)snprintf(entry, sizeof(entry), "entry %" PRIu64, comparison->member_index);
    }
    (void)snprintf(end, sizeof(end), "%s%s%s", revision,
                   revision[0] != '\0' && entry[0] != '\0' ? " and " : "", entry);
    return *SR_LOSS(STANDBY_BEHIND, detail, comparison->source->last_index,
                    comparison->source->last_term, end);
}

/* A forced promotion replaces a cluster that may still accept writes, and does not wait to find
 * out. So it has this loss even if the source has caught up at this moment. The logs keep growing,
 * and the standbys overtake each other, so no digest with a position or with the source's name
 * would be valid for the next run. The text names the standbys from which the source is chosen
 * instead. */
static struct sr_loss describe_forced(const struct sr_failover_survey *survey, const char *region,
                                      const sr_failover_status *source, const char *detail)
{
    SR_AUTO(sr_buf_close) struct sr_buf names = {0};
    list_candidates(survey, region, source, &names);
    return *SR_LOSS(STANDBY_FALLING_BEHIND, detail, (const char *)names.data);
}

/* A promotion names the end of its source's log. If that standby has failed since, and another
 * replaces it, this is the only trace of the writes that it had. @promotion may be NULL. */
static void compare_with_promotion(struct promote_comparison *comparison,
                                   const Strongroom__Promotion *promotion)
{
    if (promotion == NULL ||
        has_entries(comparison->source, promotion->last_index, promotion->last_term)) {
        return;
    }
    comparison->member_revision =
        larger(comparison->member_revision, promotion->committed_revision);
    if (promotion->last_index > comparison->member_index) {
        comparison->member_index = promotion->last_index;
    }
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
        /* Revisions show only what a member has applied. A voter that has restarted, or has not
         * learned of the last commit, can have acknowledged writes beyond that. */
        if (!has_entries(source, status->last_index, status->last_term) &&
            status->last_index > result.member_index) {
            result.member_index = status->last_index;
        }
        compare_with_promotion(&result, status->proposal);
        compare_with_promotion(&result, status->accepted);
    }
    /* With --new-source, the standbys have entered the decided cluster without its source's log. */
    compare_with_promotion(&result, sr_lineage_last(source->lineage));
    result.lost_revisions =
        larger(larger(result.member_revision, result.backup_revision) - result.kept_revision, 0);
    /* A rehearsal stops no cluster, so it loses none of that cluster's further writes. */
    bool is_forced = run->force && !run->is_rehearsal;
    result.has_later_writes = is_forced || result.lost_revisions > 0 || result.member_index != 0;
    if (result.has_later_writes) {
        char detail[SR_ERR_TEXT_MAX];
        write_detail(&result, detail);
        result.later_writes = is_forced ? describe_forced(survey, run->region, source, detail)
                                        : describe_later_writes(&result, detail);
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
    if (comparison->has_later_writes) {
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
