/* SPDX-License-Identifier: Apache-2.0
 *
 * Directory helpers for the simulator.
 */
#ifndef SR_TESTS_SIMULATION_FILES_H
#define SR_TESTS_SIMULATION_FILES_H

void files_make_dir(const char *path);
/* Removes a directory and its files. It must have no subdirectories. */
void files_remove_dir(const char *path);
/* Removes a directory and everything below it. */
void files_remove_tree(const char *path);

/* Copies the files of @from into the existing directory @to. */
void files_copy(const char *from, const char *to);

#endif
