/* SPDX-License-Identifier: Apache-2.0
 *
 * Guests are connections that have not shown yet who they are. Anybody can open them, so there are
 * few places for them. When all places are taken, a new guest gets the place of another one:
 *
 *   1. one of the host that has the most guests
 *   2. among these, one that has not sent anything yet
 *   3. among these, the oldest
 *
 * The newest quarter is left alone. So an attacker cannot keep out a client that speaks at once,
 * neither with silent connections nor with many of them.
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
    uint16_t host; /* of sr_host_slot */
    bool is_pending;
    bool has_sent_data; /* it sent something; only looked up when somebody has to leave */
};

struct sr_handshakes {
    struct sr_handshake *oldest;
    struct sr_handshake *newest;
    size_t count;
    size_t slots;
    uint16_t held[SR_HOST_SLOTS]; /* places, by sr_host_slot */
};

/* A number below SR_HOST_SLOTS for the host of @address. All ports of a host have the same, and so
 * has a whole IPv6 network of 64 bits, because one host can use all of it. Hosts can share a
 * number, but nobody outside can find out which ones do. */
uint16_t sr_host_slot(const struct sockaddr *address);
/* The same for the other side of the socket @fd. */
uint16_t sr_host_slot_of(int fd);

/* Let @handshake in; its fd and host must be set. Returns the guest that had to leave for it, which
 * the caller must close, or NULL. */
struct sr_handshake *sr_handshakes_add(struct sr_handshakes *handshakes,
                                       struct sr_handshake *handshake);
/* @handshake has shown who it is, or is gone. Does nothing when it has left already. */
void sr_handshakes_remove(struct sr_handshakes *handshakes, struct sr_handshake *handshake);

#endif
