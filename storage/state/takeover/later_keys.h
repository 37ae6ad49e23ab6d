/* SPDX-License-Identifier: Apache-2.0
 *
 * Finds the erasures that only the subject keys of a later cluster show (decision 0521).
 *
 * A restore of a superseded cluster decrypts with that cluster's own keys, and repeats the erasures
 * of its successors from the control rows in their backups. But keys are stored more often than
 * backups, and backups can be lost. So the keys of each successor are a source of control rows too.
 * They never supply a key or a cancellation, and so cannot make anyone readable. An erasure cannot
 * be undone, so one that is ambiguous is only counted, and the operator must accept that as a loss.
 */
#ifndef SR_STORAGE_STATE_TAKEOVER_LATER_KEYS_H
#define SR_STORAGE_STATE_TAKEOVER_LATER_KEYS_H

#include "storage/mvcc/control/rows.h"
#include "storage/mvcc/store.h"

/* The subject keys of a trusted cluster, which are later than the state of a takeover. */
struct sr_later_keys {
    struct sr_control_stamp stamp; /* that cluster's generation, and the log index of the keys */
    struct sr_buf keys; /* decrypted: the size u32 and ErasureState, and the parts of the table */
    /* An erasure or a request in them may not hold for the restored records. Below feature level 2,
     * the person can have returned. And an honest cluster inherits the erasures that a distrusted
     * one has forged. */
    bool has_ambiguous_erasures;
};

static inline void sr_later_keys_close(struct sr_later_keys *later)
{
    sr_buf_wipe(&later->keys);
}

/* The control rows of an install, which are borrowed. */
struct sr_known_rows {
    const struct sr_control_index *merged; /* all that the store will have */
    const struct sr_control_index *newer;  /* those that it has yet to carry out */
};

/* Appends to @out a row for each erasure and each request for one that @later shows, and that
 * neither @known nor the imported keys of @store have. Adds the number of erasures that are in
 * doubt to @undecided. The caller wipes @out, which has people's names. Call it on the only thread
 * of
 * @store. SR_CORRUPT: the keys are malformed. */
int sr_later_keys_select(struct sr_store *store, struct sr_known_rows known,
                         const struct sr_later_keys *later, struct sr_buf *out, uint64_t *undecided,
                         struct sr_err *err);

#endif
