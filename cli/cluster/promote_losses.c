/* SPDX-License-Identifier: Apache-2.0
 *
 * Gets the operator's consent to the losses of a promotion, and checks the result against it.
 *
 * A loss is a reason why the new cluster may lack changes of access that the backups have. The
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

int promote_get_consent(struct losses *losses, const Strongroom__V1__FailoverReadResponse *response,
                        const char *accepted, struct sr_err *err)
{
    /* No consent can override this. The promotion would merge the revocation, and the new cluster
     * would then reject this command. */
    if (response->revokes_caller) {
        return sr_err_set(err, SR_REJECTED, "%s", PROMOTE_REVOKED_TEXT);
    }
    losses_close(losses);
    *losses = (struct losses){0};
    for (size_t i = 0; i < response->n_losses; i++) {
        const Strongroom__V1__FailoverLoss *loss = response->losses[i];
        losses_add(losses, loss->detail, "%s", loss->text);
    }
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
