/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements `strongroom export --subject`.
 */
#ifndef SR_CLI_KV_EXPORT_SUBJECT_H
#define SR_CLI_KV_EXPORT_SUBJECT_H

#include "cli/core/command.h"

/* Writes the export that the options of @ctx select. Returns an exit code. */
int export_subject(struct command_context *ctx);

#endif
