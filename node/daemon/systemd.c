/* SPDX-License-Identifier: Apache-2.0
 *
 * Implements sd_notify(3): text datagrams to the socket in NOTIFY_SOCKET.
 */
#include "node/daemon/systemd.h"

#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/log.h"
#include "base/thread.h"
#include "node/net/loop_heartbeat.h"

#define PAUSE_US_MAX 5000000u
#define STOP_MS      60000ull /* TimeoutStopSec of the unit */

static int notify_fd = -1;
static struct sockaddr_un address = {.sun_family = AF_UNIX};
static socklen_t address_size;
static uint64_t watchdog_us; /* 0: there is no watchdog */
static atomic_bool is_ready;

void sr_systemd_notify(const char *message)
{
    if (notify_fd >= 0) {
        (void)sendto(notify_fd, message, strlen(message), MSG_NOSIGNAL, (struct sockaddr *)&address,
                     address_size);
    }
}

void sr_systemd_ready(void)
{
    atomic_store(&is_ready, true);
    sr_systemd_notify("READY=1");
}

void sr_systemd_stopping(unsigned drain_ms)
{
    char message[96];
    (void)snprintf(message, sizeof(message),
                   "STOPPING=1\nSTATUS=stopping\nEXTEND_TIMEOUT_USEC=%llu",
                   (drain_ms + STOP_MS) * 1000);
    sr_systemd_notify(message);
}

static void *keep_alive(void *arg)
{
    uint64_t pause_us = watchdog_us / 4;
    if (pause_us == 0 || pause_us > PAUSE_US_MAX) {
        pause_us = PAUSE_US_MAX;
    }
    for (;;) {
        if (watchdog_us != 0 && sr_loop_heartbeat_is_missing(watchdog_us / 2 * 1000)) {
            sr_log(SR_LOG_ERROR, "node",
                   "an event loop is stuck; not notifying the systemd watchdog", "");
        } else {
            sr_systemd_notify(atomic_load(&is_ready) ? "WATCHDOG=1"
                                                     : "EXTEND_TIMEOUT_USEC=60000000");
        }
        usleep((useconds_t)pause_us);
    }
    return arg;
}

void sr_systemd_start(void)
{
    const char *path = getenv("NOTIFY_SOCKET");
    if (path == NULL || strlen(path) >= sizeof(address.sun_path)) {
        return;
    }
    memcpy(address.sun_path, path, strlen(path) + 1);
    if (path[0] == '@') {
        address.sun_path[0] = 0;
    }
    address_size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + strlen(path));
    notify_fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    const char *watchdog = getenv("WATCHDOG_USEC");
    watchdog_us = watchdog == NULL ? 0 : strtoull(watchdog, NULL, 10);

    sr_thread_start_detached("sr-systemd", keep_alive);
}
