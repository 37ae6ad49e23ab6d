/* SPDX-License-Identifier: Apache-2.0
 *
 * Checks and stores the origin of a put: when and by whom an imported version was first written
 * (decision 0432). Apply thread.
 */
#ifndef SR_STORAGE_STATE_KV_ORIGIN_H
#define SR_STORAGE_STATE_KV_ORIGIN_H

#include "proto/rpc.pb-c.h"
#include "storage/mvcc/version_author.h"
#include "storage/state/core/change.h"

/* Checks the origin of the valid @put, if it has one, and charges the command for it. Rejects the
 * command with ORIGIN_INVALID if the time is in the future, or with ORIGIN_OUTDATED unless it
 * follows the last write of the key. Any other error is a failure of the store. */
int sr_origin_check(struct sr_change *change, const Etcdserverpb__PutRequest *put,
                    struct sr_err *err);
/* Returns the packed author of the version that @put writes, which may be in @out. */
struct sr_bytes sr_origin_author(const struct sr_change *change,
                                 const Etcdserverpb__PutRequest *put,
                                 uint8_t out[SR_VERSION_AUTHOR_BYTES_MAX]);

#endif
