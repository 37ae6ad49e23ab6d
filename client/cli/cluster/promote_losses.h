/* SPDX-License-Identifier: Apache-2.0
 *
 * The losses of a promotion: changes of access that a backup target may have, and that the new
 * cluster would lack (decision 0203).
 *
 * The source reads the targets, because the operator's machine need not have their credentials or a
 * recovery key. The command gets consent before the standbys decide anything. The source then reads
 * again when it starts the new cluster, so the command finally checks that nothing else was lost.
 */
#ifndef SR_CLIENT_CLI_CLUSTER_PROMOTE_LOSSES_H
#define SR_CLIENT_CLI_CLUSTER_PROMOTE_LOSSES_H

#include "client/cli/cluster/survey.h"
#include "client/cli/util/consent.h"

/* The new cluster would reject the command before it could report the result. */
#define PROMOTE_REVOKED_TEXT "the backups show that this certificate has been revoked: use another"

/* Makes @source read the backups. Returns the response, which is valid until the next survey,
 * or NULL with source->err set. After a timeout, the node continues, so call again with the same
 * @run_id. */
const Strongroom__V1__FailoverReadResponse *promote_read_backups(struct survey_peer *source,
                                                                 uint64_t run_id);
/* Replaces @losses by those of @response, prints them, and fails as losses_get_consent, or
 * with SR_REJECTED if it revokes the caller. */
int promote_get_consent(struct losses *losses, const Strongroom__V1__FailoverReadResponse *response,
                        const char *accepted, struct sr_err *err);
/* Warns of what @merge, which may be NULL, has missed beyond @accepted. Returns whether it has. */
bool promote_warn_of_further_losses(const Strongroom__PromotionMerge *merge,
                                    const struct losses *accepted);

#endif
