/* SPDX-License-Identifier: Apache-2.0
 *
 * Replaces the node's state with a received snapshot (storage/snapshot/snapshot.h). This happens
 * only at startup.
 *
 *   DIR/incoming/state/     what a writer stages
 *   DIR/incoming/complete   the snapshot is complete, verified, and synced; written last
 *
 *   staged ─sr_incoming_complete─► complete ─startup: sr_install─►
 *     state/ renamed to replaced/ ─► staged state renamed to state/ ─► log restarted after it
 *
 * Every step is a rename or is idempotent. A crash therefore leaves either the old state or the new
 * one, and the next startup resumes.
 */
#ifndef SR_NODE_DATADIR_INSTALL_H
#define SR_NODE_DATADIR_INSTALL_H

#include <stdbool.h>

#include "node/datadir/datadir.h"
#include "storage/mvcc/store.h"
#include "storage/raftlog/raftlog.h"

/* Make DIR/incoming/state if it is missing, and return its path. A writer stages the snapshot
 * there. SR_EXISTS: a complete snapshot already waits to be installed. SR_IO, SR_NO_SPACE. */
int sr_incoming_open(const struct sr_datadir *dir, char ret_path[PATH_MAX], struct sr_err *err);
/* The writer has finished and is closed: mark the snapshot as complete. The next start installs it.
 * Synced when it returns. */
int sr_incoming_complete(const struct sr_datadir *dir, struct sr_err *err);
bool sr_incoming_is_complete(const struct sr_datadir *dir);
/* Remove DIR/incoming and all that is in it. It may be missing. */
int sr_incoming_discard(const struct sr_datadir *dir, struct sr_err *err);

/* Overwrites the subject key files of a closed state that is about to be deleted, so that the keys
 * do not stay in free blocks (storage/mvcc/erasure/subject_file.h). Blocks. The directory may be
 * missing. SR_IO: it cannot be listed. Errors of single files are ignored. */
int sr_shred_subject_keys(const char *state_path, struct sr_err *err);

struct sr_install_options {
    struct sr_store_options store; /* dir is ignored */
    struct sr_raftlog_options log;
};

/* Installs the complete snapshot in DIR/incoming, if there is one. Call it at every startup, before
 * the state and log are opened. A snapshot that is unreadable or behind the log is deleted. An
 * incomplete one is left to the receiver. Its errors are those of opening the store and the log. */
int sr_install(const struct sr_datadir *dir, const struct sr_install_options *options,
               struct sr_err *err);

#endif
