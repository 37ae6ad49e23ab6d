/* SPDX-License-Identifier: Apache-2.0
 *
 * Encodes a failure for gRPC and for JSON. Both take their metadata from one function, so that the
 * two APIs cannot differ.
 */
#include "proto/failure.h"

#include "base/check.h"
#include "proto/error_info.pb-c.h"
#include "proto/message.h"

#define ENTRIES_MAX 4

struct sr_failure sr_failure_of(enum sr_api_error error, const char *text)
{
    static const struct sr_failure classes[] = {
        [SR_RETRY_NEVER] = {.outcome = SR_OUTCOME_NOT_APPLIED},
        [SR_RETRY_AGAIN] = {.outcome = SR_OUTCOME_NOT_APPLIED, .retry = SR_RETRY_AT_ANY_NODE},
        [SR_RETRY_WHEN_READY] = {.outcome = SR_OUTCOME_NOT_APPLIED, .retry = SR_RETRY_AT_ANY_NODE},
        [SR_RETRY_ELSEWHERE] = {.outcome = SR_OUTCOME_NOT_APPLIED, .retry = SR_RETRY_AT_OTHER_NODE},
        [SR_RETRY_SETTLED] = {.outcome = SR_OUTCOME_NOT_APPLIED, .is_settled = true},
        [SR_RETRY_UNKNOWN] = {.outcome = SR_OUTCOME_UNKNOWN, .retry = SR_RETRY_AT_OTHER_NODE},
        [SR_RETRY_UNDECIDED] = {.outcome = SR_OUTCOME_UNKNOWN},
        [SR_RETRY_APPLIED] = {.outcome = SR_OUTCOME_APPLIED, .is_settled = true},
    };
    struct sr_failure failure = classes[sr_api_error_retry(error)];
    failure.error = error;
    failure.code = sr_api_error_code(error);
    failure.text = text != NULL ? text : sr_api_error_text(error);
    return failure;
}

const char *sr_api_outcome_name(enum sr_api_outcome outcome)
{
    static const char *const names[] = {[SR_OUTCOME_NOT_APPLIED] = "not_applied",
                                        [SR_OUTCOME_UNKNOWN] = "unknown",
                                        [SR_OUTCOME_APPLIED] = "applied"};
    return names[outcome];
}

const char *sr_retry_at_name(enum sr_retry_at retry)
{
    static const char *const names[] = {[SR_RETRY_AT_NO_NODE] = "never",
                                        [SR_RETRY_AT_ANY_NODE] = "any_node",
                                        [SR_RETRY_AT_OTHER_NODE] = "other_node"};
    return names[retry];
}

static Strongroom__ErrorInfo__Entry entry_of(const char *key, const char *value)
{
    sr_check(key != NULL);
    Strongroom__ErrorInfo__Entry entry = STRONGROOM__ERROR_INFO__ENTRY__INIT;
    entry.key = sr_unconst(key);
    entry.value = sr_unconst(value);
    return entry;
}

/* Returns the number of entries. */
static size_t list_metadata(const struct sr_failure *failure,
                            Strongroom__ErrorInfo__Entry out[ENTRIES_MAX])
{
    size_t count = 0;
    out[count++] = entry_of("outcome", sr_api_outcome_name(failure->outcome));
    out[count++] = entry_of("retry", sr_retry_at_name(failure->retry));
    if (failure->is_settled) {
        out[count++] = entry_of("settled", "true");
    }
    if (failure->detail != NULL) {
        out[count++] = entry_of(sr_api_error_detail_name(failure->error), failure->detail);
    }
    return count;
}

void sr_failure_pack(const struct sr_failure *failure, struct sr_buf *out)
{
    Strongroom__ErrorInfo__Entry entries[ENTRIES_MAX];
    Strongroom__ErrorInfo__Entry *metadata[ENTRIES_MAX];
    Strongroom__ErrorInfo info = STRONGROOM__ERROR_INFO__INIT;
    info.reason = sr_unconst(sr_api_error_name(failure->error));
    info.domain = sr_unconst(SR_ERROR_INFO_DOMAIN);
    info.metadata = metadata;
    info.n_metadata = list_metadata(failure, entries);
    for (size_t i = 0; i < info.n_metadata; i++) {
        metadata[i] = &entries[i];
    }

    SR_AUTO(sr_buf_close) struct sr_buf packed_info = {0};
    Strongroom__ErrorStatus__Detail detail = STRONGROOM__ERROR_STATUS__DETAIL__INIT;
    detail.type_url = sr_unconst(SR_ERROR_INFO_TYPE);
    detail.value = sr_binary_from(sr_message_append(&packed_info, &info.base));

    Strongroom__ErrorStatus status = STRONGROOM__ERROR_STATUS__INIT;
    status.code = (int32_t)failure->code;
    status.message = sr_unconst(failure->text);
    status.details = (Strongroom__ErrorStatus__Detail *[]){&detail};
    status.n_details = 1;
    sr_message_append(out, &status.base);
}

void sr_failure_put_details(const struct sr_failure *failure, struct sr_json *json)
{
    Strongroom__ErrorInfo__Entry entries[ENTRIES_MAX];
    size_t count = list_metadata(failure, entries);
    sr_json_begin(json, "details", '[');
    sr_json_begin(json, NULL, '{');
    sr_json_text(json, "@type", SR_ERROR_INFO_TYPE);
    sr_json_text(json, "reason", sr_api_error_name(failure->error));
    sr_json_text(json, "domain", SR_ERROR_INFO_DOMAIN);
    sr_json_begin(json, "metadata", '{');
    for (size_t i = 0; i < count; i++) {
        sr_json_text(json, entries[i].key, entries[i].value);
    }
    sr_json_end(json, '}');
    sr_json_end(json, '}');
    sr_json_end(json, ']');
}

const char *sr_grpc_code_name(enum sr_grpc_code code)
{
    static const char *const names[] = {
        "OK",
        "Canceled",
        "Unknown",
        "InvalidArgument",
        "DeadlineExceeded",
        "NotFound",
        "AlreadyExists",
        "PermissionDenied",
        "ResourceExhausted",
        "FailedPrecondition",
        "Aborted",
        "OutOfRange",
        "Unimplemented",
        "Internal",
        "Unavailable",
        "DataLoss",
        "Unauthenticated",
    };
    sr_check((size_t)code < sizeof(names) / sizeof(names[0]));
    return names[code];
}
