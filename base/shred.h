/* SPDX-License-Identifier: Apache-2.0
 *
 * Overwrites a file that held keys.
 */
#ifndef SR_BASE_SHRED_H
#define SR_BASE_SHRED_H

/* Fill the file @fd with zeros, and sync it. Not every disk overwrites in place, so nothing may
 * rely on this, and errors are ignored. */
void sr_shred(int fd);

#endif
