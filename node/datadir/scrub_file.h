/* SPDX-License-Identifier: Apache-2.0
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
    bool is_running;
    struct sr_scrub store;
    uint64_t log_below; /* the store is done, segments below this number are left; 0: not yet */
};

/* Reads the file in @state_dir. If it is missing or corrupt, @ret is zeroed. */
void sr_scrub_file_read(const char *state_dir, struct sr_scrub_progress *ret);
/* Replace the file. A failure is logged, and has no other consequence. */
void sr_scrub_file_write(const char *state_dir, const struct sr_scrub_progress *progress);

#endif
