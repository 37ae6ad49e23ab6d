/* SPDX-License-Identifier: Apache-2.0
 *
 * Examines the text of an identity token, without verifying it. The mutex is not needed.
 */
#ifndef SR_CLIENT_LIB_TOKEN_TEXT_H
#define SR_CLIENT_LIB_TOKEN_TEXT_H

#include <stdbool.h>
#include <stdint.h>

#define TOKEN_TEXT_RULE "1 to 16,384 ASCII characters, without spaces or control characters"

/* Whether @token follows TOKEN_TEXT_RULE, so that it can be sent as metadata. */
bool token_text_is_valid(const char *token);
/* Removes the white space at both ends of @token. */
void token_text_trim(char *token);
/* Returns the claim `exp` in milliseconds since 1970, rounded down to seconds; 0: it is unknown. */
uint64_t token_text_expiry_ms(const char *token);

#endif
