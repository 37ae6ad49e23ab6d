/* SPDX-License-Identifier: Apache-2.0
 *
 * Wakes an event loop with an eventfd, and a flag that avoids the system call while a wakeup is
 * pending.
 *
 * No wakeup is lost. A sender publishes its work before it sets the flag, and the loop clears the
 * flag before it looks for work. So a sender that finds the flag set knows that the loop will look
 * again.
 */
#include "node/net/wake.h"

#include <sys/eventfd.h>
#include <unistd.h>

#include "base/check.h"

static void on_readable(uv_poll_t *poll, int status, int events)
{
    struct sr_wake *wake = poll->data;
    eventfd_t count;
    sr_check(status == 0 && events == UV_READABLE);
    /* This must precede the clearing. Otherwise it could consume the write of a later sender, whose
     * flag would then stay set, and suppress all further wakeups. */
    (void)eventfd_read(wake->fd, &count);
    (void)atomic_exchange(&wake->is_sent, false);
    wake->on_wake(wake->arg);
}

bool sr_wake_open(struct sr_wake *wake, uv_loop_t *loop, void (*on_wake)(void *arg), void *arg)
{
    *wake = (struct sr_wake){
        .fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK), .on_wake = on_wake, .arg = arg};
    if (wake->fd < 0) {
        return false;
    }
    sr_check(uv_poll_init(loop, &wake->poll, wake->fd) == 0);
    wake->poll.data = wake;
    sr_check(uv_poll_start(&wake->poll, UV_READABLE, on_readable) == 0);
    return true;
}

void sr_wake_send(void *wake)
{
    struct sr_wake *own = wake;
    if (!atomic_exchange(&own->is_sent, true)) {
        sr_check(eventfd_write(own->fd, 1) == 0);
    }
}

void sr_wake_close(struct sr_wake *wake)
{
    atomic_store(&wake->is_sent, true); /* suppress sends while the loop is closing */
    uv_close((uv_handle_t *)&wake->poll, NULL);
    (void)close(wake->fd);
}
