/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens the state and the log of a node, as its configuration says.
 */
#ifndef SR_NODE_STORAGE_H
#define SR_NODE_STORAGE_H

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

/* @dir is open. What a snapshot or a restore has left for the next start is put into place first.
 * SR_REJECTED: the cluster acts at a higher feature level than the configuration allows. Otherwise
 * the errors of sr_install, sr_store_open and sr_raftlog_open. */
int sr_storage_open(const struct sr_config *config, struct sr_datadir *dir, struct sr_storage *ret,
                    struct sr_err *err);
/* Make the checks of a start on the state and the log of a stopped node, without changing them.
 * @dir needs its keyring, but no lock. Errors as above. */
int sr_storage_check(const struct sr_config *config, const struct sr_datadir *dir,
                     struct sr_err *err);

#endif
