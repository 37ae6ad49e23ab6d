/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists the keys that are known to have signed the backups of a cluster that the running one has
 * superseded (decision 0205). `strongroom takeover merge` carries over legal holds and other
 * changes of access from such backups.
 *
 * A store is a first cluster and all that have replaced it. A restore or a recovery announces its
 * generation at the backup targets, with its first signing key, and the operator signs both with a
 * takeover key.
 *
 * Anyone who can write to a target can store backups that the recovery keys decrypt. Only their
 * signer shows that they belong to this store. It must be one of these keys, or a successor:
 *
 * - the running cluster's signing key;
 * - its earlier ones, but only for a cluster that it has inherited backups from, because removed
 *   members have those keys too;
 * - the key in a generation of this store that a takeover key of the running cluster has signed.
 *
 * No takeover key has signed the first generation, and the key that has signed another may be
 * retired by now (decision 0498). So an honest signer can be missing.
 *
 * The caller therefore does not reject other signers, but requires the operator's consent to them.
 */
#ifndef SR_CLI_ACCESS_MERGE_SIGNERS_H
#define SR_CLI_ACCESS_MERGE_SIGNERS_H

#include "base/buf.h"
#include "proto/backup_service.pb-c.h"
#include "storage/policy/policy.h"
#include "storage/target/target.h"

/* All is borrowed. */
struct merge_trust {
    const Strongroom__V1__BackupStatusResponse *status; /* of the running cluster, with a catalog */
    /* The running cluster's policy, for its takeover keys. One from the backups could be a
     * forger's. */
    const struct sr_policy *policy;
    struct sr_target *target; /* has the announcements */
};

/* Appends the keys for @cluster_id to @out, SR_SIGNING_BYTES each. An announcement that cannot be
 * read adds none, so that a forged one cannot block the merge. Fails with the target's error if it
 * cannot be listed. Blocks. */
int merge_list_signers(const struct merge_trust *trust, uint64_t cluster_id, struct sr_buf *out,
                       struct sr_err *err);

#endif
