/* SPDX-License-Identifier: Apache-2.0
 *
 * Decodes the google.rpc.ErrorInfo of a response. A value that is missing, or that only a newer
 * server knows, gets the safe meaning: the outcome is unknown, and the call is not retried.
 */
#include "client/lib/core/server_error.h"

#include <stdio.h>
#include <string.h>

#include "base/base64.h"
#include "proto/error_info.pb-c.h"
#include "proto/message.h"

#define ARENA_BYTES_MAX ((size_t)16 << 20)

void server_error_set(struct server_error *error, enum sr_api_error known)
{
    const struct sr_failure declared = sr_failure_of(known, NULL);
    *error = (struct server_error){.known = known,
                                   .outcome = declared.outcome,
                                   .retry = declared.retry,
                                   .is_settled = declared.is_settled};
    if (known != SR_API_NONE) {
        snprintf(error->reason, sizeof(error->reason), "%s", sr_api_error_name(known));
    }
}

/* Copies as much of @text as fits. Applications may log it, so it keeps only printable ASCII. */
static void copy_printable(char *out, size_t capacity, const char *text)
{
    size_t size = strnlen(text, capacity - 1);
    for (size_t i = 0; i < size; i++) {
        out[i] = (char)(text[i] >= ' ' && text[i] <= '~' ? text[i] : '?');
    }
    out[size] = 0;
}

static void add_metadata(struct server_error *error, const char *key, const char *value)
{
    /* These three control retries, and the rest are details for the application. */
    if (strcmp(key, "outcome") == 0) {
        for (enum sr_api_outcome each = 0; each <= SR_OUTCOME_APPLIED; each++) {
            error->outcome = strcmp(value, sr_api_outcome_name(each)) == 0 ? each : error->outcome;
        }
    } else if (strcmp(key, "retry") == 0) {
        for (enum sr_retry_at each = 0; each <= SR_RETRY_AT_OTHER_NODE; each++) {
            error->retry = strcmp(value, sr_retry_at_name(each)) == 0 ? each : error->retry;
        }
    } else if (strcmp(key, "settled") == 0) {
        error->is_settled = strcmp(value, "true") == 0;
    } else if (error->detail_count < SERVER_ERROR_DETAILS_MAX) {
        size_t i = error->detail_count++;
        copy_printable(error->details[i].name, sizeof(error->details[i].name), key);
        copy_printable(error->details[i].value, sizeof(error->details[i].value), value);
    }
}

/* Returns the ErrorInfo of the @packed status, or NULL. Proxies may add details of their own. */
static const Strongroom__ErrorInfo *find_info(struct sr_bytes packed, struct sr_arena *arena,
                                              struct sr_err *err)
{
    const Strongroom__ErrorStatus *status = (const Strongroom__ErrorStatus *)sr_message_unpack(
        &strongroom__error_status__descriptor, arena, packed.data, packed.size, err);
    for (size_t i = 0; status != NULL && i < status->n_details; i++) {
        const Strongroom__ErrorStatus__Detail *detail = status->details[i];
        if (strcmp(detail->type_url, SR_ERROR_INFO_TYPE) != 0 || detail->value.len == 0) {
            continue;
        }
        const Strongroom__ErrorInfo *info = (const Strongroom__ErrorInfo *)sr_message_unpack(
            &strongroom__error_info__descriptor, arena, detail->value.data, detail->value.len, err);
        if (info != NULL && strcmp(info->domain, SR_ERROR_INFO_DOMAIN) == 0) {
            return info;
        }
    }
    return NULL;
}

bool server_error_parse(struct server_error *error, struct sr_bytes trailer)
{
    *error = (struct server_error){.outcome = SR_OUTCOME_UNKNOWN, .retry = SR_RETRY_AT_NO_NODE};
    /* The decoder would abort if it had to allocate and failed, which a library must not do. */
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    if (!sr_buf_try_reserve(&packed, trailer.size + 8)) {
        return false;
    }
    SR_AUTO(sr_arena_close) struct sr_arena arena;
    sr_arena_init(&arena, ARENA_BYTES_MAX);
    struct sr_err err = {0};
    const Strongroom__ErrorInfo *info =
        sr_base64_decode(trailer, &packed) ? find_info(sr_buf_bytes(&packed), &arena, &err) : NULL;
    if (info == NULL) {
        /* A malformed trailer counts as none, and the error is then classified by its gRPC code. */
        return err.status != SR_LIMIT;
    }
    copy_printable(error->reason, sizeof(error->reason), info->reason);
    error->known = sr_api_error_of_name(info->reason);
    for (size_t i = 0; i < info->n_metadata; i++) {
        add_metadata(error, info->metadata[i]->key, info->metadata[i]->value);
    }
    return true;
}
