/* SPDX-License-Identifier: Apache-2.0
 *
 * Identifies the storage behind a target's URL, and records it in the erasure state (decision
 * 0134). Private to node/backup. These functions block.
 */
#ifndef SR_NODE_BACKUP_ERASURE_LOCATION_H
#define SR_NODE_BACKUP_ERASURE_LOCATION_H

#include "node/backup/context.h"
#include "storage/target/target.h"

struct sr_key_location {
    uint64_t id;
    char name[SR_ERASURE_TEXT_BYTES_MAX + 1]; /* the URL and the endpoint, in printable ASCII */
};

/* Identifies @target, which is at the url or subject_keys_url of @config. If it has no ID yet,
 * @may_create stores one; otherwise the result is SR_NOT_FOUND. Or returns the target's error. */
int sr_key_location_read(const struct sr_config_target *config, struct sr_target *target,
                         bool may_create, struct sr_key_location *ret, struct sr_err *err);
/* Commits that @config uses @location, which has no key of the erasures up to @destroyed.
 * SR_AGAIN. */
int sr_key_location_record(const struct sr_backup_env *env, const struct sr_config_target *config,
                           struct sr_key_location *location, uint64_t destroyed,
                           struct sr_err *err);
/* Commits that the former key holder @location has no keys at all. SR_AGAIN. */
int sr_key_location_record_empty(const struct sr_backup_env *env, struct sr_key_location *location,
                                 struct sr_err *err);

#endif
