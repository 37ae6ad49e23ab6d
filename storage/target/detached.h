/* SPDX-License-Identifier: Apache-2.0
 *
 * A target whose calls may never return. If the server of a mount is gone, a system call on that
 * mount hangs and cannot be ended from outside. So each call runs on a thread of the target's own,
 * and the caller can stop waiting for it.
 *
 *   caller ──job──► thread ──► the target        it does not answer: the caller gives the job up,
 *      ◄──bytes, objects, result──┘              and the thread cleans up if it ever comes back
 *
 * Until the thread comes back, other calls fail at once. So a target never has more than one
 * thread that hangs. Inside storage/target only.
 */
#ifndef SR_STORAGE_TARGET_DETACHED_H
#define SR_STORAGE_TARGET_DETACHED_H

#include "storage/target/target_impl.h"

/* Wrap @inner, which now belongs to the new target. Calls fail with SR_TIMEOUT when nothing has
 * moved for @timeout_ms, and with SR_CLOSED soon after sr_target_cancel. The first call starts the
 * thread. */
struct sr_target *sr_target_detach(struct sr_target *inner, unsigned timeout_ms);

#endif
