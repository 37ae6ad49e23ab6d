/* SPDX-License-Identifier: Apache-2.0
 *
 * Lets another thread interrupt sr_snapshot_writer_finish, which takes minutes for a large state.
 */
#ifndef SR_STORAGE_SNAPSHOT_CANCEL_H
#define SR_STORAGE_SNAPSHOT_CANCEL_H

#include <stdatomic.h>

struct sr_snapshot_writer;

/* Makes finishing return SR_CLOSED soon after any thread sets @stopping, which must outlive
 * @writer. The staged data stays valid, so a later writer can finish it. */
void sr_snapshot_writer_cancel_on(struct sr_snapshot_writer *writer, const atomic_bool *stopping);

#endif
