/* SPDX-License-Identifier: Apache-2.0
 *
 * Leaves nothing of this process but its id.
 */
#ifndef SR_NODE_SEAL_WIPE_H
#define SR_NODE_SEAL_WIPE_H

/* Get a thread and two descriptors for it, while there are some. Call it once. */
void sr_wipe_prepare(void);
/* Run the binary of this process again, even if its file was replaced, and overwrite the memory
 * that it had. It does not wait for other threads. The new program begins with the caller's signal
 * mask, and has a child to reap. Not on the main thread. If that fails, the process ends with
 * @exit_code. */
_Noreturn void sr_wipe_and_exec(char *const argv[], char *const envp[], int exit_code);

#endif
