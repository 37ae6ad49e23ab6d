/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps a leader from serving until it has checked its backup targets for a higher generation,
 * which is a cluster that has replaced its own.
 *
 * An old quorum that is powered on after a restore elects a leader within a second. Without this
 * gate, it would acknowledge writes until it first reads a target. So after a start, and after a
 * pause of the process, the gate is closed until every target has been checked. Only a leader obeys
 * it: a node that rejoins a running quorum serves at once, because its leader has checked. That
 * also opens its own gate, or a rolling restart would wait for a target that is down.
 *
 * The gate opens after SR_GATE_WAIT_MS in any case. A site that has lost its uplink must keep
 * serving, and that is more likely than a takeover (decision 0201).
 */
#ifndef SR_NODE_BACKUP_TAKEOVER_GATE_H
#define SR_NODE_BACKUP_TAKEOVER_GATE_H

#include <stdbool.h>
#include <stdint.h>

/* How long an unreachable target can delay service. If the cluster was in fact replaced, its
 * successor lacks the writes that it accepts after this time. */
#define SR_GATE_WAIT_MS 10000
/* The shortest pause that closes the gate. A shorter pause delays the next check no more than the
 * usual interval between two does. */
#define SR_GATE_PAUSE_MS 5000

/* Zero it once per process. A restart within the process keeps it, because the node has missed no
 * check. A promotion would otherwise wait for a target that was lost with the primary region. One
 * thread at a time. */
struct sr_gate {
    /* The gate is closed in the two middle states. Having followed a leader opens it after a start,
     * but not after a pause, because that leader's message may be older than the pause. */
    enum { SR_GATE_NEW, SR_GATE_STARTED, SR_GATE_RESUMED, SR_GATE_OPEN } state;
    /* How far the boot clock was ahead of the monotonic one at the last call. Only the boot clock
     * counts a pause, so an increase reveals one. */
    int64_t paused_ms;
    /* When the gate closed, by sr_clock_boot_ms. A check that began earlier does not count, because
     * it may have missed a takeover during the pause. */
    uint64_t closed_ms;
    /* When the gate opens without a check; monotonic, so that a pause does not use up the wait. */
    uint64_t deadline_ms;
};

/* Returns whether the node may serve as a leader. While the gate is closed, this calls
 * @has_checked, which returns whether every target was checked since @since_ms, by
 * sr_clock_boot_ms. @has_seen_service: the node has followed a leader that served. Does not block.
 */
bool sr_gate_is_open(struct sr_gate *gate, bool has_seen_service,
                     bool (*has_checked)(void *arg, uint64_t since_ms), void *arg);

#endif
