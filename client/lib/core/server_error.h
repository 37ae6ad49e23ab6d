/* SPDX-License-Identifier: Apache-2.0
 *
 * Holds what a server has stated about an error (docs/reference/errors.md). The struct has no
 * pointers, so a stream, an upload, or a login can keep a copy for the calls that it fails later.
 */
#ifndef SR_CLIENT_LIB_CORE_SERVER_ERROR_H
#define SR_CLIENT_LIB_CORE_SERVER_ERROR_H

#include "proto/failure.h"

#define SERVER_ERROR_DETAILS_MAX 4 /* further ones are dropped */

struct server_error {
    char reason[64];         /* "": none, and then only `known` and `detail_count` are valid */
    enum sr_api_error known; /* SR_API_NONE also for a reason that is newer than this library */
    enum sr_api_outcome outcome;
    enum sr_retry_at retry;
    bool is_settled;
    size_t detail_count;
    struct {
        char name[64];
        char value[128];
    } details[SERVER_ERROR_DETAILS_MAX];
};

static inline void server_error_clear(struct server_error *error)
{
    error->reason[0] = 0;
    error->known = SR_API_NONE;
    error->detail_count = 0;
}

/* Sets @error to what proto/api_error.h declares for @known. SR_API_NONE clears it. */
void server_error_set(struct server_error *error, enum sr_api_error known);
/* Sets @error from the untrusted value of grpc-status-details-bin, or clears it if that has no
 * valid ErrorInfo of Strongroom. Returns false if out of memory. */
bool server_error_parse(struct server_error *error, struct sr_bytes trailer);

#endif
