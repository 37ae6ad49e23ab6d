/* SPDX-License-Identifier: Apache-2.0
 *
 * Wraps a target whose calls may never return. If a mount's server is unreachable, system calls on
 * it hang and cannot be interrupted. So each call runs on the target's own worker thread, and the
 * caller can stop waiting.
 *
 * Until a hung call returns, other calls fail immediately, so a target never has more than one hung
 * thread. Internal to storage/target.
 */
#ifndef SR_STORAGE_TARGET_DETACHED_H
#define SR_STORAGE_TARGET_DETACHED_H

#include "storage/target/target_impl.h"

/* Wraps and takes ownership of @inner. Calls fail with SR_TIMEOUT after @timeout_ms without
 * progress, and with SR_CLOSED soon after sr_target_cancel. The first call starts the thread. */
struct sr_target *sr_target_detach(struct sr_target *inner, unsigned timeout_ms);

#endif
