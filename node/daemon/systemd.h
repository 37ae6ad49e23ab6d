/* SPDX-License-Identifier: Apache-2.0
 *
 * Notifies systemd of the daemon's state. Does nothing without systemd. Main thread only.
 */
#ifndef SR_NODE_DAEMON_SYSTEMD_H
#define SR_NODE_DAEMON_SYSTEMD_H

/* Starts the thread that notifies the watchdog, and extends the start timeout until
 * sr_systemd_ready. */
void sr_systemd_start(void);
/* Let `systemctl start` return. */
void sr_systemd_ready(void);
/* Reports shutdown, and extends the stop timeout by @drain_ms. */
void sr_systemd_stopping(unsigned drain_ms);
/* Sends @message in the format of sd_notify(3). Thread-safe. */
void sr_systemd_notify(const char *message);

#endif
