/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the control rows that the backups have, and a standby lacks (decision 0203).
 *
 * A standby that was cut off before its primary region was lost misses the last legal holds and
 * revocations. If it were promoted as it is, it would erase a held person. So the source of a
 * promotion reads every target of its policy, and of any later policy that it finds there.
 *
 * That happens twice. The command first requests the losses, so that the operator can accept them
 * before anything changes. The source reads again when its log is final, and installs that result.
 */
#ifndef SR_NODE_FAILOVER_LATER_ROWS_H
#define SR_NODE_FAILOVER_LATER_ROWS_H

#include <stdatomic.h>

#include "node/datadir/datadir.h"
#include "storage/state/backup/remainder.h"
#include "storage/state/control/install_command.h"

/* All is borrowed. */
struct sr_later_rows_options {
    struct sr_store *store;
    const struct sr_datadir *dir;
    const struct sr_config *config; /* only for its access to the targets */
    uint64_t committed_index;       /* the store's later entries may be of another history */
    const atomic_bool *stopping;    /* optional; the remaining targets then become losses */
};

/* A reason why rows may be missing, as in FailoverLoss. */
struct sr_later_loss {
    char text[SR_ERR_TEXT_MAX];
    char detail[SR_ERR_TEXT_MAX];
};

struct sr_later_rows {
    struct sr_control_changes changes; /* within SR_PROMOTION_ROWS_BYTES_MAX */
    struct sr_inherited inherited;     /* the backups that those are from */
    /* The revocation IDs u64 (node/net/tls_revoked.h) in the rows, even if those were too many. */
    struct sr_buf revoked;
    struct sr_buf revoked_names; /* likewise the revoked identities, each after its size u8 */
    struct sr_later_loss losses[SR_PROMOTION_LOSSES_MAX];
    size_t loss_count;
};

/* Reads the targets in parallel, and writes nothing. One that fails becomes a loss. Any thread that
 * may block, for up to 30 seconds for each policy. Free @ret, also after an error. Fails only if
 * the store does. */
int sr_later_rows_read(const struct sr_later_rows_options *options, struct sr_later_rows **ret,
                       struct sr_err *err);
/* Then, for a flushed store without threads: adds the erased subjects. Fails as the store. */
int sr_later_rows_find_erased(struct sr_later_rows *later, struct sr_store *store,
                              struct sr_err *err);
void sr_later_rows_free(struct sr_later_rows *later); /* accepts NULL */
SR_DEFINE_AUTO_PTR(sr_later_rows_free, struct sr_later_rows *);

#endif
