/* SPDX-License-Identifier: Apache-2.0
 *
 * Changes a subject's retain-until date (storage/state/erasure/retain_until.h), at once or as a
 * pending action. Apply thread. Errors are as in step_internal.h.
 */
#ifndef SR_STORAGE_STATE_POLICY_CHANGE_RETENTION_COMMAND_H
#define SR_STORAGE_STATE_POLICY_CHANGE_RETENTION_COMMAND_H

#include "base/buf.h"
#include "proto/policy.pb-c.h"

struct sr_policy_step;

/* Applies Policy.SetRetention. The next state may borrow from @request. */
int sr_retention_request(struct sr_policy_step *step, Strongroom__V1__RetentionChange *request);
/* Adds the subject and the reason of the pending @action to the audit entry. */
void sr_retention_describe_shortening(const struct sr_policy_step *step,
                                      const Strongroom__V1__PendingAction *action);
/* Carries out @action, or rejects it if its subject has been erased since the request. */
int sr_retention_shorten(struct sr_policy_step *step, Strongroom__V1__PendingAction *action);
/* Sets @ret_ms to the last write of @subject as an erasure would find it: a time, 0 if it has none,
 * or SR_LAST_WRITE_UNKNOWN. It charges for the scan, and rejects the command if that must be
 * proposed again in another log entry. So call it before any change. */
int sr_retention_last_write(struct sr_policy_step *step, struct sr_bytes subject, uint64_t *ret_ms);

#endif
