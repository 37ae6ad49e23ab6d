/* SPDX-License-Identifier: Apache-2.0
 *
 * Runs a node that waits to become a member, by a bootstrap, a join, or a repair. Its admin port
 * explains the wait. Its peer port responds to probes, and notes which members call it. Main thread
 * only.
 */
#ifndef SR_NODE_DAEMON_WAITING_H
#define SR_NODE_DAEMON_WAITING_H

#include "node/admin/admin.h"
#include "node/cluster/bootstrap_port.h"
#include "node/cluster/join.h"

#define SR_WAITING_STATUS_BYTES 2048

struct sr_waiting {
    struct sr_bootstrap_shared shared;
    struct sr_tls_files peer_tls;
    /* The rest is private. */
    struct sr_certificates *certificates;
    struct sr_bootstrap_port *port;
    struct sr_admin *admin;
    struct sr_joiner *joiner;
    uint64_t reported_ms;
    pthread_mutex_t mutex; /* the admin port's thread reads status */
    char status[SR_WAITING_STATUS_BYTES];
};

#define SR_WAITING_INIT(text)                                                                      \
    {                                                                                              \
        .mutex = PTHREAD_MUTEX_INITIALIZER, .status = "" text                                      \
    }

/* Opens the ports, and prepares to join with @cause (struct sr_joiner_options). The caller holds
 * the lock of the data directory in @lock_fd, and closes @waiting even after an error. @config and
 * @stop must live until then. Errors of the ports and of sr_joiner_new. */
int sr_waiting_open(struct sr_waiting *waiting, const struct sr_config *config, int lock_fd,
                    Strongroom__Repair__Cause cause, const atomic_bool *stop, struct sr_err *err);
void sr_waiting_close(struct sr_waiting *waiting);

/* Shows @text on the admin port and to systemd. Returns whether it is time to log it. */
bool sr_waiting_set_status(struct sr_waiting *waiting, const char *text);
/* Like sr_joiner_attempt, but also queries the members that have called. */
int sr_waiting_join(struct sr_waiting *waiting, enum sr_join_outcome *ret,
                    struct sr_err *ret_reason, struct sr_err *err);

#endif
