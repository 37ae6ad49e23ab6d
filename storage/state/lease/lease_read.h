/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the remaining TTL and the keys of a lease, in batches, since a lease may have very many
 * keys. The result has every key that stays attached throughout, and none that was never attached.
 */
#ifndef SR_STORAGE_STATE_LEASE_LEASE_READ_H
#define SR_STORAGE_STATE_LEASE_LEASE_READ_H

#include "storage/mvcc/view.h"
#include "storage/state/auth/users.h"

struct sr_lease_read;

/* Creates the read for a LeaseTimeToLive call. @remaining_ms is the value reported by the leader
 * (sr_lease_remaining_ms). */
struct sr_lease_read *sr_lease_read_new(int64_t id, bool with_keys, uint64_t remaining_ms);
void sr_lease_read_free(struct sr_lease_read *read); /* accepts NULL */
/* Examines about @work_max more keys. SR_OK: finished. SR_AGAIN: call again with a new view. Any
 * other error means that the store failed. */
int sr_lease_read_step(struct sr_lease_read *read, struct sr_view *view, size_t work_max,
                       struct sr_err *err);
/* After SR_OK: append the packed LeaseTimeToLiveResponse, without its header. */
void sr_lease_read_pack(const struct sr_lease_read *read, struct sr_buf *body);
/* After SR_OK: whether @user may read all keys that were found. */
bool sr_lease_read_permitted(const struct sr_lease_read *read, struct sr_access *access,
                             const Strongroom__Caller *caller);
/* After SR_OK: the revision for the response header. */
int64_t sr_lease_read_revision(const struct sr_lease_read *read);
size_t sr_lease_read_held_bytes(const struct sr_lease_read *read);

#endif
