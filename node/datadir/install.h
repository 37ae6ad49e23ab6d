/* SPDX-License-Identifier: Apache-2.0
 *
 * Replaces the node's state with a snapshot, which a member receives from the leader when it is too
 * far behind for the log (storage/snapshot/snapshot.h). A running node only stages it, and then
 * restarts. It is installed at startup, when no thread uses the state or the log.
 *
 *   DIR/incoming/state/     what a writer stages
 *   DIR/incoming/complete   the snapshot is complete, verified, and synced; written last
 *
 *   staged ─sr_incoming_complete─► complete ─startup: sr_install─►
 *     state/ renamed to replaced/ ─► staged state renamed to state/ ─► log restarted after it
 *
 * Every step is a rename or is idempotent. After a crash, the next startup resumes from the files
 * that exist, so the node never runs on a mixture of the two states.
 */
#ifndef SR_NODE_DATADIR_INSTALL_H
#define SR_NODE_DATADIR_INSTALL_H

#include <stdbool.h>

#include "node/datadir/datadir.h"
#include "storage/mvcc/store.h"
#include "storage/raftlog/raftlog.h"

/* Creates DIR/incoming/state if it is missing, and returns its path. A writer stages the snapshot
 * there. Existing files are kept, so that an interrupted transfer resumes. SR_EXISTS: a complete
 * snapshot already waits to be installed. Other errors are SR_IO and SR_NO_SPACE. */
int sr_incoming_open(const struct sr_datadir *dir, char ret_path[PATH_MAX], struct sr_err *err);
/* Durably marks the snapshot as complete, so that the next start installs it. The writer must have
 * finished and be closed. */
int sr_incoming_complete(const struct sr_datadir *dir, struct sr_err *err);
bool sr_incoming_is_complete(const struct sr_datadir *dir);
/* Removes DIR/incoming, which may be missing, and overwrites the subject keys in it. */
int sr_incoming_discard(const struct sr_datadir *dir, struct sr_err *err);

/* Overwrites the subject key files of a closed state that is about to be deleted, so that the keys
 * do not stay in free blocks (storage/mvcc/erasure/subject_file.h). Blocks. The directory may be
 * missing. SR_IO: it cannot be listed. Errors of single files are ignored. */
int sr_shred_subject_keys(const char *state_path, struct sr_err *err);

struct sr_install_options {
    struct sr_store_options store; /* dir is ignored */
    struct sr_raftlog_options log;
    /* Check all pages and records of the snapshot first, whatever store.check_bytes_max is. */
    bool checks_fully;
};

/* Installs the complete snapshot in DIR/incoming, if there is one. Call it at every startup, before
 * the state and log are opened. While the old state is in place, a snapshot that is unreadable or
 * behind the log is deleted. So is one on a standby that has detached for a promotion, which relies
 * on its position. An incomplete one is left to the receiver, which can resume it. Errors: SR_IO,
 * SR_NO_SPACE, and those of the store and the log. */
int sr_install(const struct sr_datadir *dir, const struct sr_install_options *options,
               struct sr_err *err);

#endif
