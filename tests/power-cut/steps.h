/* SPDX-License-Identifier: Apache-2.0
 *
 * Lets a writer cut the power before one of its own steps: a write, a sync, or a deletion, also of
 * LMDB. It replaces those functions of libc. The writer must have only one thread meanwhile.
 */
#ifndef SR_TESTS_POWER_CUT_STEPS_H
#define SR_TESTS_POWER_CUT_STEPS_H

/* Cuts the power of the file system of @dir after @steps further steps. @flag is that of
 * EXT4_IOC_SHUTDOWN. Both are decimal numbers. */
void cut_after(const char *dir, const char *steps, const char *flag);
/* After cut_after: cuts the power now, prints @name, and exits. */
_Noreturn void cut(const char *name);

#endif
