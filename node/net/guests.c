/* SPDX-License-Identifier: Apache-2.0
 *
 * Guests stand in a list, the oldest first. A small table counts them by host; a host's place in it
 * comes from a hash with a secret start, so that an attacker cannot aim at another host's place.
 */
#include "node/net/guests.h"

#include <linux/tcp.h>
#include <netinet/in.h>
#include <pthread.h>
#include <string.h>
#include <sys/random.h>

#include "base/check.h"

/* ---- Hosts ---- */

static uint64_t seed;

static void draw_seed(void)
{
    sr_check(getrandom(&seed, sizeof(seed), 0) == sizeof(seed));
}

/* FNV-1a, with a start that nobody knows. */
static uint64_t hash_of(const uint8_t *bytes, size_t size)
{
    uint64_t hash = seed;
    for (size_t i = 0; i < size; i++) {
        hash = (hash ^ bytes[i]) * UINT64_C(0x100000001b3);
    }
    return hash ^ hash >> 32;
}

uint16_t sr_host_slot(const struct sockaddr *address)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    sr_check(pthread_once(&once, draw_seed) == 0);
    uint64_t hash = 0;
    if (address->sa_family == AF_INET) {
        struct sockaddr_in in;
        memcpy(&in, address, sizeof(in));
        hash = hash_of((const uint8_t *)&in.sin_addr, sizeof(in.sin_addr));
    } else if (address->sa_family == AF_INET6) {
        struct sockaddr_in6 in6;
        memcpy(&in6, address, sizeof(in6));
        bool is_v4 = IN6_IS_ADDR_V4MAPPED(&in6.sin6_addr);
        hash = is_v4 ? hash_of(in6.sin6_addr.s6_addr + 12, 4) : hash_of(in6.sin6_addr.s6_addr, 8);
    }
    return (uint16_t)(hash % SR_HOST_SLOTS);
}

uint16_t sr_host_slot_of(int fd)
{
    struct sockaddr_storage peer = {0};
    socklen_t size = sizeof(peer);
    if (getpeername(fd, (struct sockaddr *)&peer, &size) != 0) {
        return 0; /* gone already */
    }
    return sr_host_slot((struct sockaddr *)&peer);
}

/* ---- Places ---- */

/* Whether @guest has to leave before @other, which is older. */
static bool goes_first(const struct sr_guests *guests, const struct sr_guest *guest,
                       const struct sr_guest *other)
{
    uint16_t held = guests->held[guest->host];
    uint16_t held_by_other = guests->held[other->host];
    if (held != held_by_other) {
        return held > held_by_other;
    }
    return other->has_sent_data && !guest->has_sent_data;
}

/* The newest quarter is left alone: a guest that came just now may be about to speak. */
static struct sr_guest *choose_leaving(const struct sr_guests *guests)
{
    struct sr_guest *chosen = guests->oldest;
    struct sr_guest *at = chosen->next;
    for (size_t left = guests->count - guests->slots / 4; left > 1; left--, at = at->next) {
        if (goes_first(guests, at, chosen)) {
            chosen = at;
        }
    }
    return chosen;
}

/* The kernel knows it even when nobody has read the bytes yet. */
static bool has_sent_data(const struct sr_guest *guest)
{
    struct tcp_info info = {0};
    socklen_t size = sizeof(info);
    return getsockopt(guest->fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 &&
           info.tcpi_bytes_received > 0;
}

struct sr_guest *sr_guests_enter(struct sr_guests *guests, struct sr_guest *guest)
{
    sr_check(!guest->is_in && guest->host < SR_HOST_SLOTS && guests->slots > 0);
    struct sr_guest *leaving = NULL;
    if (guests->count >= guests->slots) {
        leaving = choose_leaving(guests);
        while (!leaving->has_sent_data && has_sent_data(leaving)) {
            leaving->has_sent_data = true;
            leaving = choose_leaving(guests);
        }
        sr_guests_leave(guests, leaving);
    }
    guest->is_in = true;
    guest->next = NULL;
    guest->previous = guests->newest;
    *(guests->newest == NULL ? &guests->oldest : &guests->newest->next) = guest;
    guests->newest = guest;
    guests->count++;
    guests->held[guest->host]++;
    return leaving;
}

void sr_guests_leave(struct sr_guests *guests, struct sr_guest *guest)
{
    if (!guest->is_in) {
        return;
    }
    sr_check(guests->count > 0 && guests->held[guest->host] > 0);
    guest->is_in = false;
    *(guest->previous == NULL ? &guests->oldest : &guest->previous->next) = guest->next;
    *(guest->next == NULL ? &guests->newest : &guest->next->previous) = guest->previous;
    guests->count--;
    guests->held[guest->host]--;
}
