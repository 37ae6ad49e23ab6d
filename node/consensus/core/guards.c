/* SPDX-License-Identifier: Apache-2.0
 *
 * Enables every guard. A guard is a check that works around a defect of libraft, or prevents a
 * subtle protocol error (enum sr_core_guard).
 *
 * The simulators replace this function at link time, and disable one guard at a time to show that
 * they detect the resulting failure. The parameters exist for that replacement. The linker's --wrap
 * redirects only calls between object files, so the function needs a file of its own, and cannot be
 * inline. A switch at run time would let a released binary run without its guards.
 */
#include "node/consensus/core/internal.h"

bool sr_core_guard_enabled(const struct sr_core *core, enum sr_core_guard guard)
{
    (void)core;
    (void)guard;
    return true;
}
