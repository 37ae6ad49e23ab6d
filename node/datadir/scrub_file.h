/* SPDX-License-Identifier: Apache-2.0
 *
 * The scrub is the slow background check of the database and the Raft log for corruption.
 *
 * DIR/state/scrub stores the scrub's progress, so that a node that restarts often still completes a
 * pass. It is next to the database, and is deleted when a snapshot replaces that. Losing it only
 * restarts the pass.
 */
#ifndef SR_NODE_DATADIR_SCRUB_FILE_H
#define SR_NODE_DATADIR_SCRUB_FILE_H

#include "storage/mvcc/scrub.h"

struct sr_scrub_progress {
    uint64_t completed_ms; /* when the last pass finished, since 1970; 0: never */
    /* A pass has begun, and continues after a restart without waiting for the interval. */
    bool is_running;
    /* The position in the database, which is checked first. */
    struct sr_scrub store;
    /* 0 until the database is done. After that, the log segments below this number are left. */
    uint64_t log_below;
};

/* Reads the file in @state_dir. If it is missing or corrupt, @ret is zeroed. */
void sr_scrub_file_read(const char *state_dir, struct sr_scrub_progress *ret);
/* Replaces the file. A failure is only logged, because a full disk must not stop the scrub. */
void sr_scrub_file_write(const char *state_dir, const struct sr_scrub_progress *progress);

#endif
