/* SPDX-License-Identifier: Apache-2.0
 *
 * Protects deduplicated results, which are stored so that a retried write gets its original
 * response. They go into backups, and may contain values of subjects, the people whose records each
 * have their own key. As plaintext, they would outlast the erasure of that key.
 *
 * Such a result is encrypted with a key derived from the keys of all its subjects, so it is lost as
 * soon as one of them is erased. An ID and an epoch identify each key, because a person who returns
 * after an erasure gets a new one. The first byte marks the result as encrypted, since no protobuf
 * message starts with a zero byte:
 *
 *    0 u8, count u16, count times (id 16, epoch u32), salt 32, encrypted result
 *
 * The salt is a keyed hash of the result. It gives each result its own key without random bytes,
 * which would differ between the members. Apply thread only.
 */
#ifndef SR_STORAGE_STATE_SUBJECT_SUBJECT_RESULT_H
#define SR_STORAGE_STATE_SUBJECT_SUBJECT_RESULT_H

#include "storage/mvcc/dedup/request_ids.h"

/* Stores @outcome for the request @name, as sr_requests_add does, and leaves @outcome unchanged,
 * because the waiting client needs its plaintext. @subjects has the struct sr_subject of each
 * encrypted value in the result, and may repeat one. An erased or hidden subject aborts, since the
 * command has just read its value. If @subjects is empty, nothing is encrypted. After SR_CRYPTO,
 * nothing is stored, so apply must stop, or this member alone would execute a retry again.
 *
 * @digest identifies the request's content, so that another request with the same name does not get
 * this result. @without_body means that the response was too large to build. A body that exceeds
 * SR_DEDUP_RESULT_BYTES_MAX, with the overhead of its encryption, is dropped too. The name is
 * stored even then, so that a retry is not executed again. */
int sr_subject_result_store(struct sr_store *store, const struct sr_request_name *name,
                            uint64_t digest, const struct sr_outcome *outcome, bool without_body,
                            const struct sr_buf *subjects, struct sr_err *err);
/* Decrypts the stored @outcome in place if it is encrypted. If a key is gone, or a subject is
 * hidden because its erasure is requested, the outcome becomes RESULT_NOT_STORED. The function then
 * still returns SR_OK, because the store is healthy. The same holds for a result that is truncated
 * or fails authentication. The client loses only the response, and the write does not run again.
 * After SR_CRYPTO, the body is unusable.
 *
 * A hidden subject still has its key, but a retry must not reveal what a read would not. */
int sr_subject_result_decrypt(struct sr_store *store, struct sr_outcome *outcome,
                              struct sr_err *err);

#endif
