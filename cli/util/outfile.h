/* SPDX-License-Identifier: Apache-2.0
 *
 * Writes a command's output to a new file, which gets its final name only once it is complete and
 * synced. A partial export therefore cannot be mistaken for a complete one.
 */
#ifndef SR_CLI_OUTFILE_H
#define SR_CLI_OUTFILE_H

#include <stdbool.h>
#include <stdio.h>

/* Writes to @out, and stops when ferror(@out) is set. Prints other errors. Returns an exit code. */
typedef int outfile_writer(void *arg, FILE *out);

/* Runs @writer on the new file @path, or on standard output if that is NULL. Prints errors in the
 * name of @command, and returns an exit code. */
int outfile_write(const char *command, const char *path, outfile_writer *writer, void *arg);
/* Renames a file, unless @to exists. False: errno has the cause. */
bool outfile_rename(const char *from, const char *to);

#endif
