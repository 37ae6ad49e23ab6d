/* SPDX-License-Identifier: Apache-2.0
 *
 * Reads who has access according to a backup, without downloading all of it. Blocks on the target.
 */
#ifndef SR_STORAGE_BACKUP_RESTORE_NEWEST_USERS_H
#define SR_STORAGE_BACKUP_RESTORE_NEWEST_USERS_H

#include "storage/backup/restore/subject_keys_fetch.h"
#include "storage/encryption/archive_key.h"

/* Packed system records; each may be empty. */
struct sr_newest_users {
    struct sr_buf users;
    struct sr_buf policy; /* it lists the administrators */
};

/* Fills the zeroed @out from plan->newest. The caller closes it, also after an error. It stays
 * empty if @plan restores all of that backup anyway. SR_KEY: @keys do not decrypt it. SR_CORRUPT,
 * SR_REJECTED, SR_FORMAT: it does not match its manifest. Any other status comes from the target.
 */
int sr_newest_users_fetch(const struct sr_plan *plan, struct sr_target *target,
                          const struct sr_archive_keyring *keys, struct sr_newest_users *out,
                          struct sr_err *err);
/* The same from the backup of @newest, whatever a plan restores. */
int sr_newest_users_read(const struct sr_manifest *newest, struct sr_target *target,
                         const struct sr_archive_keyring *keys, struct sr_newest_users *out,
                         struct sr_err *err);
/* After sr_newest_users_fetch, adds the legal holds, retained patterns, and revocations of the
 * cluster source->current_id, and drops the access and pending actions that it lacks. SR_REJECTED:
 * it was not promoted from that of @plan. Other errors are as above, and as for sr_plan_create.
 * They leave @out unchanged.
 */
int sr_newest_users_add_holds(const struct sr_plan *plan, const struct sr_subject_source *source,
                              struct sr_targets targets, struct sr_archive_keyring keys,
                              struct sr_newest_users *out, struct sr_err *err);
/* Wipes @newest, and leaves it zeroed. */
void sr_newest_users_close(struct sr_newest_users *newest);

#endif
