/* SPDX-License-Identifier: Apache-2.0
 *
 * Seals this process (decision 0065). A thread of its own does it, and waits for no other thread,
 * no disk and no member.
 */
#ifndef SR_NODE_SEAL_SEAL_H
#define SR_NODE_SEAL_SEAL_H

#include <stdatomic.h>

#include "node/datadir/seal_marker.h"

/* In the environment of the program that follows. */
#define SR_SEAL_DIR_VARIABLE  "STRONGROOM_SEALED_DIR"
#define SR_SEAL_NOTE_VARIABLE "STRONGROOM_SEALED_NOTE"
/* A note begins with this once the audit has it. */
#define SR_SEAL_AUDITED "recorded "
/* How long the answer and the audit entry have, before the process ends. */
#define SR_SEAL_GRACE_MS 300

/* Call it first: from now on SIGUSR2 is remembered. */
void sr_seal_listen(void);
/* Those that came while the node was sealed have had their way. Before sr_seal_arm. */
void sr_seal_discard_signals(void);
/* Start the thread, which also seals at SIGUSR2. @argv is that of main. Call it once. */
void sr_seal_arm(char **argv, const char *data_dir);
/* Begin, unless that has happened. Returns at once. Any thread. */
void sr_seal_begin(const char *actor, const char *reason);
/* True from then on. */
const atomic_bool *sr_seal_flag(void);
/* Who began it, when and why. NULL: nobody has, or the audit knows it already. Any thread. */
const char *sr_seal_pending_audit(void);
/* The audit has taken that. */
void sr_seal_set_audited(void);
/* Go back to the seal with the note @text at once, after an unseal has failed. */
_Noreturn void sr_seal_again(const char *text);
/* Call it before the process ends: a seal that has begun must outlast it. */
void sr_seal_finish(void);

#endif
