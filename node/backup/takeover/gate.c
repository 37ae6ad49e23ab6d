/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps a leader from serving until it has checked its backup targets for a takeover.
 *
 * A cluster can be replaced while its machines are off or suspended, and would then acknowledge
 * writes that the new cluster lacks. So the gate closes after a start, and after a pause. A pause
 * is time that the boot clock counts, and that the monotonic clock does not (base/clock.h).
 */
#include "node/backup/takeover/gate.h"

#include "base/clock.h"
#include "base/log.h"

bool sr_gate_is_open(struct sr_gate *gate, bool has_seen_service,
                     bool (*has_checked)(void *arg, uint64_t since_ms), void *arg)
{
    uint64_t now_ms = sr_clock_monotonic_ms();
    uint64_t boot_ms = sr_clock_boot_ms();
    /* The clocks are read and rounded separately, so the difference can shrink slightly between two
     * calls. It is signed, or that would wrap around and look like a long pause. */
    int64_t paused_ms = (int64_t)(boot_ms - now_ms);
    if (gate->state == SR_GATE_NEW || paused_ms - gate->paused_ms >= SR_GATE_PAUSE_MS) {
        gate->state = gate->state == SR_GATE_NEW ? SR_GATE_STARTED : SR_GATE_RESUMED;
        /* Only a check that begins from now on counts. One that the pause has interrupted shows
         * nothing about a takeover during the pause. */
        gate->closed_ms = boot_ms;
        /* The deadline is monotonic, so that a further pause does not use up the wait. */
        gate->deadline_ms = now_ms + SR_GATE_WAIT_MS;
    }
    /* Each call measures from the previous one, so short pauses do not add up to close the gate.
     * Each delays the next check by no more than the usual interval between two. */
    gate->paused_ms = paused_ms;
    /* An open gate needs no recent check, or every outage of a target would stop the cluster. The
     * periodic checks continue, and stop the node if they find a takeover. */
    if (gate->state == SR_GATE_OPEN) {
        return true;
    }
    /* A node that has followed a serving leader since its start relies on that leader's check, so a
     * rolling restart needs no target. That does not hold after a pause, because the leader's
     * report may have waited in a socket all that time. */
    if ((gate->state == SR_GATE_STARTED && has_seen_service) || has_checked(arg, gate->closed_ms)) {
        gate->state = SR_GATE_OPEN;
    } else if (now_ms >= gate->deadline_ms) {
        /* A site that has lost its uplink must keep serving, and that is more likely than a
         * takeover (decision 0201). If there was one, the new cluster lacks what clients write here
         * until this node learns of it. */
        gate->state = SR_GATE_OPEN;
        sr_log(SR_LOG_WARN, "backup",
               "serving without having checked every backup target for a takeover", "waited_ms=%d",
               SR_GATE_WAIT_MS);
    }
    return gate->state == SR_GATE_OPEN;
}
