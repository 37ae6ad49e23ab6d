/* SPDX-License-Identifier: Apache-2.0
 *
 * Values as clients see them. The store holds a value below a subject sealed, and copies and hashes
 * it like that. It is opened last, on the thread of the view that has read it. A version whose
 * subject was erased counts as absent.
 */
#ifndef SR_STORAGE_MVCC_ERASURE_SUBJECT_VALUE_H
#define SR_STORAGE_MVCC_ERASURE_SUBJECT_VALUE_H

#include "storage/erasure/subject_cipher.h"
#include "storage/mvcc/mvcc.h"

/* The table of @store. Any thread. */
struct sr_subjects *sr_store_subjects(const struct sr_store *store);
/* The cipher of @view, which owns it. */
struct sr_subject_cipher *sr_view_cipher(struct sr_view *view);

/* Open the sealed value of @key that fills @value, in place. SR_NOT_FOUND, without @err: it was
 * erased. SR_KEY: nothing opens it. Only a faulty member writes such a value, so it does not fail
 * the store, and apply takes it for an erased one. After both, @value is empty. */
int sr_view_decrypt(struct sr_view *view, struct sr_bytes key, struct sr_buf *value,
                    struct sr_err *err);
/* Read the value of @version into the empty @value, and open it if it is sealed. */
int sr_view_plain_value(struct sr_view *view, struct sr_bytes key, const struct sr_version *version,
                        struct sr_buf *value, struct sr_err *err);
/* The same for a sealed value that goes into an answer: the view notes whose it is. */
int sr_view_response_value(struct sr_view *view, struct sr_bytes key,
                           const struct sr_version *version, struct sr_buf *value,
                           struct sr_err *err);
/* SR_NOT_FOUND, without @err: @version, which was live at @revision, has been erased since. Its
 * value is read, and spent from @work, only if its subject was ever erased. */
int sr_view_check_erased(struct sr_view *view, struct sr_bytes key,
                         const struct sr_version *version, int64_t revision, struct sr_work *work,
                         struct sr_err *err);

#endif
