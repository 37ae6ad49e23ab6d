/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates passwords against a LoginPolicy (proto/users.proto). Thread-safe.
 */
#ifndef SR_NODE_API_AUTH_PASSWORD_RULES_H
#define SR_NODE_API_AUTH_PASSWORD_RULES_H

#include <stdbool.h>

#include "proto/users.pb-c.h"

#define SR_PASSWORD_TEXT_MAX 160

/* Whether @user may have @password. If not, @text gets the error message. */
bool sr_password_validate(const Strongroom__LoginPolicy *rules, const char *user,
                          const char *password, char text[SR_PASSWORD_TEXT_MAX]);

#endif
