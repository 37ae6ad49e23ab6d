/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks, while the node runs, what its next start needs (decision 0070). The node stops if it has
 * lost data. It only warns about its configuration, keys, and certificates.
 */
#ifndef SR_NODE_DAEMON_RESTART_CHECK_H
#define SR_NODE_DAEMON_RESTART_CHECK_H

#include <stdatomic.h>

#include "node/datadir/datadir.h"
#include "storage/mvcc/store.h"
#include "storage/raftlog/raftlog.h"

struct sr_restart_check;

struct sr_restart_check_options {
    const struct sr_config *config; /* as at the start of the node */
    const char *config_path;        /* valid until the process exits */
    const struct sr_datadir *dir;
    struct sr_store *store;
    struct sr_raftlog *log;
    atomic_bool *is_failing; /* set while a check has a finding that does not stop the node */
    /* The node must stop. Called at most once, on a thread of the check. */
    void (*on_failure)(void *arg, const struct sr_err *err);
    void *arg;
};

/* Starts three threads. @options are copied, and what they point to must outlive the check. */
struct sr_restart_check *sr_restart_check_start(const struct sr_restart_check_options *options);
/* Waits for the threads, and frees @check. If the check of the configuration or of the master key
 * is blocked for 3 s, as on a hung mount, its thread and @check are left behind. Accepts NULL. */
void sr_restart_check_stop(struct sr_restart_check *check);

#endif
