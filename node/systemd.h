/* SPDX-License-Identifier: Apache-2.0
 *
 * What the daemon and systemd tell each other. Without systemd it does nothing. Main thread only.
 */
#ifndef SR_NODE_SYSTEMD_H
#define SR_NODE_SYSTEMD_H

/* Start the thread that feeds the watchdog, and extends the start's timeout until sr_systemd_ready.
 */
void sr_systemd_start(void);
/* Let `systemctl start` return. */
void sr_systemd_ready(void);
/* The node stops. Ask for @drain_ms on top of the usual time. */
void sr_systemd_stopping(unsigned drain_ms);
/* Send @message, in the form of sd_notify(3). Any thread may. */
void sr_systemd_notify(const char *message);

#endif
