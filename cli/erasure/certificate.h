/* SPDX-License-Identifier: Apache-2.0
 *
 * Prints the evidence of an erasure.
 */
#ifndef SR_CLI_ERASURE_CERTIFICATE_H
#define SR_CLI_ERASURE_CERTIFICATE_H

#include "cli/core/command.h"
#include "cli/util/output.h"
#include "proto/review.pb-c.h"

/* Returns a new reference to the JSON form of @erasure, which is about @subject. */
json_t *erase_certificate_json(struct strongroom_bytes subject,
                               const Strongroom__V1__DescribeErasureResponse *erasure);
/* Prints it as text, without its signer. */
void erase_certificate_print(struct strongroom_bytes subject,
                             const Strongroom__V1__DescribeErasureResponse *erasure);

/* Runs `strongroom erase certificate`. Returns the exit code. */
int erase_certificate(struct command_context *ctx);
/* Runs `strongroom erase verify`, and returns the exit code. */
int erase_verify(struct command_context *ctx);

#endif
