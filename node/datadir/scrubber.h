/* SPDX-License-Identifier: Apache-2.0
 *
 * The thread that checks what a start has left unread, again and again: the database, and then the
 * finished segments of the Raft log (decision 0050). The store's metrics show how far it is.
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
    /* Damage was found, or the disk failed. Called at most once, by the scrubber's thread. */
    void (*on_failure)(void *arg, const struct sr_err *err);
    void *arg;
};

/* Start the thread. @options are copied, and what they point to must outlive it. */
struct sr_scrubber *sr_scrubber_start(const struct sr_scrubber_options *options);
/* Wait for the slice that runs, note how far the pass is, and free @scrubber. NULL is fine. */
void sr_scrubber_stop(struct sr_scrubber *scrubber);

/* Take rate and interval of @config, within a minute. Any thread. */
void sr_scrubber_configure(struct sr_scrubber *scrubber, const struct sr_config *config);

#endif
