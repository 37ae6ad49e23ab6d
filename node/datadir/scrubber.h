/* SPDX-License-Identifier: Apache-2.0
 *
 * A thread that periodically checks the data that startup does not read: the database, and then the
 * closed segments of the Raft log (decision 0050). The store's metrics show its progress. Before
 * that, it loads a small database into the page cache, because each uncached page would block the
 * client loop that reads it.
 *
 * LMDB has no checksums, and checking every page at startup would take seconds per gigabyte.
 * Without the scrub, corruption of rarely read data would stay unnoticed, and could reach snapshots
 * and backups. The scrub is throttled, so that clients keep most of the disk, and resumes after a
 * restart.
 */
#ifndef SR_NODE_DATADIR_SCRUBBER_H
#define SR_NODE_DATADIR_SCRUBBER_H

#include "node/config/config.h"
#include "storage/mvcc/store.h"
#include "storage/raftlog/raftlog.h"

struct sr_scrubber;

struct sr_scrubber_options {
    const struct sr_config *config;
    const char *state_dir;
    struct sr_store *store;
    struct sr_raftlog *log;
    /* Reports corruption or a disk failure. Called at most once, on the scrubber's thread. The
     * thread then exits. It has already marked the directory, so that the next start checks all
     * data. */
    void (*on_failure)(void *arg, const struct sr_err *err);
    void *arg;
};

/* Starts the thread. @options are copied, and what they point to must outlive it. */
struct sr_scrubber *sr_scrubber_start(const struct sr_scrubber_options *options);
/* Waits for the running batch, saves the progress, and frees @scrubber. Accepts NULL. */
void sr_scrubber_stop(struct sr_scrubber *scrubber);

/* Applies the interval of @config within a minute, and its rate from the next batch or segment on.
 * Thread-safe. */
void sr_scrubber_configure(struct sr_scrubber *scrubber, const struct sr_config *config);

#endif
