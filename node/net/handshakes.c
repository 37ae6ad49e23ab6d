/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps pending handshakes in a list, oldest first, and counts them per host in a small table. A
 * host's slot comes from a hash with a secret seed, so an attacker cannot target another host's
 * slot.
 *
 * Anyone can open connections and never authenticate. If new ones were rejected once the list is
 * full, that would lock out all clients. So a new connection is always admitted, and evicts
 * another: one of the host that has the most, preferably one that has sent nothing, and then the
 * oldest.
 */
#include "node/net/handshakes.h"

#include <linux/tcp.h>
#include <netinet/in.h>
#include <pthread.h>
#include <string.h>
#include <sys/random.h>

#include "base/check.h"

/* ---- Hosts ---- */

static uint64_t seed;

static void generate_seed(void)
{
    sr_check(getrandom(&seed, sizeof(seed), 0) == sizeof(seed));
}

/* FNV-1a with a secret seed. */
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
    sr_check(pthread_once(&once, generate_seed) == 0);
    uint64_t hash = 0;
    if (address->sa_family == AF_INET) {
        struct sockaddr_in in;
        memcpy(&in, address, sizeof(in));
        hash = hash_of((const uint8_t *)&in.sin_addr, sizeof(in.sin_addr));
    } else if (address->sa_family == AF_INET6) {
        struct sockaddr_in6 in6;
        memcpy(&in6, address, sizeof(in6));
        bool is_v4 = IN6_IS_ADDR_V4MAPPED(&in6.sin6_addr);
        /* One machine can use all addresses of its IPv6 /64, so those count as one host. */
        hash = is_v4 ? hash_of(in6.sin6_addr.s6_addr + 12, 4) : hash_of(in6.sin6_addr.s6_addr, 8);
    }
    return (uint16_t)(hash % SR_HOST_SLOTS);
}

uint16_t sr_host_slot_of(int fd)
{
    struct sockaddr_storage peer = {0};
    socklen_t size = sizeof(peer);
    if (getpeername(fd, (struct sockaddr *)&peer, &size) != 0) {
        return 0; /* already disconnected */
    }
    return sr_host_slot((struct sockaddr *)&peer);
}

/* ---- Eviction ---- */

/* Whether to evict @handshake before @other, which is older. */
static bool evicts_before(const struct sr_handshakes *handshakes,
                          const struct sr_handshake *handshake, const struct sr_handshake *other)
{
    uint16_t held = handshakes->held[handshake->host];
    uint16_t held_by_other = handshakes->held[other->host];
    if (held != held_by_other) {
        return held > held_by_other;
    }
    return other->has_sent_data && !handshake->has_sent_data;
}

/* Skips the newest quarter, because a connection that just arrived may be about to send. */
static struct sr_handshake *choose_victim(const struct sr_handshakes *handshakes)
{
    struct sr_handshake *chosen = handshakes->oldest;
    struct sr_handshake *at = chosen->next;
    for (size_t left = handshakes->count - handshakes->slots / 4; left > 1; left--, at = at->next) {
        if (evicts_before(handshakes, at, chosen)) {
            chosen = at;
        }
    }
    return chosen;
}

/* Queries the kernel, which counts received bytes even if they have not been read yet. */
static bool has_sent_data(const struct sr_handshake *handshake)
{
    struct tcp_info info = {0};
    socklen_t size = sizeof(info);
    return getsockopt(handshake->fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 &&
           info.tcpi_bytes_received > 0;
}

struct sr_handshake *sr_handshakes_add(struct sr_handshakes *handshakes,
                                       struct sr_handshake *handshake)
{
    sr_check(!handshake->is_pending && handshake->host < SR_HOST_SLOTS && handshakes->slots > 0);
    struct sr_handshake *victim = NULL;
    if (handshakes->count >= handshakes->slots) {
        victim = choose_victim(handshakes);
        /* The kernel is queried only about a candidate, which saves a system call for each
         * connection. Each round marks one, so this ends. */
        while (!victim->has_sent_data && has_sent_data(victim)) {
            victim->has_sent_data = true;
            victim = choose_victim(handshakes);
        }
        sr_handshakes_remove(handshakes, victim);
    }
    handshake->is_pending = true;
    handshake->next = NULL;
    handshake->previous = handshakes->newest;
    *(handshakes->newest == NULL ? &handshakes->oldest : &handshakes->newest->next) = handshake;
    handshakes->newest = handshake;
    handshakes->count++;
    handshakes->held[handshake->host]++;
    return victim;
}

void sr_handshakes_move(struct sr_handshakes *handshakes, struct sr_handshake *handshake,
                        uint16_t host)
{
    sr_check(host < SR_HOST_SLOTS);
    if (handshake->is_pending) {
        handshakes->held[handshake->host]--;
        handshakes->held[host]++;
    }
    handshake->host = host;
}

void sr_handshakes_remove(struct sr_handshakes *handshakes, struct sr_handshake *handshake)
{
    if (!handshake->is_pending) {
        return;
    }
    sr_check(handshakes->count > 0 && handshakes->held[handshake->host] > 0);
    handshake->is_pending = false;
    *(handshake->previous == NULL ? &handshakes->oldest : &handshake->previous->next) =
        handshake->next;
    *(handshake->next == NULL ? &handshakes->newest : &handshake->next->previous) =
        handshake->previous;
    handshakes->count--;
    handshakes->held[handshake->host]--;
}
