/* SPDX-License-Identifier: Apache-2.0
 *
 * Maps API errors to their gRPC codes, retry classes, and messages.
 */
#include "proto/api_error.h"

#include <string.h>

#include "base/check.h"

static const struct {
    enum sr_grpc_code code;
    enum sr_retry_class retry;
    const char *text;
    const char *name;
} errors[] = {
#define X(name, code, retry, text) {SR_GRPC_##code, SR_RETRY_##retry, text, #name},
    SR_API_ERRORS(X)
#undef X
};

enum sr_grpc_code sr_api_error_code(enum sr_api_error error)
{
    sr_check((unsigned)error < SR_API_ERROR_COUNT);
    return errors[error].code;
}

enum sr_retry_class sr_api_error_retry(enum sr_api_error error)
{
    sr_check((unsigned)error < SR_API_ERROR_COUNT);
    return errors[error].retry;
}

const char *sr_api_error_text(enum sr_api_error error)
{
    sr_check((unsigned)error < SR_API_ERROR_COUNT);
    return errors[error].text;
}

const char *sr_api_error_name(enum sr_api_error error)
{
    sr_check((unsigned)error < SR_API_ERROR_COUNT);
    return errors[error].name;
}

enum sr_api_error sr_api_error_of_text(const char *text)
{
    for (unsigned i = 0; i < SR_API_ERROR_COUNT; i++) {
        if (strcmp(text, errors[i].text) == 0) {
            return (enum sr_api_error)i;
        }
    }
    static const enum sr_api_error detailed[] = {
        SR_API_TIME_COMPACTED,  SR_API_SHARE_EXCEEDED, SR_API_THROTTLED,
        SR_API_INDEX_DUPLICATE, SR_API_INDEX_VALUE,    SR_API_INDEX_LIMIT,
        SR_API_INDEX_TIME,      SR_API_INDEX_INVALID,  SR_API_ACCESS_PENDING};
    for (size_t i = 0; i < sizeof(detailed) / sizeof(detailed[0]); i++) {
        const char *start = errors[detailed[i]].text;
        if (strncmp(text, start, strlen(start)) == 0) {
            return detailed[i];
        }
    }
    return SR_API_NONE;
}
