/* SPDX-License-Identifier: Apache-2.0
 *
 * Describes what a restore loses because its backups or subject keys are corrupt (decision 0206),
 * their signers are unverified (decision 0214), or it replaces the policy.
 */
#ifndef SR_CLIENT_CLI_OFFLINE_RESTORE_LOSSES_H
#define SR_CLIENT_CLI_OFFLINE_RESTORE_LOSSES_H

#include "client/cli/backup/source.h"
#include "client/cli/offline/takeover.h"
#include "client/cli/util/consent.h"
#include "storage/backup/restore/stage.h"

/* Whether the complete @plan ends before its bound or, without one, before @last_revision. */
bool restore_ends_early(const struct sr_plan *plan, int64_t last_revision);
/* Returns the last revision of the cluster of @plan, as the names at the target show it. */
int64_t restore_last_listed_revision(const struct sr_plan *plan);
/* Adds the loss of a @plan that skips backups at @url. @cause is the first error that they gave. */
void restore_list_skipped_backups(struct losses *losses, const struct sr_plan *plan,
                                  const char *url, const char *cause);
/* Adds a loss if @plan lacks writes at @url because it skips a successor of its signer. */
void restore_list_skipped_signer(struct losses *losses, const struct sr_plan *plan,
                                 const char *url);
/* Adds a loss to @takeover if only an announcement has made @plan choose its cluster, and no key of
 * the operator has signed that. @source has a configuration. */
void restore_list_unsigned_cluster(struct takeover *takeover, const struct source *source,
                                   const struct sr_plan *plan);
/* Adds the losses of the subject keys with which @result was built. Returns whether it has any. */
bool restore_list_lost_keys(struct losses *losses, const struct sr_stage_result *result);
/* Adds a loss if those keys are of a distrusted cluster, and have erased any record of @result. */
void restore_list_distrusted_erasures(struct losses *losses, const struct takeover *takeover,
                                      const struct sr_stage_result *result);
/* Adds a loss for each prefix whose reads @old_policy audits, and @new_policy does not. */
void restore_list_unaudited_prefixes(struct losses *losses, const struct sr_policy *old_policy,
                                     const struct sr_policy *new_policy);
/* If @takeover distrusts the cluster of @plan, warns from when its users are. SR_INVALID: the plan
 * has no bound, and so would restore the distrusted changes. */
int restore_check_distrusted_point(const struct takeover *takeover, const struct sr_plan *plan,
                                   struct sr_err *err);

#endif
