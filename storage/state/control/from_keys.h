/* SPDX-License-Identifier: Apache-2.0
 *
 * Adds the control rows for what a restore has learned only from its subject keys.
 *
 * The keys are stored more often than backups, so they can show an erasure, a request for one, or a
 * cancellation that no backup has. The restored cluster acts on that, and completes the erasure.
 * Without a row, a later recovery from an old disk would revive the person.
 *
 * The keys do not show when the change was made. So a row gets the lowest stamp that replaces the
 * store's own, and the original row replaces it in turn if it is ever merged. With a higher stamp,
 * a later takeover could repeat an erasure on the records of a person who has returned since.
 */
#ifndef SR_STORAGE_STATE_CONTROL_FROM_KEYS_H
#define SR_STORAGE_STATE_CONTROL_FROM_KEYS_H

#include "storage/mvcc/store.h"

/* For a flushed store without threads, after all other rows are installed. Flushes it. Fails as the
 * store, or with SR_CORRUPT if one of its rows is invalid. Blocks. */
int sr_control_add_from_keys(struct sr_store *store, struct sr_err *err);

#endif
