/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens a node's state and Raft log according to its configuration.
 */
#ifndef SR_NODE_DAEMON_STORAGE_H
#define SR_NODE_DAEMON_STORAGE_H

#include "node/config/config.h"
#include "node/datadir/datadir.h"
#include "storage/mvcc/store.h"
#include "storage/raftlog/raftlog.h"

struct sr_storage {
    struct sr_store
        *store; /* both are the caller's to close, also after an error; NULL: not open */
    struct sr_raftlog *log;
    struct sr_raftlog_state log_state;
};

/* Opens the store and the Raft log. @dir must be open. A pending snapshot or restore is installed
 * first. SR_REJECTED: the cluster's feature level is higher than the configuration allows.
 * Otherwise the errors of sr_install, sr_store_open, and sr_raftlog_open. */
int sr_storage_open(const struct sr_config *config, struct sr_datadir *dir, struct sr_storage *ret,
                    struct sr_err *err);
/* Runs the startup checks on the state and log of a stopped node, without changing them. @dir needs
 * its keyring, but no lock. Errors as above, and as for sr_removal_check. */
int sr_storage_check(const struct sr_config *config, const struct sr_datadir *dir,
                     struct sr_err *err);

#endif
