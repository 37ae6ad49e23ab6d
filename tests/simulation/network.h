/* SPDX-License-Identifier: Apache-2.0
 *
 * Simulates the links between members, one per direction. Each link preserves order, as TLS does,
 * and has its own delays, so links overtake one another. A single frame is never lost: it is either
 * delayed, or its link breaks and loses all frames in transit.
 */
#ifndef SR_TESTS_SIMULATION_NETWORK_H
#define SR_TESTS_SIMULATION_NETWORK_H

#include "node/peer/frame.h"

#define NETWORK_MEMBERS_MAX 6

struct world;
struct network_frame;

struct network_link {
    struct network_frame *head;
    struct network_frame *tail;
    size_t bytes;
    bool cut;               /* stays down */
    bool up;                /* accepts frames */
    bool reported;          /* the state last reported to the sender */
    uint64_t reported_id;   /* the receiver's member ID in that report */
    bool broke;             /* went down since the last report */
    uint64_t up_at_ns;      /* when it comes up again, if it is not cut */
    uint64_t stalled_till;  /* nothing arrives before; 0: it is not stalled */
    uint64_t attempt_at_ns; /* when the sender next finds the port closed; 0: it does not */
    unsigned flaps;         /* how often it still breaks soon after it is up */
    uint64_t flap_at_ns;
};

struct network {
    struct network_link links[NETWORK_MEMBERS_MAX][NETWORK_MEMBERS_MAX]; /* [from][to] */
    uint64_t delay_min_ns;
    uint64_t delay_max_ns;
    size_t bytes_max; /* queue limit per link; further frames are rejected */
};

void network_init(struct world *world);
void network_close(struct world *world);
/* As sr_core_env.send; @arg is the struct member that sends. */
bool network_send(void *arg, uint64_t member, const Strongroom__Envelope *envelope,
                  const struct sr_bytes *payload, size_t payload_count);

/* As sr_core_env.is_up. */
bool network_is_up(void *arg, uint64_t member);

/* Breaks a link. Frames in transit are lost, and the link reconnects later. */
void network_reset(struct world *world, size_t from, size_t to);
/* Keeps a link down until network_heal. */
void network_cut(struct world *world, size_t from, size_t to);
/* Makes connection attempts fail with ECONNREFUSED until the link is up again. */
void network_close_port(struct world *world, size_t from, size_t to);
/* Breaks both links between two members @times in a row. Each time, they find the port closed. */
void network_flap(struct world *world, size_t a, size_t b, unsigned times);
/* Stalls a link for @ns. Then either all frames arrive late, or the link breaks. */
void network_stall(struct world *world, size_t from, size_t to, uint64_t ns);
/* Breaks all links of a member. */
void network_leave(struct world *world, size_t member);
void network_heal(struct world *world);

uint64_t network_next(const struct world *world);
void network_step(struct world *world);

#endif
