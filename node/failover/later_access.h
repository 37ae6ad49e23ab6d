/* SPDX-License-Identifier: Apache-2.0
 *
 * Keeps what a standby has learned from the backups about who may promote it (decision 0514).
 *
 * A standby that was cut off can have missed the response to a theft: a revocation, a binding of a
 * name to a new key, or the removal of an administrator. Its own state still accepts such a
 * certificate, but the control rows in the backups do not (later_rows.h).
 *
 * Each read of the targets adds to this knowledge, and only a later row replaces an earlier one. If
 * a read replaced everything, a thief would only have to repeat a call until a target fails once.
 *
 * The caller serializes the calls for one structure.
 */
#ifndef SR_NODE_FAILOVER_LATER_ACCESS_H
#define SR_NODE_FAILOVER_LATER_ACCESS_H

#include "proto/identity.h"
#include "storage/policy/policy.h"
#include "storage/state/takeover/install_command.h"

/* Whom the backups no longer accept. Zeroed, it rejects no one. */
struct sr_later_access {
    struct sr_buf rows;   /* a merged list of rows that the store lacks; the rest derives from it */
    uint64_t store_index; /* the store's durable index when it was compared with the rows */
    struct sr_buf revoked;               /* revocation IDs (node/net/tls_revoked.h), each a u64 */
    struct sr_identity_rules identities; /* the revoked names, and the bindings of the policy */
    bool has_policy;                     /* the rows have a later policy than the standby */
    struct sr_policy policy;
};

/* Appends to @out those of the valid @rows that decide who may promote. */
void sr_later_access_filter(struct sr_bytes rows, struct sr_buf *out);
/* Adds @found, a filtered and merged list that may be empty, and drops the rows that @store has
 * reached or replaced since. Call it before each check, because a standby that has caught up may
 * have applied the reversal of a row. Any thread that may block. Returns the errors of the store,
 * and then changes nothing. */
int sr_later_access_update(struct sr_later_access *access, struct sr_store *store,
                           struct sr_bytes found, struct sr_err *err);
/* Whether @access revokes the certificate or its name, or binds that name to other keys. */
bool sr_later_access_revokes(const struct sr_later_access *access, const char *name,
                             uint64_t revocation_id,
                             const uint8_t key_fingerprint[SR_KEY_FINGERPRINT_BYTES]);
/* Frees the contents of @access, and zeroes it. */
void sr_later_access_close(struct sr_later_access *access);

#endif
