/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the expiry of a token without a JSON parser, on which the library does not depend. The
 * expiry only schedules the renewal, so a wrong one costs at most a retry.
 */
#include "client/lib/token/text.h"

#include <stdlib.h>

#include "base/base64.h"
#include "client/lib/strongroom_types.h"

#define WHITE_SPACE " \t\r\n"

bool token_text_is_valid(const char *token)
{
    size_t size = 0;
    while (token[size] > ' ' && token[size] <= '~') {
        size++;
    }
    return token[size] == 0 && size >= 1 && size <= STRONGROOM_TOKEN_MAX;
}

void token_text_trim(char *token)
{
    const char *start = token + strspn(token, WHITE_SPACE);
    size_t size = strlen(start);
    while (size > 0 && strchr(WHITE_SPACE, start[size - 1]) != NULL) {
        size--;
    }
    memmove(token, start, size);
    token[size] = 0;
}

/* Returns what follows the JSON string whose opening quote is at @at. */
static const char *skip_string(const char *at)
{
    at++;
    while (*at != 0 && *at != '"') {
        at += at[0] == '\\' && at[1] != 0 ? 2 : 1;
    }
    return *at == 0 ? at : at + 1;
}

/* A nested object, such as the claim `act`, can have an `exp` of its own. */
static uint64_t find_expiry_seconds(const char *at)
{
    static const char name[] = "\"exp\"";
    int depth = 0;
    while (*at != 0) {
        bool is_name = depth == 1 && strncmp(at, name, strlen(name)) == 0;
        depth += (*at == '{') - (*at == '}');
        /* Strings are skipped whole, so that a brace or a name inside one does not count. */
        at = *at == '"' ? skip_string(at) : at + 1;
        at += strspn(at, WHITE_SPACE);
        if (is_name && *at == ':') {
            return strtoull(at + 1, NULL, 10);
        }
    }
    return 0;
}

uint64_t token_text_expiry_ms(const char *token)
{
    const char *dot = strchr(token, '.');
    /* A token need not be a JWT, which is header.payload.signature. */
    if (dot == NULL) {
        return 0;
    }
    struct sr_bytes payload = {(const uint8_t *)dot + 1, strcspn(dot + 1, ".")};
    /* The decoder would abort if it had to allocate and failed. */
    SR_AUTO(sr_buf_wipe) struct sr_buf claims = {0};
    if (!sr_buf_try_reserve(&claims, payload.size + 8) || !sr_base64_decode(payload, &claims) ||
        !sr_buf_try_append(&claims, "", 1)) {
        return 0;
    }
    uint64_t seconds = find_expiry_seconds((const char *)claims.data);
    return seconds <= INT64_MAX / 1000 ? seconds * 1000 : 0;
}
