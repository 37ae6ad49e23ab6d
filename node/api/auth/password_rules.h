/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates passwords against the policy's login rules. Thread-safe.
 */
#ifndef SR_NODE_API_AUTH_PASSWORD_RULES_H
#define SR_NODE_API_AUTH_PASSWORD_RULES_H

#include <stdbool.h>

#include "storage/policy/policy.h"

#define SR_PASSWORD_TEXT_MAX 160

/* Whether @user may have @password. If not, @text gets the error message. */
bool sr_password_validate(const struct sr_login_rules *rules, const char *user,
                          const char *password, char text[SR_PASSWORD_TEXT_MAX]);

#endif
