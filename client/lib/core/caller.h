/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates the end user and the purpose on whose behalf an application calls.
 */
#ifndef SR_CLIENT_LIB_CORE_CALLER_H
#define SR_CLIENT_LIB_CORE_CALLER_H

#include "client/lib/core/client.h"
#include "client/lib/token/text.h"

#define CALLER_END_USER_RULE                                                                       \
    "the end user's token excludes on-behalf-of, and must have " TOKEN_TEXT_RULE

/* Whether @caller, which may be NULL, can be sent as metadata. */
bool caller_is_valid(const struct strongroom_caller *caller);
/* Whether @caller, which may be NULL, follows CALLER_END_USER_RULE. */
bool caller_end_user_is_valid(const struct strongroom_caller *caller);
/* Returns the end user's token of @caller, or the client's if @caller is NULL. NULL: it has none.
 */
const char *caller_end_user_token(const struct strongroom *client,
                                  const struct strongroom_caller *caller);

#endif
