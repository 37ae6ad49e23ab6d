/* SPDX-License-Identifier: Apache-2.0
 *
 * Opens and closes the gate. It detects a pause as time that the boot clock counts, and that the
 * monotonic clock does not (base/clock.h).
 */
#include "node/backup/takeover/gate.h"

#include "base/clock.h"
#include "base/log.h"

bool sr_gate_is_open(struct sr_gate *gate, bool has_seen_service,
                     bool (*has_checked)(void *arg, uint64_t since_ms), void *arg)
{
    uint64_t now_ms = sr_clock_monotonic_ms();
    uint64_t boot_ms = sr_clock_boot_ms();
    int64_t paused_ms = (int64_t)(boot_ms - now_ms);
    if (gate->state == SR_GATE_NEW || paused_ms - gate->paused_ms >= SR_GATE_PAUSE_MS) {
        gate->state = gate->state == SR_GATE_NEW ? SR_GATE_STARTED : SR_GATE_RESUMED;
        gate->closed_ms = boot_ms;
        gate->deadline_ms = now_ms + SR_GATE_WAIT_MS;
    }
    gate->paused_ms = paused_ms;
    if (gate->state == SR_GATE_OPEN) {
        return true;
    }
    /* After a pause, the leader's report may have waited in a socket all that time. */
    if ((gate->state == SR_GATE_STARTED && has_seen_service) || has_checked(arg, gate->closed_ms)) {
        gate->state = SR_GATE_OPEN;
    } else if (now_ms >= gate->deadline_ms) {
        gate->state = SR_GATE_OPEN;
        sr_log(SR_LOG_WARN, "backup",
               "serving without having checked every backup target for a takeover", "waited_ms=%d",
               SR_GATE_WAIT_MS);
    }
    return gate->state == SR_GATE_OPEN;
}
