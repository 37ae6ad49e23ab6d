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

const char *sr_api_error_detail_name(enum sr_api_error error)
{
    switch (error) {
    case SR_API_INDEX_DUPLICATE:
    case SR_API_INDEX_VALUE:
    case SR_API_INDEX_LIMIT:
    case SR_API_INDEX_TIME:
    case SR_API_INDEX_SUSPENDED:
        return "index";
    case SR_API_ACCESS_PENDING:
        return "pending_id";
    case SR_API_SHARE_EXCEEDED:
    case SR_API_THROTTLED:
        return "resource";
    case SR_API_TIME_COMPACTED:
        return "oldest_time";
    case SR_API_OTHER_CLUSTER:
        return "generation";
    case SR_API_POSITION_REPLACED:
        return "fork_revision";
    default:
        return NULL;
    }
}

bool sr_api_error_is_from_etcd(enum sr_api_error error)
{
    static const char prefix[] = "etcdserver: ";
    return strncmp(sr_api_error_text(error), prefix, strlen(prefix)) == 0;
}

enum sr_api_error sr_api_error_of_name(const char *name)
{
    for (enum sr_api_error error = 0; error < SR_API_ERROR_COUNT; error++) {
        if (strcmp(name, errors[error].name) == 0) {
            return error;
        }
    }
    return SR_API_NONE;
}

enum sr_api_error sr_api_error_of_etcd_text(const char *text)
{
    for (enum sr_api_error error = 0; error < SR_API_ERROR_COUNT; error++) {
        if (sr_api_error_is_from_etcd(error) && strcmp(text, errors[error].text) == 0) {
            return error;
        }
    }
    return SR_API_NONE;
}
