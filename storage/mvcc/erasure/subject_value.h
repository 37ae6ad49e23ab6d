/* SPDX-License-Identifier: Apache-2.0
 *
 * Decrypts subject values, and decompresses values, for clients. The store keeps, copies, and
 * hashes them as the log has them; they are decoded last, on the thread of the view that read them.
 * Snapshots and backups thus contain only the ciphertext, which an erasure makes unreadable too. A
 * version whose subject was erased is treated as absent.
 *
 * A subject is a person whose records share a key prefix and an encryption key. An erasure
 * destroys that key, so old versions remain stored but cannot be read. Values are compressed
 * before they are encrypted, and so are decrypted first.
 */
#ifndef SR_STORAGE_MVCC_ERASURE_SUBJECT_VALUE_H
#define SR_STORAGE_MVCC_ERASURE_SUBJECT_VALUE_H

#include "storage/erasure/subject_cipher.h"
#include "storage/mvcc/mvcc.h"

/* Returns the table of subject keys, which @store owns. Any thread. */
struct sr_subjects *sr_store_subjects(const struct sr_store *store);
/* The cipher of @view, which owns it. A reader's cipher ignores erasures after its view until their
 * keys are destroyed. The table of keys is shared and can be ahead of the view, whose records would
 * otherwise disappear in the middle of a read. */
struct sr_subject_cipher *sr_view_cipher(struct sr_view *view);

/* Decrypts the @value of @key in place. SR_NOT_FOUND, without @err: it was erased. SR_KEY:
 * decryption failed. Only a faulty member writes such a value, so the store does not fail, and
 * apply treats it as erased. In both cases @value is emptied. All members have the same bytes,
 * so failing the store would stop the entire cluster. */
int sr_view_decrypt(struct sr_view *view, struct sr_bytes key, struct sr_buf *value,
                    struct sr_err *err);
/* Appends the content of @frame, the decrypted value of the compressed @version, to @out. An
 * invalid frame fails like an invalid ciphertext. */
int sr_view_decompress(struct sr_view *view, const struct sr_version *version,
                       struct sr_bytes frame, struct sr_buf *out, struct sr_err *err);
/* Reads the value of @version into the empty @value, as the client put it. Comparing or sorting by
 * value needs this, because the stored bytes of equal values can differ. It fails as sr_view_value
 * and the two functions above do, so even a version that the view has just found can give
 * SR_NOT_FOUND. The caller wipes @value, also after an error. */
int sr_view_plain_value(struct sr_view *view, struct sr_bytes key, const struct sr_version *version,
                        struct sr_buf *value, struct sr_err *err);
/* The same for a value that goes into a response, except that it stays compressed. The view records
 * its subject if view->response_subjects is set. Apply needs that for a response that it stores for
 * retries, which must not outlive an erasure. The caller decompresses the value directly into the
 * response, which saves a copy. */
int sr_view_response_value(struct sr_view *view, struct sr_bytes key,
                           const struct sr_version *version, struct sr_buf *value,
                           struct sr_err *err);
/* Whether the key that encrypts @ciphertext, a value of @key, is erased. If that happened during a
 * guarded read (hidden.h), the read is disturbed. It must then restart or fail, because it may have
 * returned a part of the subject. The ciphertext is needed because a subject can get a new key
 * after an erasure. */
bool sr_view_is_erased(struct sr_view *view, struct sr_bytes key, struct sr_bytes ciphertext);
/* Returns SR_NOT_FOUND, without @err, if @version, live at @revision, has since been erased. The
 * value is read, and charged to @work, only if its subject was ever erased. This is for reads
 * that return only keys or counts, and so would not notice the erasure by decrypting. Nothing is
 * checked if @revision is the view's own, because an erasure deletes the live records. */
int sr_view_check_erased(struct sr_view *view, struct sr_bytes key,
                         const struct sr_version *version, int64_t revision, struct sr_work *work,
                         struct sr_err *err);

#endif
