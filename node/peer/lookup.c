/* SPDX-License-Identifier: Apache-2.0
 *
 * Resolves the host name in a member's address for one connection attempt. The result is discarded
 * if the member has moved or been removed in the meantime.
 */
#include "base/check.h"
#include "node/net/address.h"
#include "node/peer/peers_internal.h"

/* A name may have several addresses; each attempt uses the next one. */
static const struct sockaddr *choose_address(const struct addrinfo *found, unsigned attempt)
{
    unsigned count = 0;
    for (const struct addrinfo *at = found; at != NULL; at = at->ai_next) {
        count++;
    }
    sr_check(count > 0);
    for (unsigned skip = attempt % count; skip > 0; skip--) {
        found = found->ai_next;
    }
    return found->ai_addr;
}

static void on_resolved(uv_getaddrinfo_t *lookup, int status, struct addrinfo *found)
{
    struct outgoing *outgoing = lookup->data;
    struct sr_peers *peers = outgoing->peers;
    bool is_wanted = !peers->is_closing && !outgoing->member->is_leaving;
    if (is_wanted && outgoing->is_moved) {
        outgoing_wait(outgoing);
    } else if (is_wanted && status == 0) {
        const struct sockaddr *address = choose_address(found, outgoing->attempts);
        outgoing->member->host_reached = sr_host_slot(address);
        outgoing_connect(outgoing, address);
    } else if (is_wanted) {
        struct sr_err err;
        sr_err_set(&err, SR_NETWORK, "failed to resolve %.255s: %s", outgoing->member->address,
                   uv_strerror(status));
        outgoing_retry_later(outgoing, &err);
    }
    uv_freeaddrinfo(found);
    members_unreference(outgoing->member);
}

void outgoing_resolve(struct outgoing *outgoing)
{
    char host[SR_HOST_TEXT_MAX];
    char port[6];
    sr_check(sr_address_split(outgoing->member->address, host, port, NULL) == SR_OK);
    struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    hints.ai_flags = AI_NUMERICSERV;
    outgoing->state = OUTGOING_RESOLVING;
    outgoing->is_moved = false;
    int failure =
        uv_getaddrinfo(outgoing->peers->loop, &outgoing->lookup, on_resolved, host, port, &hints);
    if (failure != 0) {
        struct sr_err err;
        sr_err_set(&err, SR_NETWORK, "failed to resolve %s: %s", host, uv_strerror(failure));
        outgoing_retry_later(outgoing, &err);
        return;
    }
    outgoing->member->references++;
}
