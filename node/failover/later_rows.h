/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the control rows that the backups have, and a standby lacks (decision 0203). A control row
 * is one fact that a takeover must not roll back, such as a user, a legal hold, or an erasure. A
 * promotion makes standbys a new cluster, which continues the log of one of them, the source.
 *
 * A standby that was cut off before its primary region was lost misses the last legal holds and
 * revocations. If it were promoted as it is, it would erase a held person. So the source of a
 * promotion reads every target of its policy, and of any later policy that it finds there.
 *
 * That happens twice. The command first requests the losses, so that the operator can accept them
 * before anything changes. The source reads again when its log is final, and installs that result.
 * A loss in the second read is only recorded, because the promotion is already decided.
 */
#ifndef SR_NODE_FAILOVER_LATER_ROWS_H
#define SR_NODE_FAILOVER_LATER_ROWS_H

#include <stdatomic.h>

#include "node/datadir/datadir.h"
#include "proto/identity.h"
#include "proto/limits.h"
#include "storage/policy/policy.h"
#include "storage/state/backup/remainder.h"
#include "storage/state/takeover/install_command.h"

/* All is borrowed. */
struct sr_later_rows_options {
    struct sr_store *store;
    /* It identifies the clusters whose backups are read, including a promoted one that the node has
     * entered, but of which the store has no entry yet. */
    const struct sr_datadir *dir;
    const struct sr_config *config; /* only for its access to the targets */
    /* The last index that is known to be committed. The old cluster may have replaced the store's
     * later entries, so its backups after this index are read too. */
    uint64_t committed_index;
    /* Optional. It keeps a shutdown from waiting for slow targets, which then become losses. */
    const atomic_bool *stopping;
};

/* A reason why rows may be missing, as in FailoverLoss. The operator consents to the text, so that
 * stays the same while its cause does. The detail is the error or the remedy, and may vary. */
struct sr_later_loss {
    char text[SR_ERR_TEXT_MAX];
    char detail[SR_ERR_TEXT_MAX];
};

struct sr_later_rows {
    /* The rows to install. They must fit in one log entry, so they are limited to
     * SR_PROMOTION_ROWS_BYTES_MAX. If there are more, this is empty, and there is a loss. A part of
     * them could have a grant without the revocation that followed it. */
    struct sr_control_changes changes;
    /* The backups that those rows are from. The new cluster carries out no erasure while a target
     * has later backups than these, because they could have a legal hold. The list is empty if the
     * rows were too many. */
    struct sr_inherited inherited;
    /* The highest revision in those backups, even if the rows were too many; 0: none was read. The
     * new cluster must continue above it. */
    int64_t shown_revision;
    int64_t parent_revision; /* likewise, but only in the backups of the standby's own cluster */
    uint64_t parent_index;   /* the log entry at which those backups end */
    uint64_t parent_term;
    /* Those that decide who may promote (later_access.h), even if the rows were too many. */
    struct sr_buf access_rows;
    /* There is space for one loss for each target of each policy, one for too many policies, and
     * one for too many rows, so none is omitted. */
    struct sr_later_loss losses[SR_PROMOTION_LOSSES_MAX];
    size_t loss_count;
};

/* Reads the targets in parallel, and writes nothing. A target that fails becomes a loss and not an
 * error, because it may have been lost with the primary region. Any thread that may block, for up
 * to 30 seconds for each policy. Free @ret, also after an error. Fails only if the standby's own
 * policy, backup secret, or rows cannot be read. */
int sr_later_rows_read(const struct sr_later_rows_options *options, struct sr_later_rows **ret,
                       struct sr_err *err);
/* Adds the subjects and keys that the rows erase or purge to @later, the result of
 * sr_later_rows_read. Those rows have only hashes, and apply needs the names. This can scan all
 * keys, and @store must be flushed and have no running threads, so it is a separate step that only
 * the second read takes. The names count toward the size limit, so this too can drop all rows and
 * add a loss. Returns the errors of the store. */
int sr_later_rows_find_erased(struct sr_later_rows *later, struct sr_store *store,
                              struct sr_err *err);
void sr_later_rows_free(struct sr_later_rows *later); /* accepts NULL */
SR_DEFINE_AUTO_PTR(sr_later_rows_free, struct sr_later_rows *);

/* A call of Failover.ReadBackups. It owns no memory, so it can outlive the connection. */
struct sr_failover_read_call {
    /* Reading the targets can outlast a call, so the client repeats the call with the same ID. */
    uint64_t run_id;
    bool is_operator; /* otherwise the caller is an administrator, who can only make a dry run */
    /* These identify the caller's certificate, as in struct sr_failover_call. */
    char actor[SR_ACTOR_BYTES_MAX + 1];
    uint64_t revocation_id;
    uint8_t key_fingerprint[SR_KEY_FINGERPRINT_BYTES];
};

#endif
