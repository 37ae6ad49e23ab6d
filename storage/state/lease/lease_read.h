/* SPDX-License-Identifier: Apache-2.0
 *
 * What a client is told of a lease: how long it still lives, and its keys. It is read in slices, as
 * a lease may have very many keys. Every key that is under the lease all the time is told, and none
 * that never was.
 */
#ifndef SR_STORAGE_STATE_LEASE_LEASE_READ_H
#define SR_STORAGE_STATE_LEASE_LEASE_READ_H

#include "storage/mvcc/view.h"
#include "storage/state/auth/users.h"

struct sr_lease_read;

/* @remaining_ms: as the leader said (sr_lease_remaining_ms). */
struct sr_lease_read *sr_lease_read_new(int64_t id, bool with_keys, uint64_t remaining_ms);
void sr_lease_read_free(struct sr_lease_read *read); /* NULL is fine */
/* Look at about @work_max more names. SR_OK: finished. SR_AGAIN: call again with a new view.
 * Anything else: the store failed. */
int sr_lease_read_step(struct sr_lease_read *read, struct sr_view *view, size_t work_max,
                       struct sr_err *err);
/* After SR_OK: append the packed LeaseTimeToLiveResponse, without its header. */
void sr_lease_read_pack(const struct sr_lease_read *read, struct sr_buf *body);
/* After SR_OK: whether @user may read all keys that were found. */
bool sr_lease_read_permitted(const struct sr_lease_read *read, struct sr_access *access,
                             const char *user);
/* After SR_OK: the revision for the response header. */
int64_t sr_lease_read_revision(const struct sr_lease_read *read);
size_t sr_lease_read_held_bytes(const struct sr_lease_read *read);

#endif
