/* SPDX-License-Identifier: Apache-2.0
 *
 * Describes what a restore loses because its backups or subject keys are corrupt (decision 0206),
 * their signers are unverified (decision 0214), or it replaces the policy.
 *
 * A restore uses whatever is left, but must give up nothing silently. Each restore_list function
 * prints its losses and adds them to a list, which the operator must accept before the old cluster
 * is stopped (cli/util/consent.h).
 *
 * A plan's bound is the revision or the time of --at. Subject keys encrypt each person's records,
 * and also show who is erased. A cluster is distrusted if --distrust names it as compromised.
 */
#ifndef SR_CLI_OFFLINE_RESTORE_LOSSES_H
#define SR_CLI_OFFLINE_RESTORE_LOSSES_H

#include "cli/backup/source.h"
#include "cli/offline/takeover.h"
#include "cli/util/consent.h"
#include "storage/backup/restore/stage.h"

/* Whether the complete @plan reaches neither its bound nor @last_revision. Writes after the bound
 * are left out on request, and so are no loss. */
bool restore_ends_early(const struct sr_plan *plan, int64_t last_revision);
/* Returns the last revision of the cluster of @plan, as the names at the target show it. Unlike
 * plan->newest_revision, that includes backups whose manifests were skipped. */
int64_t restore_last_listed_revision(const struct sr_plan *plan);
/* Adds the loss of a @plan that skips backups at @url. @cause is the first error that they gave. It
 * is printed, but is no part of what the operator accepts, because it can differ between runs.
 * Skipping is a loss even if the other backups have every revision, because audit entries are added
 * without a revision. */
void restore_list_skipped_backups(struct losses *losses, const struct sr_plan *plan,
                                  const char *url, const char *cause);
/* Prints a warning if the object that the error @cause names has a noncurrent version at @target. A
 * lock keeps the original of an overwritten backup, which then need not be given up. It lists the
 * objects of @cluster_id, and prints nothing if that fails. */
void restore_suggest_versions(struct sr_target *target, uint64_t cluster_id, const char *cause);
/* Adds a loss if @plan lacks writes at @url because it skips a successor of its signer. Such a key
 * may be the cluster's next one, or a removed member's forgery, so the operator decides. */
void restore_list_skipped_signer(struct losses *losses, const struct sr_plan *plan,
                                 const char *url);
/* Adds a loss to @takeover if only an announcement has made @plan choose its cluster, and no key of
 * the operator that counts has signed that (decision 0498). If @source has a configuration,
 * its takeover keys are tried too. The policy in the backups does not count, because a forger
 * would have chosen it. Any writer of the target can announce a cluster, and store backups for it.
 * It is not an error, because an honest takeover may be unsigned too. */
void restore_list_unsigned_cluster(struct takeover *takeover, const struct source *source,
                                   const struct sr_plan *plan);
/* Adds the losses of the subject keys @head that have this @corruption, unless they are listed
 * already. Returns whether they have any. */
bool restore_list_corrupt_keys(struct losses *losses,
                               const struct sr_subject_keys_corruption *corruption,
                               const struct sr_subject_keys_name *head);
/* Adds the losses of the subject keys with which @result was built. Returns whether it has any. The
 * new cluster must then not delete the old keys at other targets, which may be the only copy. */
bool restore_list_lost_keys(struct losses *losses, const struct sr_stage_result *result);
/* Adds a loss if @result has leases whose TTL is unknown, because their records will expire soon.
 */
void restore_list_unknown_leases(struct losses *losses, const struct sr_stage_result *result);
/* Adds a loss if the subject keys are of a distrusted cluster, and have erased any record of
 * @result. Those erasures may be forged, but the restore cannot decrypt the records without their
 * keys. */
void restore_list_distrusted_erasures(struct losses *losses, const struct takeover *takeover,
                                      const struct sr_stage_result *result);
/* Adds a loss for each prefix whose reads @old_policy audits, and @new_policy does not. Such a
 * prefix also stops being protected from the role root. This is for --new-policy, whose file is
 * often still that of the installation, and lacks the prefixes that were protected later. */
void restore_list_unaudited_prefixes(struct losses *losses, const struct sr_policy *old_policy,
                                     const struct sr_policy *new_policy);
/* If @takeover distrusts the cluster of @plan, prints a warning with the time of the backup that
 * the users come from. SR_INVALID: the plan has no bound, and so would restore the distrusted
 * changes. The warning is needed because access changes without revisions, so the users can be from
 * long after the bound. */
int restore_check_distrusted_point(const struct takeover *takeover, const struct sr_plan *plan,
                                   struct sr_err *err);
/* Lists the erasures in the keys of later clusters that the build has not repeated. */
void restore_list_unrepeated_erasures(struct losses *losses, const struct sr_stage_result *result);

#endif
