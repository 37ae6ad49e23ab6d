/* SPDX-License-Identifier: Apache-2.0
 *
 * What blocking.c and blocking_relay.c share.
 */
#ifndef SR_NODE_NET_BLOCKING_INTERNAL_H
#define SR_NODE_NET_BLOCKING_INTERNAL_H

#include "node/net/address.h"
#include "node/net/blocking.h"
#include "node/net/tls_internal.h"

#define BLOCKING_POLL_MS 100

struct sr_blocking {
    int fd;
    SSL *ssl;
    struct sr_tls *tls; /* set when the handshake is done */
    struct tls_validation validation;
    const atomic_bool *stop;
    bool is_broken;
    char server_name[SR_HOST_TEXT_MAX];
    char address[SR_ADDRESS_TEXT_MAX];
};

/* Returns SR_OK, or the reason why the connection must be closed now. */
int blocking_check(struct sr_blocking *blocking, struct sr_err *err);
/* Handles the unsuccessful result @done of an SSL call. SR_OK: the socket is ready, so retry.
 * Otherwise @err has the cause. */
int blocking_wait_or_fail(struct sr_blocking *blocking, int done, uint64_t deadline_ms,
                          struct sr_err *err);

#endif
