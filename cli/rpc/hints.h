/* SPDX-License-Identifier: Apache-2.0
 *
 * Chooses the hint that follows the error of a call. The library's own hints are written for
 * programmers, and name no options or commands.
 */
#ifndef SR_CLI_RPC_HINTS_H
#define SR_CLI_RPC_HINTS_H

#include "client/lib/strongroom.h"

#define HINT_TOO_LARGE       "store a large value with `strongroom blob put`"
#define HINT_OUTCOME_UNKNOWN "check whether the change was applied before you repeat it"

/* Returns what the user should do after the failure @result. The text is static, and never NULL. */
const char *hint_for(const struct strongroom_result *result);

#endif
