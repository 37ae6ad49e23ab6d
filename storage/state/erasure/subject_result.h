/* SPDX-License-Identifier: Apache-2.0
 *
 * Remembered answers go into backups, and may show values of subjects. Such an answer is sealed
 * under a key that follows from the keys of all these subjects. So it is lost when one of them is
 * erased, and only then. No protobuf message begins with a zero:
 *
 *   0 u8, count u16, count times (id 16, epoch u32), salt 32, sealed answer
 *
 * For the apply thread.
 */
#ifndef SR_STORAGE_STATE_ERASURE_SUBJECT_RESULT_H
#define SR_STORAGE_STATE_ERASURE_SUBJECT_RESULT_H

#include "storage/mvcc/dedup/request_ids.h"

/* As sr_requests_add. @subjects has the struct sr_subject of the values in the answer. SR_CRYPTO.
 */
int sr_subject_result_store(struct sr_store *store, const struct sr_request_name *name,
                            uint64_t digest, const struct sr_outcome *outcome, bool without_body,
                            const struct sr_buf *subjects, struct sr_err *err);
/* Open the remembered @outcome if it is sealed. Without its keys, or while one of its
 * subjects is hidden, it becomes RESULT_NOT_STORED. SR_CRYPTO. */
int sr_subject_result_decrypt(struct sr_store *store, struct sr_outcome *outcome,
                              struct sr_err *err);

#endif
