/* SPDX-License-Identifier: Apache-2.0
 *
 * Replaces this process with a fresh one that keeps only its process ID, and wipes its memory.
 */
#ifndef SR_NODE_SEAL_WIPE_H
#define SR_NODE_SEAL_WIPE_H

/* Reserves a thread and two descriptors in advance. Call it once. */
void sr_wipe_prepare(void);
/* Re-executes this process's binary, even if its file was replaced, and overwrites the old memory.
 * It does not wait for other threads. The new process inherits the caller's signal mask, and has a
 * child to reap. Not on the main thread. On failure, the process exits with @exit_code. */
_Noreturn void sr_wipe_and_exec(char *const argv[], char *const envp[], int exit_code);

#endif
