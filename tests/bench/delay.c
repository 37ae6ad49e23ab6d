/* SPDX-License-Identifier: Apache-2.0
 *
 * strongroom-delay runs a server with the network and disk latency of a cloud:
 *
 *   strongroom-delay SYNC_US LINK_US ADDRESS FROM_PORT TO_PORT COMMAND...
 *
 * Each fsync and fdatasync of COMMAND starts SYNC_US late. A proxy forwards connections from
 * FROM_PORT to TO_PORT, and delays their bytes by LINK_US in each direction. COMMAND keeps this
 * process's ID, and a child process that ends with it causes the delays.
 *
 * It needs neither root nor netem. Syncs are intercepted by seccomp_unotify(2), because LD_PRELOAD
 * does not affect a Go program.
 */
#include <arpa/inet.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/clock.h"

#define SOCKETS_MAX 256
#define QUEUE_MAX   1024

/* An intercepted sync, or bytes for a socket. No bytes mean the end of the connection. */
struct delayed {
    uint64_t due_ns;
    uint64_t id; /* of the notification, or the index of the socket */
    struct sr_buf bytes;
};

/* All items of a queue have the same delay, so they are due in order. */
struct queue {
    uint64_t delay_ns;
    struct delayed items[QUEUE_MAX];
    uint64_t head;
    uint64_t tail;
};

static struct queue syncs;
static struct queue packets;
/* Index 0 has the notifications, and 1 the listener. The sockets i and i ^ 1 form a connection.
 * A socket at end of file is not polled, and is closed when its queued bytes are delivered. */
static struct pollfd polled[SOCKETS_MAX];
static int sockets[SOCKETS_MAX]; /* 0: unused */
static struct sockaddr_in target;

static void require(bool condition, const char *what)
{
    if (!condition) {
        perror(what);
        _Exit(1);
    }
}

static struct delayed *push(struct queue *queue, uint64_t id)
{
    struct delayed *item = &queue->items[queue->tail++ % QUEUE_MAX];
    item->due_ns = sr_clock_monotonic_ns() + queue->delay_ns;
    item->id = id;
    sr_buf_clear(&item->bytes);
    return item;
}

/* Returns the next item if it is due. Otherwise lowers *wait_ns to the time until it is. */
static struct delayed *pop(struct queue *queue, uint64_t *wait_ns)
{
    if (queue->head == queue->tail) {
        return NULL;
    }
    struct delayed *item = &queue->items[queue->head % QUEUE_MAX];
    uint64_t now_ns = sr_clock_monotonic_ns();
    if (item->due_ns > now_ns) {
        *wait_ns = item->due_ns - now_ns < *wait_ns ? item->due_ns - now_ns : *wait_ns;
        return NULL;
    }
    queue->head++;
    return item;
}

static void accept_connection(void)
{
    size_t i = 2;
    while (i < SOCKETS_MAX && sockets[i] != 0) {
        i += 2;
    }
    int pair[2] = {accept(polled[1].fd, NULL, NULL), socket(AF_INET, SOCK_STREAM, 0)};
    bool is_open = i < SOCKETS_MAX && pair[0] >= 0 &&
                   connect(pair[1], (struct sockaddr *)&target, sizeof(target)) == 0;
    for (size_t side = 0; side < 2; side++) {
        if (is_open) {
            setsockopt(pair[side], IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
            sockets[i + side] = polled[i + side].fd = pair[side];
        } else {
            close(pair[side]);
        }
    }
}

static void receive(size_t i)
{
    static uint8_t buffer[256 * 1024];
    ssize_t size = read(sockets[i], buffer, sizeof(buffer));
    struct delayed *item = push(&packets, i ^ 1);
    if (size > 0) {
        sr_buf_append(&item->bytes, buffer, (size_t)size);
    } else {
        polled[i].fd = polled[i ^ 1].fd = -1;
    }
}

/* Completes what is due. Returns the time until the next item is. */
static uint64_t deliver(void)
{
    uint64_t wait_ns = 500000000;
    for (struct delayed *item; (item = pop(&packets, &wait_ns)) != NULL;) {
        if (item->bytes.size > 0) {
            (void)send(sockets[item->id], item->bytes.data, item->bytes.size, MSG_NOSIGNAL);
        } else {
            close(sockets[item->id]);
            close(sockets[item->id ^ 1]);
            sockets[item->id] = sockets[item->id ^ 1] = 0;
        }
    }
    for (struct delayed *item; (item = pop(&syncs, &wait_ns)) != NULL;) {
        struct seccomp_notif_resp response = {.id = item->id,
                                              .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};
        (void)ioctl(polled[0].fd, SECCOMP_IOCTL_NOTIF_SEND, &response);
    }
    return wait_ns;
}

static _Noreturn void serve(void)
{
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    prctl(PR_SET_TIMERSLACK, 1);
    for (;;) {
        struct timespec timeout = {.tv_nsec = (long)deliver()};
        (void)ppoll(polled, SOCKETS_MAX, &timeout, NULL);
        struct seccomp_notif call = {0};
        if (polled[0].revents != 0 && ioctl(polled[0].fd, SECCOMP_IOCTL_NOTIF_RECV, &call) == 0) {
            (void)push(&syncs, call.id);
        }
        for (size_t i = 2; i < SOCKETS_MAX && packets.tail - packets.head < QUEUE_MAX; i++) {
            if (polled[i].fd >= 0 && polled[i].revents != 0) {
                receive(i);
            }
        }
        if (polled[1].revents != 0) {
            accept_connection();
        }
    }
}

static int intercept_syncs(void)
{
    struct sock_filter filter[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fsync, 2, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fdatasync, 1, 0),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
    };
    struct sock_fprog program = {sizeof(filter) / sizeof(filter[0]), filter};
    require(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0, "prctl");
    /* Without the second flag, a signal would restart the delay. */
    long fd = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER,
                      SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV,
                      &program);
    require(fd >= 0, "seccomp");
    return (int)fd;
}

int main(int argc, char **argv)
{
    if (argc < 7 || inet_pton(AF_INET, argv[3], &target.sin_addr) != 1) {
        fputs("usage: strongroom-delay SYNC_US LINK_US ADDRESS FROM_PORT TO_PORT COMMAND...\n",
              stderr);
        return 2;
    }
    syncs.delay_ns = strtoull(argv[1], NULL, 10) * 1000;
    packets.delay_ns = strtoull(argv[2], NULL, 10) * 1000;
    for (size_t i = 0; i < SOCKETS_MAX; i++) {
        polled[i] = (struct pollfd){.fd = -1, .events = POLLIN};
    }
    target.sin_family = AF_INET;
    target.sin_port = htons((uint16_t)strtoul(argv[4], NULL, 10));
    int listener = polled[1].fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    require(listener >= 0 &&
                setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) == 0 &&
                bind(listener, (struct sockaddr *)&target, sizeof(target)) == 0 &&
                listen(listener, 64) == 0,
            "listen");
    target.sin_port = htons((uint16_t)strtoul(argv[5], NULL, 10));
    polled[0].fd = intercept_syncs();
    pid_t child = fork();
    require(child >= 0, "fork");
    if (child == 0) {
        serve();
    }
    execvp(argv[6], argv + 6);
    perror(argv[6]);
    return 1;
}
