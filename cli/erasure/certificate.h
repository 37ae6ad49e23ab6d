/* SPDX-License-Identifier: Apache-2.0
 *
 * Prints the evidence of an erasure.
 */
#ifndef SR_CLI_ERASURE_CERTIFICATE_H
#define SR_CLI_ERASURE_CERTIFICATE_H

#include "cli/core/command.h"

/* Runs `strongroom erase certificate`. Returns the exit code. */
int erase_certificate(struct command_context *ctx);
/* Runs `strongroom erase verify`, and returns the exit code. */
int erase_verify(struct command_context *ctx);

#endif
