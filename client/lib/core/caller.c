/* SPDX-License-Identifier: Apache-2.0
 *
 * Validates a struct strongroom_caller when it enters the library, in a configuration or in the
 * options of a call. Its texts become HTTP/2 headers, so rpc/attempt.c relies on the limits that
 * are checked here. The two checks do not need the mutex.
 */
#include "client/lib/core/caller.h"

#include "proto/attribution.h"

bool caller_is_valid(const struct strongroom_caller *caller)
{
    for (size_t i = 0; caller != NULL && i < 3; i++) {
        const char *text = i == 0   ? caller->on_behalf_of
                           : i == 1 ? caller->purpose
                                    : caller->correlation_id;
        if (text != NULL && !sr_attribution_is_valid(sr_bytes_of(text))) {
            return false;
        }
    }
    /* The server would take an empty end user for none, so the audit log would not name one. */
    return caller == NULL || caller->on_behalf_of == NULL || caller->on_behalf_of[0] != 0;
}

bool caller_end_user_is_valid(const struct strongroom_caller *caller)
{
    return caller == NULL || caller->end_user_token == NULL ||
           (caller->on_behalf_of == NULL && token_text_is_valid(caller->end_user_token));
}

const char *caller_end_user_token(const struct strongroom *client,
                                  const struct strongroom_caller *caller)
{
    /* A call's caller replaces the client's as a whole. Otherwise a call for one person could carry
     * the token of another. */
    if (caller != NULL) {
        return caller->end_user_token;
    }
    return client->end_user_token[0] != 0 ? client->end_user_token : NULL;
}
