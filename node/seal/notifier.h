/* SPDX-License-Identifier: Apache-2.0
 *
 * Reports the seal to the cluster, until that has succeeded (decision 0370). A connection needs the
 * key of the node's certificate, which a sealed process must not have in its memory. So each
 * attempt is a short run of the same program, the *notifier*. Main thread only.
 */
#ifndef SR_NODE_SEAL_NOTIFIER_H
#define SR_NODE_SEAL_NOTIFIER_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* Initialize it to zero. */
struct sr_notifier {
    pid_t pid;      /* of the current attempt; 0: there is none */
    bool has_ended; /* an attempt has succeeded, or none can */
    unsigned failures;
    uint64_t next_attempt_ms; /* monotonic */
};

/* Starts an attempt if one is due. Does not wait for it. */
void sr_notifier_tick(struct sr_notifier *notifier);
/* Takes the @status from waitpid of any child @pid. */
void sr_notifier_on_exit(struct sr_notifier *notifier, pid_t pid, int status);
/* Kills the current attempt, if any. */
void sr_notifier_stop(struct sr_notifier *notifier);

/* Whether this process was started for an attempt. It must then only call the next function. */
bool sr_is_notifier(void);
/* Makes one attempt with the configuration file @path, and returns the exit code. */
int sr_notifier_run(const char *path);

#endif
