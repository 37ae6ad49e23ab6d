/* SPDX-License-Identifier: Apache-2.0
 *
 * Decrypts subject values, and decompresses values, for clients. The store keeps, copies, and
 * hashes them as the log has them; they are decoded last, on the thread of the view that read them.
 * A version whose subject was erased is treated as absent.
 */
#ifndef SR_STORAGE_MVCC_ERASURE_SUBJECT_VALUE_H
#define SR_STORAGE_MVCC_ERASURE_SUBJECT_VALUE_H

#include "storage/erasure/subject_cipher.h"
#include "storage/mvcc/mvcc.h"

/* The table of @store. Any thread. */
struct sr_subjects *sr_store_subjects(const struct sr_store *store);
/* The cipher of @view, which owns it. */
struct sr_subject_cipher *sr_view_cipher(struct sr_view *view);

/* Decrypts the @value of @key in place. SR_NOT_FOUND, without @err: it was erased. SR_KEY:
 * decryption failed. Only a faulty member writes such a value, so the store does not fail, and
 * apply treats it as erased. In both cases @value is emptied. */
int sr_view_decrypt(struct sr_view *view, struct sr_bytes key, struct sr_buf *value,
                    struct sr_err *err);
/* Appends the content of @frame, the decrypted value of the compressed @version, to @out. An
 * invalid frame fails like an invalid ciphertext. */
int sr_view_decompress(struct sr_view *view, const struct sr_version *version,
                       struct sr_bytes frame, struct sr_buf *out, struct sr_err *err);
/* Reads the value of @version into the empty @value, as the client put it. */
int sr_view_plain_value(struct sr_view *view, struct sr_bytes key, const struct sr_version *version,
                        struct sr_buf *value, struct sr_err *err);
/* The same for a value that goes into a response, except that it stays compressed. The view records
 * its subject. */
int sr_view_response_value(struct sr_view *view, struct sr_bytes key,
                           const struct sr_version *version, struct sr_buf *value,
                           struct sr_err *err);
/* Whether the key that encrypts @ciphertext, a value of @key, is erased. If that happened during a
 * guarded read (hidden.h), the read is disturbed. */
bool sr_view_is_erased(struct sr_view *view, struct sr_bytes key, struct sr_bytes ciphertext);
/* Returns SR_NOT_FOUND, without @err, if @version, live at @revision, has since been erased. The
 * value is read, and charged to @work, only if its subject was ever erased. */
int sr_view_check_erased(struct sr_view *view, struct sr_bytes key,
                         const struct sr_version *version, int64_t revision, struct sr_work *work,
                         struct sr_err *err);

#endif
