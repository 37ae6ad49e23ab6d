/* SPDX-License-Identifier: Apache-2.0
 *
 * Creates a new single-member cluster from the surviving data directories of an old one (decision
 * 0012).
 *
 *   sources ──copies──► the best one ──its log applied──► snapshot ──► a new data directory
 *                                                                      new cluster ID, one voter
 *
 * Everything is built in a work directory, and moved into place at the end (destination.h), so an
 * earlier failure leaves no partial data directory.
 *
 * This is the remedy for a quorum that is lost for good. If the survivors continued under the old
 * cluster ID, a lost member could return to a different history. The best source is the one that
 * would win an election. Its whole log is applied, because any entry may have been acknowledged.
 */
#ifndef SR_NODE_DATADIR_FROM_RECOVERY_SOURCE_H
#define SR_NODE_DATADIR_FROM_RECOVERY_SOURCE_H

#include "node/config/config.h"
#include "node/datadir/create.h"
#include "node/datadir/recovery_source.h"

/* Checks for signs that a member of the old cluster is alive: a source file modified in the last
 * minute, or a member address that accepts connections. Addresses come from the membership and from
 * @config. Calls @report with a message for each sign. A recovery beside a running cluster can
 * leave two that accept writes. Blocks on name resolution, and for up to two seconds for each IP
 * address. */
void sr_recover_detect_live_members(const struct sr_config *config,
                                    const struct sr_recovery_source *sources, size_t count,
                                    void (*report)(void *arg, const char *text), void *arg);

/* What kind of cluster a recovery creates. */
struct sr_recovery {
    struct sr_create_takeover takeover;
    /* The latest users, legal holds, and erasures in the backups, as in struct sr_create. Without
     * them, a stale disk would revive deleted users and erased people. */
    struct sr_bytes control_rows;
    /* When the rehearsal started, in ms since 1970. A rehearsal is an exercise that stops no
     * cluster. With 0, the result is one only if the source is. */
    uint64_t rehearsal_ms;
};

struct sr_recovered {
    uint64_t cluster_id;
    uint64_t member_id;
    uint64_t index;
    int64_t revision;
    struct sr_control_installed merged;
};

/* Creates the data directory of @config, which must be missing or empty, at @dest. The log of
 * @source must have been applied with sr_recovery_source_replay, because only its state is copied.
 * dest->work must exist. The IDs of @config are replaced. Blocks. Returns SR_EXISTS, or the errors
 * of the storage and of the takeover's announcement. */
int sr_recover_create(struct sr_config *config, struct sr_recovery_source *source,
                      const struct sr_destination *dest, const struct sr_recovery *recovery,
                      struct sr_recovered *ret, struct sr_err *err);

#endif
