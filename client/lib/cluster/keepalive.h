/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps leases alive in the background.
 */
#ifndef SR_CLIENT_LIB_CLUSTER_KEEPALIVE_H
#define SR_CLIENT_LIB_CLUSTER_KEEPALIVE_H

#include "client/lib/core/call.h"

/* Keep @lease alive, which has @ttl_seconds from @sent_ms on. False: @call has failed. */
bool keepalive_start(struct call *call, int64_t lease, int64_t ttl_seconds, uint64_t sent_ms);
/* Stops renewing @lease, if it is being renewed, and notifies its waiters. */
void keepalive_stop(struct strongroom *client, int64_t lease);
void keepalive_stop_all(struct strongroom *client);
/* Like keepalive_stop, and reports @reason to the waiters. */
void keepalive_fail(struct strongroom *client, int64_t lease, const char *reason);
/* Parks the held @call until the client no longer keeps @lease alive, and then fails it with
 * EXPIRED. A background call is also woken, without an error, by keepalive_verify_all. */
void keepalive_wait(struct call *call, int64_t lease, call_step *then);
/* Renews all leases now, because a promotion may have lost them. */
void keepalive_verify_all(struct strongroom *client);
/* As strongroom_lease_left_ms. */
int64_t keepalive_left_ms(struct strongroom *client, int64_t lease);
/* Renew @lease once. @then begins with keepalive_read_response. */
void keepalive_renew(struct call *call, int64_t lease, call_step *then);
/* Stores the response in the result. Returns false if the call has failed. */
bool keepalive_read_response(struct call *call);

#endif
