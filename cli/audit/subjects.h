/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom audit subjects`.
 */
#ifndef SR_CLI_AUDIT_SUBJECTS_H
#define SR_CLI_AUDIT_SUBJECTS_H

#include "cli/core/command.h"

/* Prints the subjects that the options' identity or end user has read. Returns the exit code. */
int audit_subjects(struct command_context *ctx);

#endif
