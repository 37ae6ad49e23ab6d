/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps the client's identity token current. The token itself is in struct login.
 */
#ifndef SR_CLIENT_LIB_TOKEN_RENEWAL_H
#define SR_CLIENT_LIB_TOKEN_RENEWAL_H

#include "client/lib/call.h"
#include "client/lib/token/fetch.h"

struct token_renewal {
    struct token_source source;
    struct token_fetch *fetch;  /* the renewal that is running, or NULL */
    uint64_t started, finished; /* count the renewals */
    uint64_t started_ms;        /* of the last one */
    uint64_t due_ms;            /* of the next one */
    bool is_rejected;           /* the current token, since the last renewal started */
    struct sr_err failure;      /* of the last renewal */
    char probe_rejection[256];  /* of the current token; "": none */
};

bool token_has_source(const struct strongroom *client);
/* Whether the client has a source, which has not returned a token yet. It must then send nothing,
 * because the call would get the rights of the certificate. */
bool token_is_missing(const struct strongroom *client);
/* Takes the result of a renewal that has finished, and starts one that is due. */
void token_renew_if_due(struct strongroom *client);
/* Whether the queued @call must wait for a renewal. */
bool token_is_awaited(const struct call *call);
/* Returns whether @call, rejected with @error, should be retried because of one of its tokens. */
bool token_should_retry(struct call *call, enum sr_api_error error);

#endif
