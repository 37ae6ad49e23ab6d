/* SPDX-License-Identifier: Apache-2.0
 *
 * Handles the losses of a promotion (decision 0203). The new cluster continues the log of one
 * standby, the source, and merges later changes of users, holds, and erasures from the backups. A
 * loss is a reason why it may lack some of those, such as a target that cannot be read. Later
 * records are not merged, so it is also a loss if a member or the backups may have any (decision
 * 0501).
 *
 * The source reads the targets, because the operator's machine need not have their credentials or a
 * recovery key. The command gets consent before the standbys decide anything. The source then reads
 * again when it starts the new cluster, so the command finally checks that nothing else was lost.
 */
#ifndef SR_CLI_CLUSTER_PROMOTE_LOSSES_H
#define SR_CLI_CLUSTER_PROMOTE_LOSSES_H

#include "cli/cluster/survey.h"
#include "cli/util/consent.h"

/* The error for a certificate whose revocation the standbys have missed. The promotion would merge
 * that revocation, and the new cluster would reject the command before it could report the
 * result. */
#define PROMOTE_REVOKED_TEXT                                                                       \
    "the backups show that this certificate has been revoked, or that its name is bound to "       \
    "another key: use another"

/* Makes @source read the backups. Returns the response, which is valid until the next survey,
 * or NULL with source->err set. After a timeout, the node continues, so call again with the same
 * @run_id. */
const Strongroom__V1__FailoverReadResponse *promote_read_backups(struct survey_peer *source,
                                                                 uint64_t run_id);

/* How a source compares with the other copies of its cluster. It borrows the two messages. */
struct promote_comparison {
    const sr_failover_status *source;
    const Strongroom__V1__FailoverReadResponse *backups; /* what it has read */
    int64_t member_revision;                             /* the highest that a member has applied */
    int64_t backup_revision;                             /* 0: unknown */
    /* The source's log is known to reach this revision, although it may not have applied it yet. */
    int64_t kept_revision;
    int64_t lost_revisions; /* how far a member or the backups are ahead of that */
    /* The highest end of a member's log that has entries which the source's lacks; 0: none has.
     * They need not be applied, so lost_revisions can be 0 although they are acknowledged writes.
     */
    uint64_t member_index;
    bool has_later_writes;       /* one of those two shows a loss, or the promotion is forced */
    struct sr_loss later_writes; /* describes it */
};

/* Compares @source with the statuses of @survey, and with @backups. Calls no member. @run is the
 * promotion that would continue from it. */
struct promote_comparison promote_compare(const struct sr_failover_survey *survey,
                                          const struct sr_failover_run *run,
                                          const sr_failover_status *source,
                                          const Strongroom__V1__FailoverReadResponse *backups);
/* Replaces @losses by those of @comparison, and prints them. */
void promote_list_losses(struct losses *losses, const struct promote_comparison *comparison);
/* Does that, and gets the operator's consent. @accepted is the digest from --accept, or NULL.
 * Returns SR_REJECTED if the backups revoke the caller's certificate, and otherwise the errors of
 * losses_get_consent. */
int promote_get_consent(struct losses *losses, const struct promote_comparison *comparison,
                        const char *accepted, struct sr_err *err);
/* Warns of each loss in @merge that is not among the @accepted ones, and of changes that could not
 * be applied. @merge is the new cluster's record of its merge, and may be NULL. Returns whether
 * there was a warning. */
bool promote_warn_of_further_losses(const Strongroom__PromotionMerge *merge,
                                    const struct losses *accepted);

#endif
