/* SPDX-License-Identifier: Apache-2.0
 *
 * Tracks connections that have not yet authenticated. Any host can open them, so their number is
 * limited. At the limit, a new connection evicts another, chosen as follows:
 *
 *   1. one from the host with the most pending handshakes
 *   2. among those, one that has not sent anything yet
 *   3. among those, the oldest
 *
 * The newest quarter is never evicted. An attacker therefore cannot lock out a client that sends
 * promptly, whether with idle connections or with many.
 *
 * Everything runs on the thread that owns the connections.
 */
#ifndef SR_NODE_NET_HANDSHAKES_H
#define SR_NODE_NET_HANDSHAKES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>

#define SR_HOST_SLOTS 1024

/* Embedded in the connection. */
struct sr_handshake {
    struct sr_handshake *previous; /* older */
    struct sr_handshake *next;
    int fd;
    uint16_t host; /* from sr_host_slot */
    bool is_pending;
    bool has_sent_data; /* updated only when choosing a connection to evict */
};

struct sr_handshakes {
    struct sr_handshake *oldest;
    struct sr_handshake *newest;
    size_t count;
    size_t slots;
    uint16_t held[SR_HOST_SLOTS]; /* pending handshakes, by sr_host_slot */
};

/* Hashes the host of @address to a number below SR_HOST_SLOTS. The port is ignored, and an IPv6 /64
 * counts as one host, because one host can use all of it. Hosts can collide, but an attacker cannot
 * predict which. */
uint16_t sr_host_slot(const struct sockaddr *address);
/* The same for the peer of the socket @fd. */
uint16_t sr_host_slot_of(int fd);

/* Adds @handshake, whose fd and host must be set. Returns the evicted handshake, which the caller
 * must close, or NULL. */
struct sr_handshake *sr_handshakes_add(struct sr_handshakes *handshakes,
                                       struct sr_handshake *handshake);
/* Counts @handshake for @host from now on, which a load balancer has named as its client. */
void sr_handshakes_move(struct sr_handshakes *handshakes, struct sr_handshake *handshake,
                        uint16_t host);
/* Removes @handshake after it has authenticated or closed. Does nothing if already removed. */
void sr_handshakes_remove(struct sr_handshakes *handshakes, struct sr_handshake *handshake);

#endif
