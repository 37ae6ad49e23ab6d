/* SPDX-License-Identifier: Apache-2.0
 *
 * Overwrites a file that held keys.
 */
#ifndef SR_BASE_SHRED_H
#define SR_BASE_SHRED_H

/* Overwrites the file @fd, which held keys, with zeros and syncs it. Best effort: not every disk
 * overwrites in place, and errors are ignored. */
void sr_shred(int fd);

#endif
