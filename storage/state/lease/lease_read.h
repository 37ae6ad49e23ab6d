/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads the remaining TTL and the keys of a lease, in batches, since a lease may have very many
 * keys. The result has every key that stays attached throughout, and none that was never attached.
 * It omits the keys of a person whose erasure is pending, which no read may reveal.
 *
 * Batches keep the read from blocking its client loop. Create a read, step it until it is finished,
 * check the permissions, and pack it, all on one thread.
 */
#ifndef SR_STORAGE_STATE_LEASE_LEASE_READ_H
#define SR_STORAGE_STATE_LEASE_LEASE_READ_H

#include "storage/mvcc/view.h"
#include "storage/state/auth/users.h"

struct sr_lease_read;

/* Creates the read for a LeaseTimeToLive call. @remaining_ms is the value reported by the leader
 * (sr_lease_remaining_ms). Renewals are not replicated, so no other node knows it. SR_LEASE_UNKNOWN
 * counts as a lease that was just granted. Without @with_keys, one step suffices. */
struct sr_lease_read *sr_lease_read_new(int64_t id, bool with_keys, uint64_t remaining_ms);
void sr_lease_read_free(struct sr_lease_read *read); /* accepts NULL */
/* Examines about @work_max more keys. The first step also takes all that are not flushed yet,
 * because a flush could move them behind its position. SR_OK: finished. SR_AGAIN: call again with a
 * new view. Any other error means that the store failed. */
int sr_lease_read_step(struct sr_lease_read *read, struct sr_view *view, size_t work_max,
                       struct sr_err *err);
/* After SR_OK: appends the packed LeaseTimeToLiveResponse, without its header. As in etcd, a lease
 * that does not exist is no error, and has the TTL -1. */
void sr_lease_read_pack(const struct sr_lease_read *read, struct sr_buf *body);
/* After SR_OK: whether @caller may read all keys that were found. The request names no keys, so
 * without this check, any user could list the keys of others through their leases. */
bool sr_lease_read_permitted(const struct sr_lease_read *read, struct sr_access *access,
                             const Strongroom__Caller *caller);
/* After SR_OK: the revision for the response header, which is that of the last view, because the
 * keys can be as new as that. */
int64_t sr_lease_read_revision(const struct sr_lease_read *read);
/* Returns the memory of the keys so far, which counts toward the node's budget for responses. */
size_t sr_lease_read_held_bytes(const struct sr_lease_read *read);

#endif
