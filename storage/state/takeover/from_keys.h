/* SPDX-License-Identifier: Apache-2.0
 *
 * Adds the control rows for what a restore has learned only from its subject keys. A control row
 * records a fact that a takeover must not roll back, and of two versions, the one with the higher
 * stamp wins. A subject key encrypts one person's records, and an erasure destroys it.
 *
 * The keys are stored more often than backups, so they can show an erasure, a request for one, or a
 * cancellation that no backup has. The restored cluster acts on that, and completes the erasure.
 * Without a row, a later recovery from an old disk would revive the person.
 *
 * The keys do not show when the change was made. So a row gets the lowest stamp that replaces the
 * store's own, and the original row replaces it in turn if it is ever merged. With a higher stamp,
 * a later takeover could repeat an erasure on the records of a person who has returned since.
 */
#ifndef SR_STORAGE_STATE_TAKEOVER_FROM_KEYS_H
#define SR_STORAGE_STATE_TAKEOVER_FROM_KEYS_H

#include "proto/control.pb-c.h"
#include "storage/erasure/subject_table.h"
#include "storage/mvcc/control/rows.h"
#include "storage/mvcc/store.h"
#include "storage/state/takeover/install.h"

/* Adds the missing rows, and flushes @store. The store must have no threads, because this does the
 * work of both apply and the flush. All other rows must be installed and flushed first: rows are
 * read only from the database, so the others would appear to be missing. Do not call it for
 * distrusted keys, or later takeovers would repeat an erasure that a compromised member has forged.
 *
 * Blocks. Returns the store's errors, or SR_CORRUPT or SR_FORMAT if one of its rows is invalid.
 * Only some rows may then be added, so discard the store. */
int sr_control_add_from_keys(struct sr_store *store, struct sr_keys_point keys, struct sr_err *err);

/* Returns the row of @kind for the subject @subject_id, which borrows from @rows, or a tombstone
 * with the lowest stamp. A missing row then needs no case of its own. */
struct sr_control_row sr_control_row_or_absent(const struct sr_control_index *rows,
                                               Strongroom__ControlValue__KindCase kind,
                                               const uint8_t subject_id[SR_SUBJECT_ID_BYTES]);
/* Appends the value of the row for the request @hidden to @out, and returns it. The value names the
 * subject's pattern in @state, because a takeover may have to add that. */
struct sr_bytes sr_control_pack_request(const Strongroom__ErasureState *state,
                                        const struct sr_hidden_subject *hidden, struct sr_buf *out);

#endif
