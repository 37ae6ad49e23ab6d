/* SPDX-License-Identifier: Apache-2.0
 *
 * Seals this process (decision 0065). A dedicated thread does this without waiting for any other
 * thread, disk, or member.
 */
#ifndef SR_NODE_SEAL_SEAL_H
#define SR_NODE_SEAL_SEAL_H

#include <semaphore.h>
#include <stdatomic.h>

#include "node/datadir/seal_marker.h"

/* Passed in the environment of the re-executed process. */
#define SR_SEAL_DIR_VARIABLE  "STRONGROOM_SEALED_DIR"
#define SR_SEAL_NOTE_VARIABLE "STRONGROOM_SEALED_NOTE"
/* The prefix of a note that is already in the audit log. */
#define SR_SEAL_AUDITED "recorded "
/* The time allowed for the response and the audit entry before the process re-executes. */
#define SR_SEAL_GRACE_MS 300

/* Installs the seal signal handler. Call this first. From then on SIGUSR2 is queued. */
void sr_seal_listen(void);
/* Discards signals that arrived while the node was already sealed. Call it before sr_seal_arm. */
void sr_seal_discard_signals(void);
/* Returns the arguments that the kernel passed to /proc/self/exe, ending with NULL. They differ
 * from those of main if that file is the dynamic loader, as it is in the release tarball. Main
 * thread. */
char *const *sr_seal_arguments(void);
/* Start the thread, which also seals at SIGUSR2. Call it once. */
void sr_seal_arm(const char *data_dir);
/* Starts sealing, unless it has already started. Does not block. Thread-safe. */
void sr_seal_begin(const char *actor, const char *reason);
/* Posts @observer when sealing starts. It replaces any earlier one; NULL: none. Thread-safe. */
void sr_seal_set_observer(sem_t *observer);
/* True once sealing has started. */
const atomic_bool *sr_seal_flag(void);
/* The actor, time, and reason of the seal. NULL: not sealing, or already audited. Thread-safe. */
const char *sr_seal_pending_audit(void);
/* Records that the audit log has that note. */
void sr_seal_set_audited(void);
/* Immediately seals again with the note @text, after a failed unseal. */
_Noreturn void sr_seal_again(const char *text);
/* Call it before the process exits, so that a seal in progress persists. */
void sr_seal_finish(void);

#endif
