/* SPDX-License-Identifier: Apache-2.0
 *
 * Stores the retain-until dates of subjects. A subject that has one is due for erasure after that
 * day, whatever its period in storage.retention (decision 0260).
 *
 * A date is stored only in a control row, so snapshots and backups have it, and a takeover does not
 * roll it back. It usually reveals a day of birth or death. So the node that receives it encrypts
 * it with the subject's key, and the Raft log, a pending action, and the row have only that
 * ciphertext. An erasure thus destroys the date everywhere, without changing the row.
 *
 * A takeover can get a date without its key. It then marks the date as lost, which keeps the
 * subject from becoming due until its date is set again (decision 0337).
 *
 * In memory, a date is the last millisecond of its day in UTC, since 1970. 0 means no date.
 */
#ifndef SR_STORAGE_STATE_ERASURE_RETAIN_UNTIL_H
#define SR_STORAGE_STATE_ERASURE_RETAIN_UNTIL_H

#include "proto/subjects.pb-c.h"
#include "storage/erasure/subject_cipher.h"
#include "storage/mvcc/view.h"

#define SR_ENCRYPTED_DATE_BYTES (sizeof(uint64_t) + SR_SUBJECT_OVERHEAD_BYTES)
/* The size of the marker that a row has in place of a lost date. */
#define SR_LOST_DATE_BYTES (SR_ENCRYPTED_DATE_BYTES + sizeof(uint32_t))
/* A lost date reads as 9999-12-31, which is later than any date that a client can specify. */
#define SR_LOST_DATE_MS UINT64_C(253402300799999)

struct sr_audit_destruction;
struct sr_change;

struct sr_retain_until {
    uint64_t date_ms;
    int64_t revision; /* at which it was last set or removed; 0: never */
};

/* Any thread: encrypts @date_ms, which is 0 for a removal. The store must have subject patterns.
 * The nonce is random, so apply must not call this. */
void sr_retain_until_encrypt(struct sr_view *view, struct sr_bytes subject, uint64_t date_ms,
                             uint8_t out[SR_ENCRYPTED_DATE_BYTES]);
/* Any thread: the reverse. Returns false, and sets @ret_ms to 0, unless @encrypted is a date of
 * @subject under its current key. */
bool sr_retain_until_decrypt(struct sr_view *view, struct sr_bytes subject,
                             struct sr_bytes encrypted, uint64_t *ret_ms);

/* Any thread: reads the date of @subject, even if that is hidden. An empty @subject has none. Fails
 * only if the store fails. */
int sr_retain_until_get(struct sr_view *view, struct sr_bytes subject, struct sr_retain_until *ret,
                        struct sr_err *err);
/* Apply thread: stores the @encrypted date of @subject, or removes its date if that is empty. This
 * takes a revision of its own, so @change must have no events. Fails only if the store fails. */
int sr_retain_until_set(const struct sr_change *change, struct sr_bytes subject,
                        struct sr_bytes encrypted, struct sr_err *err);
/* As sr_retain_until_set, for a lost date. */
int sr_retain_until_set_lost(const struct sr_change *change, struct sr_bytes subject,
                             struct sr_err *err);
/* Writer thread, in a takeover: marks the date in the row of @subject as lost, if there is one. The
 * row keeps its stamp, so a later takeover that has the key prefers the original. Fails only if the
 * row cannot be read. */
int sr_retain_until_mark_lost(struct sr_view *view, struct sr_bytes subject, struct sr_err *err);

/* Adds @date_ms to the otherwise complete @destruction. A lost date may have passed or not, so the
 * audit log then records the retention as unknown. */
void sr_retain_until_audit(uint64_t date_ms, struct sr_audit_destruction *destruction);

/* Returns what may be stored about @date_ms without the subject's key. */
static inline Strongroom__RetainUntil sr_retain_until_state(uint64_t date_ms, uint64_t now_ms)
{
    return date_ms == 0       ? STRONGROOM__RETAIN_UNTIL__NO_DATE
           : date_ms > now_ms ? STRONGROOM__RETAIN_UNTIL__DATE_AHEAD
                              : STRONGROOM__RETAIN_UNTIL__DATE_PASSED;
}

/* Keeps the key of the date of @subject, if it has one, in a takeover of the state at @revision. A
 * subject whose records are all older than its pattern gets its key only with a later put. Without
 * that put, the new cluster would drop the key, or the epoch key from which it is derived, and so
 * lose the date. If the key is already gone, this marks the date as lost. Fails only if the row
 * cannot be read. Writer thread. */
int sr_retain_until_keep_key(struct sr_view *view, struct sr_bytes subject, int64_t revision,
                             struct sr_err *err);

#endif
