/* SPDX-License-Identifier: Apache-2.0
 *
 * Protects deduplicated results, which go into backups and may contain subject values. Such a
 * result is encrypted with a key derived from the keys of all its subjects, so it is lost exactly
 * when one of them is erased. No protobuf message starts with a zero byte:
 *
 *    0 u8, count u16, count times (id 16, epoch u32), salt 32, encrypted result
 *
 * Apply thread only.
 */
#ifndef SR_STORAGE_STATE_ERASURE_SUBJECT_RESULT_H
#define SR_STORAGE_STATE_ERASURE_SUBJECT_RESULT_H

#include "storage/mvcc/dedup/request_ids.h"

/* As sr_requests_add. @subjects has the struct sr_subject of each value in the result.
 * SR_CRYPTO. */
int sr_subject_result_store(struct sr_store *store, const struct sr_request_name *name,
                            uint64_t digest, const struct sr_outcome *outcome, bool without_body,
                            const struct sr_buf *subjects, struct sr_err *err);
/* Decrypts the stored @outcome if it is encrypted. If a key is gone, or one of its subjects is
 * hidden, the outcome becomes RESULT_NOT_STORED. SR_CRYPTO. */
int sr_subject_result_decrypt(struct sr_store *store, struct sr_outcome *outcome,
                              struct sr_err *err);

#endif
