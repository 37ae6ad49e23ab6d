/* SPDX-License-Identifier: Apache-2.0
 *
 * Enables every guard. The simulators replace this function at link time, and disable one guard at
 * a time to show that they detect the resulting failure. That needs a file of its own.
 */
#include "node/consensus/core/internal.h"

bool sr_core_guard_enabled(const struct sr_core *core, enum sr_core_guard guard)
{
    (void)core;
    (void)guard;
    return true;
}
