/* SPDX-License-Identifier: Apache-2.0
 *
 * Renews the object locks at one backup target (decision 0373). A lock that is only set at the
 * upload expires while its object is still needed. So whatever a restore needs is locked again for
 * a whole period, each time that an eighth of it has passed:
 *
 *   for backup.subject_keys.lock   the current head of the subject keys, and its pages
 *   for object_lock_days           this cluster's announcement, the full backups that the retention
 *                                  keeps, including inherited ones, the incremental ones since the
 *                                  newest tested one, and the audit entries that were moved to the
 *                                  target, most of which get a longer lock
 *                                  (protection/segment_locks.h)
 *
 * An object that is no longer needed is not renewed, and is deleted when its lock expires. The
 * catalog records until when each of the two sets is locked. Private to node/backup.
 */
#ifndef SR_NODE_BACKUP_LOCKS_H
#define SR_NODE_BACKUP_LOCKS_H

#include "node/backup/erasure/subject_keys.h"

struct sr_lock_task {
    struct sr_key_uploader keys; /* has the context, the settings, and the connections */
    unsigned failures;           /* in a row, as far as they double the pause */
    uint64_t not_before_ns;      /* after a failure; monotonic */
};

/* Opens the target without connecting to it. Close @task even after an error. SR_INVALID,
 * SR_REJECTED. */
int sr_lock_task_open(struct sr_lock_task *task, const struct sr_backup_context *context,
                      const struct sr_config_target *config, struct sr_err *err);
/* Renews the locks if that is due, and records the result. Blocks; one thread only. */
void sr_lock_task_step(struct sr_lock_task *task);
/* Makes a running step fail soon. Any thread, once the context is stopping. */
void sr_lock_task_cancel(struct sr_lock_task *task);
void sr_lock_task_close(struct sr_lock_task *task); /* also accepts zeros */

#endif
