/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom-link copies IP packets between two open TUN devices, and delays each of them:
 *
 *   strongroom-link DELAY_US FD FD
 *
 * It replaces netem, which some kernels lack. Unlike the proxy of strongroom-delay, it also delays
 * TCP's handshakes and acknowledgments. It drops packets while its queue is full.
 */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/clock.h"

#define PACKET_BYTES 9000
#define PACKETS_MAX  16384

static struct packet {
    uint64_t due_ns;
    int to;
    size_t size;
    char data[PACKET_BYTES];
} queue[PACKETS_MAX];
static size_t head, tail;

/* Reads until the nonblocking device @from is empty. */
static void receive(int from, int to, uint64_t delay_ns)
{
    while (true) {
        struct packet *packet = &queue[tail % PACKETS_MAX];
        ssize_t size = read(from, packet->data, sizeof(packet->data));
        if (size <= 0) {
            return;
        }
        packet->due_ns = sr_clock_monotonic_ns() + delay_ns;
        packet->to = to;
        packet->size = (size_t)size;
        tail += tail - head < PACKETS_MAX - 1;
    }
}

/* Writes the packets that are due, and returns the time until the next. */
static uint64_t deliver(void)
{
    for (; head != tail; head++) {
        const struct packet *packet = &queue[head % PACKETS_MAX];
        uint64_t now_ns = sr_clock_monotonic_ns();
        if (packet->due_ns > now_ns) {
            return packet->due_ns - now_ns;
        }
        (void)!write(packet->to, packet->data, packet->size); /* fails while the device is down */
    }
    return 1000000000;
}

int main(int argc, char **argv)
{
    if (argc != 4) {
        fputs("usage: strongroom-link DELAY_US FD FD\n", stderr);
        return 2;
    }
    uint64_t delay_ns = strtoull(argv[1], NULL, 10) * 1000;
    struct pollfd ends[] = {{.fd = (int)strtol(argv[2], NULL, 10), .events = POLLIN},
                            {.fd = (int)strtol(argv[3], NULL, 10), .events = POLLIN}};
    while (((ends[0].revents | ends[1].revents) & (POLLERR | POLLNVAL)) == 0) {
        uint64_t wait_ns = deliver();
        struct timespec timeout = {(time_t)(wait_ns / 1000000000), (long)(wait_ns % 1000000000)};
        (void)ppoll(ends, 2, &timeout, NULL);
        for (size_t i = 0; i < 2; i++) {
            if ((ends[i].revents & POLLIN) != 0) {
                receive(ends[i].fd, ends[1 - i].fd, delay_ns);
            }
        }
    }
    return 1;
}
